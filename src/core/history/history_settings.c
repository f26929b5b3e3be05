/* history_settings.c: see core/history_settings.h. */
#include "core/history_settings.h"

#include "base/codec.h"
#include "core/temp_names.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define CHECK_BITS 24u

const char *history_exclude_fault(const char *text, size_t len) {
        char names[LIMIT_NAME + 1];

        if (len > LIMIT_NAME)
                return temp_names_fault(text, len);
        bool rooted = false;
        for (size_t i = 0; i < len; i++) {
                bool first = i == 0 || text[i - 1] == ',';
                bool last = i + 1 == len || text[i + 1] == ',';
                rooted = first ? text[i] == '/' : rooted;
                if (text[i] == '/' && !rooted)
                        return "a pattern with a slash must begin with one, at the tree's root";
                if (text[i] == '/' && last)
                        return "a pattern ends with a slash; remove it";
                names[i] = text[i] == '/' ? '_' : text[i];
        }
        return len > 0 ? temp_names_fault(names, len) : NULL;
}

const char *history_forget_fault(const char *text, size_t len) {
        bool valid = len == 0 || len == HISTORY_FORGET_TEXT - 1;

        for (size_t i = 0; valid && i < len; i++)
                valid = (text[i] >= '0' && text[i] <= '9') || (text[i] >= 'a' && text[i] <= 'f');
        return valid ? NULL : "only `coterie history forget` sets it";
}

void history_forget_text(uint64_t nonce, const char *path, char ret[HISTORY_FORGET_TEXT]) {
        (void)snprintf(ret, HISTORY_FORGET_NONCE + 1, "%016" PRIx64, nonce);
        hash128_text(hash128_of(path, strlen(path)), ret + HISTORY_FORGET_NONCE);
}

static uint64_t nonce_until(uint64_t seq, const char request[HISTORY_FORGET_TEXT]) {
        uint8_t bytes[sizeof(seq)];

        le_put(bytes, seq, sizeof(bytes));
        const struct hash128 check = hash128_chain(
                hash128_of(bytes, sizeof(bytes)), request + HISTORY_FORGET_NONCE, HASH128_TEXT - 1);
        return seq << CHECK_BITS | check.lo >> (64 - CHECK_BITS);
}

void history_forget_text_until(uint64_t seq, const char *path, char ret[HISTORY_FORGET_TEXT]) {
        history_forget_text(0, path, ret);
        history_forget_text(nonce_until(seq, ret), path, ret);
}

uint64_t history_forget_until(const char request[HISTORY_FORGET_TEXT]) {
        uint64_t nonce = 0;

        if (!request[0])
                return 0;
        for (const char *c = request; c < request + HISTORY_FORGET_NONCE; c++)
                nonce = 16 * nonce + (uint64_t)(*c <= '9' ? *c - '0' : *c - 'a' + 10);
        const uint64_t seq = nonce >> CHECK_BITS;
        return nonce == nonce_until(seq, request) ? seq : 0;
}

static bool names(const char *request, const char *path, size_t len) {
        char hash[HASH128_TEXT];

        hash128_text(hash128_of(path, len), hash);
        return strcmp(hash, request + HISTORY_FORGET_NONCE) == 0;
}

bool history_forget_names(const char request[HISTORY_FORGET_TEXT], const char *path) {
        return names(request, path, strlen(path));
}

bool history_forget_covers(const char request[HISTORY_FORGET_TEXT], const char *path) {
        for (size_t len = 1; path[len - 1] != '\0'; len++) {
                if (len > 1 && path[len] != '/' && path[len] != '\0')
                        continue;
                if (names(request, path, len))
                        return true;
        }
        return false;
}
