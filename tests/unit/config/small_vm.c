/* small_vm.c: the values of quick_wakeup, and the machines on which `auto` takes effect. */
#include "unit.h"

#include "config/small_vm.h"
#include <glib.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const struct machine {
        const char *flags, *path, *text; /* path: one further file, or NULL */
        unsigned processors;
        bool small_vm;
} machines[] = {
        {"fpu hypervisor sse", NULL, NULL, 1, true},
        {"fpu hypervisor", NULL, NULL, 4, true},
        {"fpu hypervisor", NULL, NULL, 5, false},
        {"fpu vmx", NULL, NULL, 2, false},
        {"fpu no_hypervisor\nmodel name\t: a hypervisor", NULL, NULL, 2, false},
        {"fpu vmx", "sys/class/dmi/id/product_name", "PowerEdge R650\n", 2, false},
        {"fp asimd", "sys/class/dmi/id/product_name", "QEMU Virtual Machine\n", 2, true},
        {"fp asimd", "proc/device-tree/compatible", "linux,dummy-virt", 2, true},
        {"fpu hypervisor", "sys/hypervisor/properties/features", "000028f0\n", 2, false},
        {"fpu hypervisor", "sys/hypervisor/properties/features", "00002705\n", 2, true},
        {"", "sys/class/dmi/id/product_name", "KVM\n", 0, false},
};

static void put(const char *root, const char *path, const char *text) {
        g_autofree char *full = g_build_filename(root, path, NULL);
        g_autofree char *parent = g_path_get_dirname(full);

        ck_assert_int_eq(g_mkdir_with_parents(parent, 0700), 0);
        ck_assert(g_file_set_contents(full, text, -1, NULL));
}

/* Also the directories that become empty, up to root. */
static void take_away(const char *root, const char *path) {
        g_autofree char *full = g_build_filename(root, path, NULL);

        while (g_str_has_prefix(full, root) && remove(full) == 0)
                *strrchr(full, '/') = '\0';
}

START_TEST(detection) {
        for (const struct machine *m = machines; m < machines + ARRAY_LEN(machines); m++) {
                g_autofree char *root = g_dir_make_tmp("coterie-vm-XXXXXX", NULL);
                g_autoptr(GString) cpuinfo = g_string_new(NULL);
                for (unsigned i = 0; i < m->processors; i++)
                        g_string_append_printf(cpuinfo, "processor\t: %u\nflags\t\t: %s\n\n", i,
                                               m->flags);
                put(root, "proc/cpuinfo", cpuinfo->str);
                if (m->path)
                        put(root, m->path, m->text);
                bool found = small_vm_detect(root);
                if (m->path)
                        take_away(root, m->path);
                take_away(root, "proc/cpuinfo");
                ck_assert_msg(found == m->small_vm, "machine %td", m - machines);
        }
        ck_assert(!small_vm_detect("/nonexistent"));
}
END_TEST

START_TEST(spellings) {
        static const char *const cases[][2] = {
                {"quick_wakeup", "yes"},  {"noquick_wakeup", "no"},      {"quick_wakeup=on", "yes"},
                {"quick_wakeup=0", "no"}, {"quick_wakeup=auto", "auto"}, {"quick_wakeup=no", "no"}};
        char reason[OPTIONS_REASON];
        char text[32];
        struct options o;

        options_init(&o);
        ck_assert_uint_eq(o.quick_wakeup.number, OPTION_AUTO);
        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
                ck_assert_int_eq(options_set_list(&o, cases[i][0], reason), 0);
                options_text(&o, options_find("quick_wakeup"), text, sizeof(text));
                ck_assert_str_eq(text, cases[i][1]);
                ck_assert(options_quick_wakeup(&o) ==
                          (text[0] == 'a' ? small_vm_detect("") : text[0] == 'y'));
        }
        ck_assert_int_eq(options_set(&o, "quick_wakeup", "2", reason), -EINVAL);
        ck_assert_ptr_nonnull(strstr(reason, "yes, no or auto"));
        ck_assert_int_eq(options_set(&o, "cache", "auto", reason), -EINVAL);
        options_done(&o);
}
END_TEST

static Suite *small_vm_suite(void) {
        const TTest *const tests[] = {detection, spellings};
        return suite_of("quick_wakeup", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(small_vm_suite)
