/* chmod.c: see chmod.h. */
#include "chmod.h"

#include <glib.h>
#include <string.h>
#include <sys/stat.h>

constexpr uint32_t EXECUTE = S_IXUSR | S_IXGRP | S_IXOTH;

static uint32_t bits_of_class(char class) {
        switch (class) {
        case 'u':
                return S_ISUID | S_IRWXU;
        case 'g':
                return S_ISGID | S_IRWXG;
        case 'o':
                return S_IRWXO;
        default:
                return S_ISUID | S_ISGID | ACCESSPERMS;
        }
}

/* For all classes. */
static uint32_t bits_of_permission(char permission, uint32_t original) {
        switch (permission) {
        case 'r':
                return S_IRUSR | S_IRGRP | S_IROTH;
        case 'w':
                return S_IWUSR | S_IWGRP | S_IWOTH;
        case 's':
                return S_ISUID | S_ISGID;
        case 't':
                return S_ISVTX;
        case 'X':
                if (!S_ISDIR(original) && !(original & EXECUTE))
                        return 0;
                return EXECUTE;
        default:
                return EXECUTE;
        }
}

static errint_t apply_symbolic(const char *clause, uint32_t original, uint32_t *mode) {
        const char *sign = clause + strspn(clause, "ugoa");
        uint32_t classes = 0, bits = 0;

        if (!*sign || !strchr("+-=", *sign) || sign[1 + strspn(sign + 1, "rwxXst")])
                return -EINVAL;
        for (const char *c = clause; c < sign; c++)
                classes |= bits_of_class(*c);
        if (sign == clause)
                classes = bits_of_class('a');
        for (const char *c = sign + 1; *c; c++)
                bits |= bits_of_permission(*c, original);
        bits &= classes | S_ISVTX;
        if (*sign == '=')
                *mode &= ~(classes & ACCESSPERMS);
        if (*sign == '-')
                *mode &= ~bits;
        else
                *mode |= bits;
        return 0;
}

static errint_t apply_clause(const char *clause, uint32_t original, uint32_t *mode) {
        guint64 octal = 0;

        if (!g_ascii_isdigit(*clause))
                return apply_symbolic(clause, original, mode);
        if (!g_ascii_string_to_unsigned(clause, 8, 0, ALLPERMS, &octal, nullptr))
                return -EINVAL;
        *mode = (*mode & S_IFMT) | (uint32_t)octal;
        return 0;
}

errint_t chmod_apply(const char *text, uint32_t mode, uint32_t *ret) {
        g_auto(GStrv) clauses = g_strsplit(text, ",", -1);
        const char other_type = S_ISDIR(mode) ? 'F' : 'D';
        uint32_t result = mode;

        if (!clauses[0])
                return -EINVAL;
        for (char **clause = clauses; *clause; clause++) {
                const char type = **clause;
                uint32_t changed = result;
                if (apply_clause(*clause + (type == 'D' || type == 'F'), mode, &changed) < 0)
                        return -EINVAL;
                if (type != other_type)
                        result = changed;
        }
        *ret = result;
        return 0;
}
