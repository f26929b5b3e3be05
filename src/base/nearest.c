#include "base/nearest.h"

#include <string.h>

#define EDITS_MAX    3u
#define NAME_MAX_LEN 64u /* a longer one is near to nothing */

static bool same_letter(char a, char b) {
        return (a == '-' ? '_' : a) == (b == '-' ? '_' : b);
}

/* Levenshtein distance, where swapping two adjacent letters is one edit too. */
static unsigned distance(const char *a, const char *b) {
        unsigned d[NAME_MAX_LEN][NAME_MAX_LEN] = {0}; /* between the prefixes of those lengths */
        size_t la = strlen(a), lb = strlen(b);

        if (la >= NAME_MAX_LEN || lb >= NAME_MAX_LEN)
                return UINT32_MAX;
        for (unsigned j = 0; j <= lb; j++)
                d[0][j] = j;
        for (size_t i = 1; i <= la; i++) {
                d[i][0] = (unsigned)i;
                for (size_t j = 1; j <= lb; j++) {
                        unsigned best = MIN_OF(d[i - 1][j], d[i][j - 1]);
                        if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                                best = MIN_OF(best, d[i - 2][j - 2]);
                        d[i][j] = MIN_OF(best + 1, d[i - 1][j - 1] + !same_letter(a[i - 1], b[j - 1]));
                }
        }
        return d[la][lb];
}

void nearest_begin(struct nearest *n, const char *given) {
        *n = (struct nearest){.edits = MIN_OF(EDITS_MAX, (unsigned)strlen(given) / 3) + 1};
}

void nearest_offer(struct nearest *n, const char *given, const char *name) {
        unsigned edits = distance(given, name);

        if (edits < n->edits)
                *n = (struct nearest){.name = name, .edits = edits};
}
