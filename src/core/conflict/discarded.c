/* discarded.c: see core/discarded.h. */
#include "core/discarded.h"

#include "base/array.h"
#include "core/conflict_record.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

struct discarded_item *discarded_add(struct discarded *d) {
        ARRAY_GROW(d->items, d->n, d->cap, 16);
        d->items[d->n] = (struct discarded_item){0};
        return &d->items[d->n++];
}

void discarded_set_value(struct discarded_item *item, const struct settings *s,
                         const struct setting_info *info) {
        char text[SETTING_TEXT_MAX];

        settings_text(s, info, text);
        item->value = settings_get(s, info);
        item->text = info->fault && text[0] ? xstrdup(text) : NULL;
}

void discarded_value_text(const struct discarded_item *item, char ret[SETTING_TEXT_MAX]) {
        const struct setting_info *info = settings_find(item->path, strlen(item->path));

        if (info && info->fault)
                (void)snprintf(ret, SETTING_TEXT_MAX, "%s", item->text ? item->text : "");
        else
                (void)snprintf(ret, SETTING_TEXT_MAX, "%" PRIu64, item->value);
}

void discarded_remove_if(struct discarded *d,
                         bool (*matches)(const void *ctx, const struct discarded_item *item),
                         const void *ctx) {
        size_t kept = 0;

        for (size_t i = 0; i < d->n; i++)
                if (matches(ctx, &d->items[i]))
                        conflict_item_done(&d->items[i]);
                else
                        d->items[kept++] = d->items[i];
        d->n = kept;
}

void discarded_free(struct discarded *d) {
        if (!d)
                return;
        for (size_t i = 0; i < d->n; i++)
                conflict_item_done(&d->items[i]);
        free(d->items);
        free(d);
}
