/* completion.c: `coterie completion SHELL`. The scripts know no command: they ask candidates.h, and evaluate nothing of its answer. */
#include "candidates.h"
#include "commands.h"

enum { BASH, ZSH, FISH };

static const char *const scripts[] = {
        [BASH] = "# bash completion of coterie\n"
                 "_coterie() {\n"
                 "        local program=$1 word=$2 line before\n"
                 "        local -a answer\n"
                 "        type -P -- \"$program\" >/dev/null || program=coterie\n"
                 "        mapfile -t answer < <(command \"$program\" completion candidates -- \\\n"
                 "                \"${COMP_LINE:0:COMP_POINT}\" 2>/dev/null)\n"
                 "        before=${answer[1]-} # readline replaces only what follows an =\n"
                 "        [[ $before == *\"$word\" ]] && before=${before%\"$word\"} || before=\n"
                 "        COMPREPLY=()\n"
                 "        for line in \"${answer[@]:2}\"; do\n"
                 "                line=${line%%$'\\t'*}\n"
                 "                COMPREPLY+=(\"${line#\"$before\"}\")\n"
                 "        done\n"
                 "        [[ ${COMPREPLY[0]-} != *= ]] || compopt -o nospace\n"
                 "        case ${answer[0]-}:${#COMPREPLY[@]} in\n"
                 "        files:0) compopt -o default ;;\n"
                 "        directories:*) compopt -o dirnames ;;\n"
                 "        files:*)\n"
                 "                mapfile -t -O ${#COMPREPLY[@]} COMPREPLY < <(compgen -f -- \"$word\")\n"
                 "                compopt -o filenames ;;\n"
                 "        programs:*)\n"
                 "                mapfile -t COMPREPLY < <(compgen -c -- \"$word\")\n"
                 "                compopt -o filenames ;;\n"
                 "        hosts:*) mapfile -t COMPREPLY < <(compgen -A hostname -- \"$word\") ;;\n"
                 "        esac\n"
                 "} 2>/dev/null\n"
                 "complete -F _coterie coterie\n",
        [ZSH] = "#compdef coterie\n"
                "_coterie() {\n"
                "        local program=${(Q)words[1]} line ret=1\n"
                "        local -a answer whole open\n"
                "        whence -p -- $program >/dev/null || program=coterie\n"
                "        answer=(\"${(@f)$(command $program completion candidates -- \\\n"
                "                \"${words[1,CURRENT-1]} $QIPREFIX$PREFIX\" 2>/dev/null)}\")\n"
                "        for line in ${answer[3,-1]}; do\n"
                "                line=${${line/$'\\t'/:}%:}\n"
                "                if [[ ${line%%:*} == *= ]]; then open+=($line); else whole+=($line); fi\n"
                "        done\n"
                "        _describe argument whole -- open -S '' && ret=0\n"
                "        [[ $PREFIX == --*=* ]] && compset -P 1 '*='\n"
                "        case $answer[1] in\n"
                "        files) _files && ret=0 ;;\n"
                "        directories) _files -/ && ret=0 ;;\n"
                "        programs) _command_names -e && ret=0 ;;\n"
                "        hosts) _hosts && ret=0 ;;\n"
                "        esac\n"
                "        return ret\n"
                "}\n"
                "if [[ $funcstack[1] == _coterie ]]; then # a file that compinit found\n"
                "        _coterie \"$@\"\n"
                "else # source <(coterie completion zsh)\n"
                "        compdef _coterie coterie\n"
                "fi\n",
        [FISH] = "# fish completion of coterie\n"
                 "function __coterie_complete\n"
                 "        set -l words (commandline -opc)\n"
                 "        set -l word (commandline -ct)\n"
                 "        set -l program $words[1]\n"
                 "        command -q -- $program; or set program coterie\n"
                 "        command -q -- $program; or return\n"
                 "        set words (string escape -- $words)\n"
                 "        set -l answer (command $program completion candidates -- \"$words $word\" 2>/dev/null)\n"
                 "        string join \\n -- $answer[3..]\n"
                 "        switch \"$answer[1]\"\n"
                 "        case files\n"
                 "                complete -C \"__coterie_files $word\"\n"
                 "        case directories\n"
                 "                complete -C \"__coterie_files $word\" | string match -r '^[^\\t]*/(?=\\t|$)'\n"
                 "        case programs\n"
                 "                complete -C \"$word\"\n"
                 "        case hosts\n"
                 "                __fish_print_hostnames\n"
                 "        end\n"
                 "end\n"
                 "complete -c coterie -f -a '(__coterie_complete)'\n",
};

static int print_script(struct cli *cli) {
        (void)fputs(scripts[cli->args.command->id], stdout);
        return 0;
}

const struct cli_command command_completion = COMMAND(
        "completion", NULL, NULL, "print a shell completion script",
        .examples = "source <(coterie completion bash)\n"
                    "coterie completion fish > coterie.fish",
        .subcommands = SUBCOMMANDS(
                COMMAND("bash", NULL, print_script, "print the script for bash", .id = BASH),
                COMMAND("zsh", NULL, print_script, "print the script for zsh", .id = ZSH),
                COMMAND("fish", NULL, print_script, "print the script for fish", .id = FISH),
                {.name = "candidates", .operands = "LINE", .run = candidates_print}));
