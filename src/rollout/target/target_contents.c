/* target_contents.c: see target_contents.h. */
#include "target_contents.h"

#include "rollout/target.h"
#include "rollout/target_disk.h"

#include <unistd.h>

char *contents_directory(const char *service) {
        g_autofree char *state = target_state_directory(service);

        return g_build_filename(state, "contents", NULL);
}

static char *name_of(const struct target_digest *digest) {
        GString *name = g_string_new("");

        for (size_t i = 0; i < sizeof(digest->bytes); i++)
                g_string_append_printf(name, "%02x", digest->bytes[i]);
        return g_string_free(name, false);
}

static char *content_path(const char *directory, const struct target_digest *digest) {
        g_autofree char *name = name_of(digest);

        return g_build_filename(directory, name, NULL);
}

bool contents_have(const char *directory, const struct target_digest *digest) {
        g_autofree char *path = content_path(directory, digest);
        struct target_digest stored;

        return disk_digest(path, &stored) == 0 && target_digest_equal(&stored, digest);
}

errint_t contents_read(const char *directory, const struct target_digest *digest,
                       struct blob **ret) {
        g_autofree char *path = content_path(directory, digest);
        DISK_STATE(stored);
        const errint_t r = disk_read(path, &stored);
        const struct target_digest found = target_digest_of(stored.node.content);

        if (r < 0 && r != -EIO && r != -EFBIG)
                return r;
        if (!target_digest_equal(&found, digest))
                return -EBADMSG;
        *ret = blob_ref(stored.node.content);
        return 0;
}

char *contents_of(const char *directory, const struct target_file *f, struct blob **ret) {
        if (f->node.content || !target_file_has_bytes(f)) {
                *ret = blob_ref(f->node.content);
                return NULL;
        }
        const errint_t r = contents_read(directory, &f->digest, ret);
        return r == -EBADMSG ? disk_refusal(f->path, "its stored copy is damaged; the next "
                                                     "successful rollout replaces it")
                             : disk_problem(directory, r);
}

char *target_content(const char *service, const struct target_file *f, struct blob **ret) {
        g_autofree char *directory = contents_directory(service);

        return contents_of(directory, f, ret);
}

char *contents_add(const char *directory, const struct target_digest *digest, struct blob *content,
                   GPtrArray *unflushed) {
        const struct txn_node node = {
                .mode = S_IFREG | 0600, .uid = geteuid(), .gid = getegid(), .content = content};

        if (blob_size(content) == 0 || contents_have(directory, digest))
                return NULL;
        char *path = content_path(directory, digest);
        g_ptr_array_add(unflushed, path);
        return disk_problem(directory, disk_create_parents(path, 0700)
                                               ?: disk_remove(path) ?: disk_write(path, &node));
}

errint_t contents_keep(const char *directory, GTree *files, const struct target_digest *also) {
        g_autoptr(GHashTable) kept = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        g_autoptr(GPtrArray) names = NULL;

        (void)g_hash_table_add(kept, name_of(also));
        FOR_FILES (f, files)
                (void)g_hash_table_add(kept, name_of(&f->digest));
        errint_t r = disk_list(directory, &names);
        for (guint i = 0; i < names->len; i++) {
                g_autofree char *path = g_build_filename(directory, names->pdata[i], NULL);
                if (g_hash_table_contains(kept, names->pdata[i]))
                        continue;
                const errint_t removed = disk_remove(path);
                r = r ?: removed;
        }
        return r;
}
