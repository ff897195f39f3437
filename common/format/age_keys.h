#ifndef COMMON_FORMAT_AGE_KEYS_H
#define COMMON_FORMAT_AGE_KEYS_H

#include "common/buf.h"

/* The X25519 keys of age (https://age-encryption.org/v1). A *recipient* is a public key, and an *identity* a secret one. */

#define AGE_KEY_BYTES 32
#define AGE_KEYS_MAX 64

struct age_keys {
	size_t count;
	uint8_t keys[AGE_KEYS_MAX][AGE_KEY_BYTES];
};

/* On failure these append a sentence to *why, which never quotes the text. */

/* Reads a list of "age1...", with commas or blanks. It may be empty. The result is sorted. */
bool age_parse_recipients(const char *list, struct age_keys *out, struct buf *why);
/* Reads a file of age-keygen, or several in one, in any encoding of encoding.h. */
bool age_parse_identities(struct bytes file, struct age_keys *out, struct buf *why);
/* The same for a file of public keys, as age -R reads it. */
bool age_parse_recipients_file(struct bytes file, struct age_keys *out, struct buf *why);

bool age_keys_contain(const struct age_keys *all, const uint8_t *key);

/* These append one key as age-keygen writes it. */
void age_put_recipient(struct buf *to, const uint8_t *key);
void age_put_identity(struct buf *to, const uint8_t *key);

#endif
