/* put.c: `coterie put`: replaces one file, optionally as a compare-and-swap. */
#include "plan.h"
#include "submit.h"

#include <glib.h>
#include <sys/stat.h>
#include <unistd.h>

static bool parse_sha256(const char *text, uint8_t ret[SHA256_SIZE]) {
        size_t n = strspn(text, "0123456789abcdefABCDEF");

        if (n != (size_t)2 * SHA256_SIZE || text[n])
                return false;
        for (size_t i = 0; i < SHA256_SIZE; i++)
                ret[i] = (uint8_t)(g_ascii_xdigit_value(text[2 * i]) * 16 +
                                   g_ascii_xdigit_value(text[2 * i + 1]));
        return true;
}

static int set_condition(const struct cli *cli, struct txn_entry *e, const char *sha256) {
        if (e->condition != TXN_IF_ANY)
                return cli_fail(cli, CTL_USAGE,
                                "give only one condition, --if-absent or --if-sha256; "
                                "see coterie put --help");
        e->condition = sha256 ? TXN_IF_SHA256 : TXN_IF_ABSENT;
        if (sha256 && !parse_sha256(sha256, e->sha256))
                return cli_bad_value(cli, "--if-sha256", sha256,
                                     "64 hexadecimal digits, as sha256sum prints them");
        return 0;
}

static int set_mode(const struct cli *cli, struct txn_entry *e, const char *text) {
        guint64 mode = 0;

        if (!g_ascii_string_to_unsigned(text, 8, 0, 07777, &mode, NULL))
                return cli_bad_value(cli, "--mode", text, "0 to 7777, in octal");
        e->node.mode = S_IFREG | (uint32_t)mode;
        e->set |= TXN_SET_MODE;
        return 0;
}

static int parse(const struct cli *cli, int argc, char **argv, struct txn_entry *e,
                 const char **ret_path) {
        bool options = true;
        int exit = 0;

        for (int i = 0; i < argc && exit == 0; i++) {
                const char *value = NULL;
                if (!options || argv[i][0] != '-') {
                        exit = *ret_path || !argv[i][0] ? cli_usage(cli) : 0;
                        *ret_path = argv[i];
                } else if (strcmp(argv[i], "--") == 0) {
                        options = false;
                } else if (strcmp(argv[i], "--if-absent") == 0 ||
                           (value = cli_value("--if-sha256", argc, argv, &i))) {
                        exit = set_condition(cli, e, value);
                } else if ((value = cli_value("--mode", argc, argv, &i))) {
                        exit = set_mode(cli, e, value);
                } else if ((value = cli_value("--owner", argc, argv, &i))) {
                        exit = submit_parse_owner(cli, value, &e->node, &e->set);
                } else {
                        exit = cli_usage(cli);
                }
        }
        return exit == 0 && !*ret_path ? cli_missing(cli, "PATH") : exit;
}

static int read_input(const struct cli *cli, struct blob **ret) {
        CLEANUP(enc_done) struct enc input;
        uint8_t buffer[64 * KIB];
        ssize_t n = 0;

        enc_init(&input, LIMIT_TXN_CONTENT);
        while (input.err == 0 && (n = read(STDIN_FILENO, buffer, sizeof(buffer))) > 0)
                enc_raw(&input, buffer, (size_t)n);
        errint_t r = n < 0 ? -errno : input.err;
        if (r == 0)
                r = blob_from_bytes(input.data, input.len, ret);
        if (r == -EMSGSIZE)
                return cli_fail(cli, CTL_FAILED,
                                "standard input is larger than the %u MiB that a transaction can "
                                "hold; nothing was changed",
                                (unsigned)(LIMIT_TXN_CONTENT / MIB));
        return r < 0 ? cli_fail(cli, CTL_FAILED, "standard input: %s", strerror(-r)) : 0;
}

static uint32_t default_mode(void) {
        mode_t mask = umask(0);

        (void)umask(mask);
        return S_IFREG | (0666 & ~mask);
}

int cli_put(struct cli *cli, int argc, char **argv) {
        struct txn_entry e = {.action = TXN_PUT,
                              .set = TXN_SET_CONTENT,
                              .node = {.mode = default_mode(), .uid = geteuid(), .gid = getegid()}};
        CLEANUP(txn_builder_done) struct txn_builder b;
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        cleanup_free char *path = NULL;
        cleanup_fd int root = -1;
        const char *argument = NULL;

        txn_builder_init(&b);
        int exit = parse(cli, argc, argv, &e, &argument);
        if (exit == 0) /* like O_EXCL, --if-absent does not follow a symlink */
                exit = plan_locate(cli, argument, e.condition != TXN_IF_ABSENT, &root, &path);
        if (exit != 0 || !path || !argument)
                return exit;
        if (!path[1] || g_str_has_suffix(argument, "/"))
                return submit_fail_path(cli, CTL_FAILED, argument, strerror(EISDIR));
        exit = read_input(cli, &content);
        if (exit != 0)
                return exit;
        e.path = path;
        e.node.content = content;
        errint_t r = txn_builder_add(&b, &e);
        return r < 0 ? submit_fail_path(cli, CTL_FAILED, argument, strerror(-r))
                     : submit_txn(cli, &b);
}
