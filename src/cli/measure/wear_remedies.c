/* wear_remedies.c: see wear_remedies.h. */
#include "wear_remedies.h"

#include "base/io.h"
#include "common/command_line.h"
#include "core/history_settings.h"

#include <fcntl.h>
#include <string.h>

constexpr unsigned long ZFS_RARE_COMMITS_S = 30;

unsigned long remedy_zfs_commit_seconds(void) {
        char text[32];

        if (io_read_text(AT_FDCWD, ZFS_TXG_TIMEOUT, text, sizeof(text)) < 0)
                return 0;
        const unsigned long seconds = strtoul(text, nullptr, 10);
        return seconds < ZFS_RARE_COMMITS_S ? seconds : 0;
}

bool remedy_names_one_path(const char *mountpoint, const char *path) {
        g_autofree char *whole = g_strconcat(mountpoint, path, nullptr);
        g_autoptr(GDir) dir = g_dir_open(whole, 0, nullptr);

        return !(dir && g_dir_read_name(dir)) && !strpbrk(path, ",*?[\\");
}

bool remedy_patterns_are_valid(const char *patterns) {
        return !history_exclude_fault(patterns, strlen(patterns)) &&
               !pattern_mistake(patterns, PATTERN_LIST);
}

char *remedy_lazy_paths(const struct cli *cli, const char *patterns, uint64_t interval_ms) {
        g_autofree char *span = interval_ms == 60'000
                                        ? g_strdup("minute")
                                        : g_strdup_printf("%g s", (double)interval_ms / 1000);
        g_autofree char *setting = g_strconcat("lazy_paths=", patterns, nullptr);
        g_autofree char *command = cli_command_line(cli, "set", setting, nullptr);
        g_autofree char *step = remedy_patterns_are_valid(patterns)
                                        ? g_strdup_printf("run `%s`", command)
                                        : g_strdup("add patterns for them to lazy_paths");

        return g_strdup_printf("if a power cut may lose their last %s of changes, %s, and put "
                               "the setting into each node's configuration file",
                               span, step);
}
