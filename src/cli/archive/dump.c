/* dump.c: `coterie dump`: the tree as a tar stream. */
#include "commands.h"
#include "lent_files.h"
#include "losses.h"
#include "image.h"
#include "common/output.h"
#include "common/progress.h"
#include "owner_options.h"
#include "tar.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

void tar_print_counts(const struct cli *cli, FILE *f, const struct tar_counts *c) {
        if (cli->json) {
                json_auto_t *o = json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "files", (json_int_t)c->files, "directories",
                                      (json_int_t)c->directories, "symlinks", (json_int_t)c->symlinks, "others", (json_int_t)c->others,
                                      "links", (json_int_t)c->links, "bytes", (json_int_t)c->bytes, "left_out", (json_int_t)c->left_out);
                cli_dump_json(o, f, JSON_INDENT(2));
                return;
        }
        (void)fprintf(f, "%s, %s, %s, %s, %s, %s\n", counted(c->files, "file", "files").text,
                      counted(c->directories, "directory", "directories").text, counted(c->symlinks, "symlink", "symlinks").text,
                      counted(c->others, "special file", "special files").text, counted(c->links, "hard link", "hard links").text,
                      counted(c->bytes, "byte", "bytes").text);
        if (c->left_out > 0)
                (void)fprintf(f, "%s skipped: tar cannot store sockets\n", counted(c->left_out, "socket", "sockets").text);
}

/* To standard output if file is NULL. */
static int dump(const struct cli *cli, const char *file, const char *from) {
        CLEANUP(output_done) struct io_file f = {.fd = STDOUT_FILENO};
        CLEANUP(losses_freep) struct losses *damage = NULL;
        CLEANUP(lent_files_freep) struct lent_files *lent = NULL;
        struct tar_counts counts = {0};
        struct tree_usage usage;
        struct state state;
        char fault[256];

        if (!file && isatty(STDOUT_FILENO))
                return cli_fail(cli, CTL_USAGE, "refusing to write an archive to a terminal; name a file, or redirect the output");
        int exit = file ? output_begin(cli, &f, file, (struct io_options){.exclusive = true}, "; choose another name, or - for standard output") : 0;
        if (exit == 0 && !from)
                exit = losses_ask(cli, &damage);
        if (exit == 0)
                exit = damage ? image_fetch_state(cli, true, &state) : from ? image_get_state(cli, from, &state) : image_borrow_state(cli, &state, &lent);
        if (exit != 0)
                return exit;
        tar_locale();
        tree_usage(state.tree, &usage);
        progress_step(cli, "writing", usage.inodes, PROGRESS_SHARE);
        errint_t r = tar_write(state.tree, lent, damage, arg_given(&cli->args, "--owner-names"), f.fd, &counts, fault, sizeof(fault));
        state_done(&state);
        if (r == -ECANCELED)
                return lent_files_exit(lent);
        if (r < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", file ? file : "standard output", fault);
        if (file && (exit = output_commit(cli, &f, file)) != 0)
                return exit;
        progress_end();
        tar_print_counts(cli, file ? stdout : stderr, &counts);
        return damage ? losses_report(damage) : 0;
}

static int cli_dump(struct cli *cli) {
        const char *file = cli->args.words[0], *from = arg_text(&cli->args, "--from");

        if (owner_options_check(cli) != 0)
                return CTL_USAGE;
        if (output_check_local(cli, file, OUTPUT_FILE) != 0)
                return CTL_FAILED;
        return dump(cli, file && strcmp(file, "-") != 0 ? file : NULL, from);
}

const struct cli_command command_dump = COMMAND(
        "dump", "[FILE]", cli_dump, "write the tree as a tar archive",
        .help = "Writes a consistent snapshot in pax format to FILE or standard output, with owners, modes, times, hard links, holes, "
                "extended attributes and ACLs. Sockets are skipped. From a damaged database it writes what is sound, names the rest on "
                "standard error, and exits with 6.",
        .examples = "coterie dump | zstd > tree.tar.zst\n"
                    "coterie dump /var/backups/tree.tar\n"
                    "coterie dump --from coterie.backup | tar -t",
        .options = OPTIONS(OPTION("--from BACKUP", "read a backup instead of the running daemon"),
                           OPTION("--numeric-owner", "store only the ids of owners (the default)"),
                           OPTION("--owner-names", "store their names too"),
                           OPTION_JSON),
        .syntax = SYNTAX_DASH);
