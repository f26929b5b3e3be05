/* tar_source.h (private to cli): gives the members of a tar archive to the extractor. Main thread
 * only. */
#pragma once

#include "extract/extractor.h"
#include "tar_reader.h"

struct tar_source {
        struct tar_reader *reader;
        struct extractor *extractor;
        bool reports; /* the problems of the archive; false in the first pass */

        /* The current member, valid until the next one. */
        struct extract_member member;
        bool has_members;

        char *path, *link_to; /* private */
        struct enc xattrs;
};
void tar_source_done(struct tar_source *s); /* frees the reader too */

/* Returns as tar_reader_next does. It passes over a member that has no path in the directory. */
int tar_source_next(struct tar_source *s);
