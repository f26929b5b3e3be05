/* sector_file.h: replaces a short JSON file with one block and one flush.
 *
 * A rename costs two journal commits, which is more than a rollout of one line needs for all else.
 * A disk writes one sector whole or not at all. So a text that fits is padded with spaces to that
 * size, and overwrites the former one in place. A longer text goes through io_replace. The file is
 * private, and only its writer may rely on what it reads meanwhile. Any thread. */
#pragma once

#include "base/base.h"

errint_t sector_file_replace(const char *path, const char *text);
