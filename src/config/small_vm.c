/* small_vm.c: see small_vm.h. */
#include "config/small_vm.h"

#include <glib.h>
#include <pthread.h>
#include <string.h>

#define XENFEAT_DOM0 11u /* bit in /sys/hypervisor/properties/features */

/* "" if the file cannot be read. */
static char *read_text(const char *root, const char *path) {
        g_autofree char *full = g_strconcat(root, path, NULL);
        char *text = NULL;

        return g_file_get_contents(full, &text, NULL, NULL) ? text : g_strdup("");
}

/* All of the machine's, not only those that this process may use: all are kept awake. */
static unsigned count_processors(const char *cpuinfo) {
        g_auto(GStrv) lines = g_strsplit(cpuinfo, "\n", -1);
        unsigned n = 0;

        for (char **line = lines; *line; line++)
                if (g_str_has_prefix(*line, "processor"))
                        n++;
        return n;
}

static bool has_hypervisor_flag(const char *cpuinfo) {
        const char *line = strstr(cpuinfo, "\nflags");
        if (!line)
                return false;
        g_autofree char *text = g_strndup(line + 1, strcspn(line + 1, "\n"));
        g_auto(GStrv) flags = g_strsplit(text, " ", -1);

        return g_strv_contains((const char *const *)flags, "hypervisor");
}

/* For architectures without that flag. */
static bool has_virtual_firmware(const char *root) {
        static const char *const products[] = {"QEMU", "KVM", "VMware", "Virtual Machine"};
        g_autofree char *product = read_text(root, "/sys/class/dmi/id/product_name");
        g_autofree char *board = read_text(root, "/proc/device-tree/compatible");

        for (size_t i = 0; i < ARRAY_LEN(products); i++)
                if (g_str_has_prefix(product, products[i]))
                        return true;
        return strcmp(board, "linux,dummy-virt") == 0;
}

/* Xen's control domain looks like a guest, but is the host. */
static bool is_xen_host(const char *root) {
        g_autofree char *features = read_text(root, "/sys/hypervisor/properties/features");

        return g_ascii_strtoull(features, NULL, 16) >> XENFEAT_DOM0 & 1;
}

bool small_vm_detect(const char *root) {
        g_autofree char *cpuinfo = read_text(root, "/proc/cpuinfo");
        unsigned processors = count_processors(cpuinfo);

        return processors > 0 && processors <= SMALL_VM_PROCESSORS_MAX &&
               (has_hypervisor_flag(cpuinfo) || has_virtual_firmware(root)) && !is_xen_host(root);
}

static bool is_small_vm; /* set once, by detect_once() */

static void detect_once(void) {
        is_small_vm = small_vm_detect("");
}

bool options_quick_wakeup(const struct options *o) {
        static pthread_once_t once = PTHREAD_ONCE_INIT;

        if (o->quick_wakeup.number != OPTION_AUTO)
                return o->quick_wakeup.number != 0;
        (void)pthread_once(&once, detect_once);
        return is_small_vm;
}
