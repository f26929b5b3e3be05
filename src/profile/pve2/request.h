/* request.h: parses the body of a request to the service pve2. Pure.
 *
 * A str ends in NUL, a name is NUL-padded to 256 bytes, integers are little-endian. */
#pragma once

#include "base/base.h"

enum request_id {
        REQUEST_VERSIONS = 1,    /* no body */
        REQUEST_MEMBERS = 2,     /* no body */
        REQUEST_GUESTS = 3,      /* no body */
        REQUEST_SET_STATUS = 4,  /* name key · value */
        REQUEST_GET_STATUS = 5,  /* name key · name node */
        REQUEST_GET_FILE = 6,    /* str path */
        REQUEST_LOG = 7,         /* u8 priority · u8, u8 sizes of: str user · str tag · str text */
        REQUEST_GET_LOG = 8,     /* u32 count · 12 unused bytes · str user */
        REQUEST_METRICS = 10,    /* no body */
        REQUEST_PROPERTY = 11,   /* u32 guest · str property */
        REQUEST_TOKEN = 12,      /* str line */
        REQUEST_PROPERTIES = 13, /* u32 guest · u8 count · that many str */
};

#define PROPERTIES_MAX 255u

struct property_query {
        uint32_t guest; /* 0: all */
        size_t n;
        struct {
                const char *text;
                size_t len;
        } names[PROPERTIES_MAX];
};

/* Points into the body. */
struct pve_request {
        enum request_id id;
        union {
                struct {
                        const char *key, *node;
                        const uint8_t *value;
                        size_t len;
                } status;
                struct {
                        uint8_t priority;
                        uint32_t count;
                        const char *user, *tag, *text;
                } log;
                const char *path;
                const char *token;
                struct property_query query;
        };
};

/* -ECHRNG: no such id; -EINVAL: a malformed body. *out is undefined after an error. */
errint_t request_parse(int32_t id, const void *body, size_t len, struct pve_request *out);
