/* txn_message.c: see core/txn_message.h. */
#include "core/txn_message.h"

#include <glib.h>

#define PREFIX         TXN_MESSAGE_PREFIX
#define BYTES_PER_NAME 127u

static const char DIGITS[] = "0123456789abcdef";

static_assert(2 * BYTES_PER_NAME <= LIMIT_NAME, "a part of the text is a valid name");
static_assert(sizeof(PREFIX) + 3 * TXN_MESSAGE_MAX <= LIMIT_PATH, "the text fits a path");

struct txn_entry txn_message_entry(const char *text, char buffer[LIMIT_PATH]) {
        const size_t len = strlen(text);
        char *end = stpcpy(buffer, PREFIX);

        PRE(len > 0 && len <= TXN_MESSAGE_MAX);
        for (size_t i = 0; i < len; i++) {
                if (i % BYTES_PER_NAME == 0)
                        *end++ = '/';
                *end++ = DIGITS[(unsigned char)text[i] / 16];
                *end++ = DIGITS[(unsigned char)text[i] % 16];
        }
        *end = '\0';
        return (struct txn_entry){.path = buffer, .action = TXN_CHECK, .condition = TXN_IF_ANY};
}

static int digit_value(char digit) {
        return (int)(strchr(DIGITS, digit) - DIGITS);
}

/* NULL unless the entry is exactly what txn_message_entry makes. */
static char *text_of(const struct txn_entry *e) {
        char text[TXN_MESSAGE_MAX + 1] = "";
        char again[LIMIT_PATH];
        size_t len = 0;

        if (e->action != TXN_CHECK || e->condition != TXN_IF_ANY ||
            !g_str_has_prefix(e->path, PREFIX "/"))
                return nullptr;
        for (const char *at = e->path + strlen(PREFIX); *at && len < TXN_MESSAGE_MAX; at += 2) {
                if (*at == '/')
                        at++;
                if (strspn(at, DIGITS) < 2)
                        return nullptr;
                text[len++] = (char)(16 * digit_value(at[0]) + digit_value(at[1]));
        }
        if (!text[0] || strcmp(txn_message_entry(text, again).path, e->path) != 0)
                return nullptr;
        return g_strdup(text);
}

bool txn_is_message(const struct txn_entry *e) {
        g_autofree char *text = text_of(e);

        return text != nullptr;
}

char *txn_message(const struct op *op) {
        struct txn_reader reader;
        struct txn_entry e;

        if (op->kind != OP_TXN)
                return nullptr;
        txn_reader_init(&reader, op);
        /* No digit sorts after "g", so the rest of the table cannot have a message. */
        while (txn_next(&reader, &e) && txn_path_cmp(e.path, PREFIX "/g") < 0) {
                char *text = text_of(&e);
                if (text)
                        return text;
        }
        return nullptr;
}
