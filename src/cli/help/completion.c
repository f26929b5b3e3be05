/* completion.c: `coterie completion SHELL`: a script for the shell, made from the table of commands. */
#include "commands.h"

#include <string.h>

static void add(GPtrArray *words, char *word) {
        if (g_ptr_array_find_with_equal_func(words, word, g_str_equal, NULL))
                g_free(word);
        else
                g_ptr_array_add(words, word);
}

static void add_words(GPtrArray *words, const struct cli_command *c) {
        FOR_OPTIONS (o, c)
                add(words, option_name(o));
        FOR_SUBCOMMANDS (s, c) {
                if (s->summary)
                        add(words, g_strdup(s->name));
                add_words(words, s);
        }
}

/* The options and subcommands of a command, at any depth. */
static GPtrArray *words_of(const struct cli_command *c) {
        GPtrArray *words = g_ptr_array_new_with_free_func(g_free);

        add_words(words, c);
        add(words, g_strdup("--help"));
        return words;
}

static void print_words(const struct cli_command *c) {
        g_autoptr(GPtrArray) words = words_of(c);

        for (size_t i = 0; i < words->len; i++)
                (void)printf("%s%s", i ? " " : "", (char *)words->pdata[i]);
}

static int bash(struct cli *cli) {
        (void)cli;
        (void)printf("# bash completion of coterie\n"
                     "_coterie() {\n"
                     "        local current=${COMP_WORDS[COMP_CWORD]} command= i words\n"
                     "        for ((i = 1; i < COMP_CWORD; i++)); do\n"
                     "                case ${COMP_WORDS[i]} in\n"
                     "                --run-dir | --timeout) i=$((i + 1)) ;;\n"
                     "                -*) ;;\n"
                     "                *) command=${COMP_WORDS[i]}; break ;;\n"
                     "                esac\n"
                     "        done\n"
                     "        case $command in\n"
                     "        '') words='");
        FOR_COMMANDS (c)
                (void)printf("%s ", c->name);
        print_words(&command_coterie);
        (void)printf("' ;;\n");
        FOR_COMMANDS (c) {
                (void)printf("        %s) words='", c->name);
                print_words(c);
                (void)printf("' ;;\n");
        }
        (void)printf("        *) words= ;;\n"
                     "        esac\n"
                     "        case $command in\n"
                     "        get | set) words+=\" $(coterie --timeout 1 get 2>/dev/null | sed -e 1d -e 's/ .*//')\" ;;\n"
                     "        esac\n"
                     "        mapfile -t COMPREPLY < <(compgen -W \"$words\" -- \"$current\")\n"
                     "        [ ${#COMPREPLY[@]} -gt 0 ] || mapfile -t COMPREPLY < <(compgen -f -- \"$current\")\n"
                     "}\n"
                     "complete -o filenames -F _coterie coterie\n");
        return 0;
}

static int zsh(struct cli *cli) {
        (void)cli;
        (void)printf("#compdef coterie\n"
                     "_coterie() {\n"
                     "        local -a commands\n"
                     "        commands=(\n");
        FOR_COMMANDS (c) {
                g_autofree char *summary = g_shell_quote(c->summary);
                (void)printf("                %s:%s\n", c->name, summary);
        }
        (void)printf("        )\n"
                     "        if ((CURRENT == 2)); then\n"
                     "                _describe command commands\n"
                     "                return\n"
                     "        fi\n"
                     "        case $words[2] in\n");
        FOR_COMMANDS (c) {
                (void)printf("        %s) compadd -- ", c->name);
                print_words(c);
                (void)printf(" ;;\n");
        }
        (void)printf("        esac\n"
                     "        case $words[2] in\n"
                     "        get | set) compadd -- ${(f)\"$(coterie --timeout 1 get 2>/dev/null | sed -e 1d -e 's/ .*//')\"} ;;\n"
                     "        esac\n"
                     "        _files\n"
                     "}\n"
                     "if [[ $funcstack[1] == _coterie ]]; then # a file that compinit found\n"
                     "        _coterie \"$@\"\n"
                     "else # source <(coterie completion zsh)\n"
                     "        compdef _coterie coterie\n"
                     "fi\n");
        return 0;
}

static int fish(struct cli *cli) {
        (void)cli;
        (void)printf("# fish completion of coterie\n");
        FOR_OPTIONS (o, &command_coterie) {
                g_autofree char *name = option_name(o);
                g_autofree char *help = g_shell_quote(o->help);
                (void)printf("complete -c coterie -n __fish_use_subcommand -l %s%s -d %s\n", name + 2, strchr(o->spec, ' ') ? " -r" : "", help);
        }
        FOR_COMMANDS (c) {
                g_autoptr(GPtrArray) words = words_of(c);
                g_autofree char *summary = g_shell_quote(c->summary);
                (void)printf("complete -c coterie -n __fish_use_subcommand -a %s -d %s\n", c->name, summary);
                for (size_t i = 0; i < words->len; i++) {
                        const char *word = words->pdata[i];
                        size_t dashes = strspn(word, "-");
                        (void)printf("complete -c coterie -n '__fish_seen_subcommand_from %s' -%c %s\n", c->name, "asl"[dashes],
                                     word + dashes);
                }
        }
        (void)printf(
                "complete -c coterie -n '__fish_seen_subcommand_from get set' -a \"(coterie --timeout 1 get 2>/dev/null | sed -e 1d -e 's/ .*//')\"\n");
        return 0;
}

const struct cli_command command_completion = COMMAND(
        "completion", NULL, NULL, "print a shell completion script",
        .examples = "source <(coterie completion bash)\n"
                    "coterie completion fish > coterie.fish",
        .subcommands = SUBCOMMANDS(
                COMMAND("bash", NULL, bash, "for bash"),
                COMMAND("zsh", NULL, zsh, "for zsh"),
                COMMAND("fish", NULL, fish, "for fish")));
