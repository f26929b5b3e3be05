/* generator.c: coterie-generator, a systemd.generator(7). It tells systemd what only the files in
 * /etc/coterie know. For each tree it writes:
 *
 * - A drop-in that makes the service wait for the filesystems of its files and its mount point.
 * - With direct_port, a drop-in that lets the service use IP.
 * - A mask for coterie-early@NAME.target if one of those needs the network. The network may need
 *   ordinary services, so making these wait for the tree would be an ordering cycle.
 * - A mount unit, which is what RequiresMountsFor= looks for. It only wants the service: with
 *   Requires=, restarting a crashed daemon would unmount the tree. It becomes active when the
 *   daemon mounts, and fails its assertion if the daemon did not.
 *
 * All goes to the directory of lowest priority, so fstab and the administrator's units win. A
 * generator runs before most filesystems are mounted, and also while a daemon hangs, so it calls
 * nothing but readlink(2) on the configured paths. */
#include "config/options.h"

#include "base/child.h"

#include <glib.h>
#include <libmount.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define UNIT_DIRECTORY "/etc/systemd/system"
#define LINKS_MAX      40u /* as in the kernel */
#define BINDS_MAX      8u
#define HEADER         "# Written by coterie-generator.\n[Unit]\n"

struct generator {
        const char *output;
        struct libmnt_table *fstab;
        bool failed;
};

static char *resolve_links(const char *path, unsigned *links_left) {
        if (strcmp(path, "/") == 0)
                return g_strdup(path);
        g_autofree char *plain = g_canonicalize_filename(path, "/");
        g_autofree char *above = g_path_get_dirname(plain), *name = g_path_get_basename(plain);
        g_autofree char *parent = resolve_links(strcmp(above, plain) ? above : "/", links_left);
        g_autofree char *joined = g_build_filename(parent, name, NULL);
        g_autofree char *link = g_file_read_link(joined, NULL);

        if (!link || *links_left == 0)
                return g_steal_pointer(&joined);
        --*links_left;
        g_autofree char *target = g_canonicalize_filename(link, parent);
        return resolve_links(target, links_left);
}

/* Like realpath(3), but the path need not exist yet. */
static char *real_path(const char *path) {
        unsigned links_left = LINKS_MAX;

        return resolve_links(path, &links_left);
}

/* As `systemd-escape --path --suffix=mount` does. */
static char *mount_unit_name(const char *path) {
        GString *name = g_string_new(NULL);

        for (const char *p = path + 1; *p; p++)
                if (*p == '/')
                        g_string_append_c(name, '-');
                else if (g_ascii_isalnum(*p) || strchr(":_", *p) || (*p == '.' && p > path + 1))
                        g_string_append_c(name, *p);
                else
                        g_string_append_printf(name, "\\x%02x", (unsigned char)*p);
        return g_string_free(g_string_append(name, ".mount"), false);
}

/* For a unit file. A quoted word can be part of a list. */
static char *unit_value(const char *text, bool quoted) {
        GString *value = g_string_new(text);

        g_string_replace(value, "%", "%%", 0);
        if (quoted) {
                g_string_replace(value, "\\", "\\\\", 0);
                g_string_replace(value, "\"", "\\\"", 0);
                g_string_append_c(g_string_prepend_c(value, '"'), '"');
        }
        return g_string_free(value, false);
}

/* --- filesystems that come after basic.target */

static bool path_is_late(const struct generator *g, const char *path, unsigned depth);

static bool has_option(const char *options, const char *name) {
        return options && mnt_optstr_get_option(options, name, NULL, NULL) == 0;
}

static bool mount_is_late(const struct generator *g, const char *source, const char *type,
                          const char *options, unsigned depth) {
        static const char *const network_types[] = {
                "afs",    "ceph", "cifs",  "davfs", "gfs",  "gfs2",  "glusterfs",
                "lustre", "ncp",  "ncpfs", "nfs",   "nfs4", "ocfs2", "orangefs",
                "pvfs2",  "smb3", "smbfs", "sshfs", NULL};

        if (type && g_str_has_prefix(type, "fuse."))
                type += strlen("fuse.");
        if ((type && g_strv_contains(network_types, type)) || has_option(options, "_netdev"))
                return true;
        /* local-fs.target does not wait for these, so they are free to wait for any service. */
        if ((has_option(options, "nofail") || has_option(options, "noauto")) &&
            (has_option(options, "x-systemd.requires") || has_option(options, "x-systemd.after")))
                return true;
        return source && source[0] == '/' && depth < BINDS_MAX &&
               path_is_late(g, source, depth + 1); /* of a bind or loop mount */
}

static bool mountpoint_is_late(const struct generator *g, const char *path, unsigned depth) {
        g_autofree char *name = mount_unit_name(path);
        g_autofree char *file = g_build_filename(UNIT_DIRECTORY, name, NULL);
        g_autoptr(GKeyFile) unit = g_key_file_new();

        if (g_key_file_load_from_file(unit, file, G_KEY_FILE_NONE, NULL)) {
                g_autofree char *source = g_key_file_get_value(unit, "Mount", "What", NULL);
                g_autofree char *type = g_key_file_get_value(unit, "Mount", "Type", NULL);
                g_autofree char *options = g_key_file_get_value(unit, "Mount", "Options", NULL);
                return mount_is_late(g, source, type, options, depth);
        }
        struct libmnt_fs *fs = mnt_table_find_target(g->fstab, path, MNT_ITER_FORWARD);
        return fs && mount_is_late(g, mnt_fs_get_source(fs), mnt_fs_get_fstype(fs),
                                   mnt_fs_get_options(fs), depth);
}

/* basic.target waits for / and /var anyway, wherever they are. */
static bool path_is_late(const struct generator *g, const char *path, unsigned depth) {
        g_autofree char *p = real_path(path);

        for (; p[0] && p[1] && strcmp(p, "/var") != 0; *strrchr(p, '/') = '\0')
                if (mountpoint_is_late(g, p, depth))
                        return true;
        return false;
}

/* --- output */

static void report_failure(struct generator *g, const char *path) {
        g_printerr("coterie-generator: cannot write %s: %s\n", path, g_strerror(errno));
        g->failed = true;
}

/* The first tree to claim a name keeps it. */
static void write_unit(struct generator *g, const char *name, const char *text) {
        g_autofree char *path = g_build_filename(g->output, name, NULL);
        g_autofree char *directory = g_path_get_dirname(path);

        if (access(path, F_OK) == 0)
                return;
        if (g_mkdir_with_parents(directory, 0755) < 0 ||
            !g_file_set_contents_full(path, text, -1, G_FILE_SET_CONTENTS_NONE, 0644, NULL))
                report_failure(g, path);
}

static void write_dependencies(struct generator *g, const char *name, const char *service,
                               const char *const *paths, size_t n_paths) {
        g_autoptr(GString) text = g_string_new(HEADER);
        g_autofree char *drop_in = g_strdup_printf("%s.d/50-filesystems.conf", service);
        g_autofree char *early = g_strdup_printf("%s/coterie-early@%s.target", g->output, name);
        bool late = false;

        for (size_t i = 0; i < n_paths; i++) {
                if (!paths[i] || !paths[i][0])
                        continue;
                g_autofree char *path = real_path(paths[i]), *value = unit_value(path, true);
                g_autofree char *directory = g_strconcat(path, "/", NULL);
                if (strpbrk(path, "\r\n") || !g_utf8_validate(path, -1, NULL))
                        continue; /* a unit file cannot name it */
                g_string_append_printf(text, "RequiresMountsFor=%s\n", value);
                if (g_str_has_prefix(directory, "/run/") || g_str_has_prefix(directory, "/tmp/"))
                        g_string_append(text, "After=systemd-tmpfiles-setup.service\n");
                late = late || path_is_late(g, path, 0);
        }
        write_unit(g, drop_in, text->str);
        if (late && symlink("/dev/null", early) < 0)
                report_failure(g, early);
}

/* If systemd has not seen the daemon's mount yet, it runs mount.coterie, which finds it there. */
static void write_mount(struct generator *g, const char *service, const char *config,
                        const char *mountpoint) {
        g_autofree char *name = mount_unit_name(mountpoint), *where = unit_value(mountpoint, false);
        g_autofree char *text = g_strdup_printf(HEADER "Documentation=man:coteried(8)\n"
                                                       "DefaultDependencies=no\n"
                                                       "Wants=%s\nAfter=%s\n"
                                                       "AssertPathIsMountPoint=%s\n"
                                                       "[Mount]\nWhat=%s\nWhere=%s\nType=coterie\n",
                                                service, service, where, config, where);

        if (mountpoint[1] && !strpbrk(mountpoint, "\r\n") && g_utf8_validate(mountpoint, -1, NULL))
                write_unit(g, name, text);
}

/* --- trees */

/* Only the lines that it needs, each by itself: a mistake elsewhere must not lose the mount unit,
 * and control_group would ask a name service, which a generator must not do. */
static void read_options(struct options *o, const char *config) {
        g_autofree char *text = NULL;
        char reason[OPTIONS_REASON];

        if (!g_file_test(config, G_FILE_TEST_IS_REGULAR) ||
            !g_file_get_contents(config, &text, NULL, NULL))
                return;
        g_auto(GStrv) lines = g_strsplit(text, "\n", 0);
        for (char **line = lines; *line; line++) {
                if (!g_regex_match_simple("^\\s*(db|mountpoint|log[-_]file|direct[-_]port)\\s*=",
                                          *line, G_REGEX_RAW, 0))
                        continue;
                FILE *f = fmemopen(*line, strlen(*line), "r");
                POST(f != NULL);
                (void)config_read_stream(o, f, config, reason); /* the daemon reports mistakes */
                (void)fclose(f);                                /* was read only */
        }
}

static void generate_tree(struct generator *g, const char *name, const char *service) {
        g_autofree char *config = g_strdup_printf(CONFIG_DIRECTORY "/%s.conf", name);
        CLEANUP(options_done) struct options o;

        options_init(&o);
        read_options(&o, config);
        g_autofree char *drop_in = g_strdup_printf("%s.d/50-direct-port.conf", service);
        if (o.direct_port.number != 0)
                write_unit(g, drop_in,
                           HEADER
                           "[Service]\nRestrictAddressFamilies=AF_INET AF_INET6\nIPAddressDeny=\n");
        if (!o.mount_at.set || !o.mount_at.text[0])
                return;
        g_autofree char *mountpoint = real_path(o.mount_at.text);
        g_autofree char *parent = g_path_get_dirname(mountpoint);
        /* The first is the units' StateDirectory=. */
        const char *paths[] = {"/var/lib/coterie", o.db.text, o.log_file.text, parent};

        write_dependencies(g, name, service, paths, ARRAY_LEN(paths));
        write_mount(g, service, config, mountpoint);
}

static bool is_enabled(const char *service) {
        g_autofree char *link =
                g_build_filename(UNIT_DIRECTORY, "multi-user.target.wants", service, NULL);
        struct stat st;

        return lstat(link, &st) == 0;
}

static void generate_trees(struct generator *g, bool enabled) {
        g_autoptr(GDir) directory = g_dir_open(CONFIG_DIRECTORY, 0, NULL);

        for (const char *file; directory && (file = g_dir_read_name(directory));) {
                if (!g_regex_match_simple("^[A-Za-z0-9:_.-]+\\.conf\\z", file, G_REGEX_RAW, 0))
                        continue;
                g_autofree char *name = g_strndup(file, strlen(file) - strlen(".conf"));
                g_autofree char *service = strcmp(name, "coterie") == 0
                                                   ? g_strdup("coterie.service")
                                                   : g_strdup_printf("coterie@%s.service", name);
                /* pmxcfs.conf belongs to coterie-pmxcfs.service. */
                if (is_enabled(service) == enabled && (enabled || strcmp(name, "pmxcfs") != 0))
                        generate_tree(g, name, service);
        }
}

int main(int argc, char **argv) {
        child_init();
        if (argc != 2 && argc != 4) {
                g_printerr("usage: coterie-generator DIRECTORY [EARLY LATE]\n");
                return 2;
        }
        struct generator g = {.output = argv[argc - 1], .fstab = mnt_new_table()};

        POST(g.fstab != NULL);
        (void)mnt_table_parse_fstab(g.fstab, NULL); /* there need not be one */
        generate_trees(&g, true);                   /* first, in case two name one mount point */
        generate_trees(&g, false);
        mnt_unref_table(g.fstab);
        return g.failed ? 1 : 0;
}
