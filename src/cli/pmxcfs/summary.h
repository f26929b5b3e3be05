/* summary.h: the line or JSON object that ends a successful import or export. */
#pragma once

#include "cli.h"

struct summary {
        uint64_t files, directories, bytes; /* the root is not counted */
};

void summary_add(struct summary *s, bool is_dir, uint64_t bytes);
void summary_print(const struct cli *cli, const char *path, const struct summary *s);
