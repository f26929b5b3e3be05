/* owner_options.h (private to cli): --numeric-owner and --owner-names, which exclude each other. */
#pragma once

#include "cli.h"

/* 0, or the exit code after the line was printed. */
static inline int owner_options_check(struct cli *cli) {
        return arg_given(&cli->args, "--numeric-owner") && arg_given(&cli->args, "--owner-names")
                       ? cli_usage(cli, "give either --numeric-owner or --owner-names")
                       : 0;
}
