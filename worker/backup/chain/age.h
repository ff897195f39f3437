#ifndef WORKER_BACKUP_CHAIN_AGE_H
#define WORKER_BACKUP_CHAIN_AGE_H

#include "common/err.h"
#include "common/format/age_keys.h"

/* Streams in the format of age (https://age-encryption.org/v1), for X25519 keys. Begin with zeroed memory. */
struct age_stream {
	bool has_key;
	uint8_t key[AGE_KEY_BYTES]; /* of the payload */
	uint64_t chunks;
	struct buf pending; /* input; only its end tells whether a full chunk is the last */
	const char *problem; /* after an error; static */
};

void age_stream_fini(struct age_stream *s);

/* Does a file begin like such a stream? */
bool age_is_head(struct bytes head);
/* Sets *recipients to the public keys of the identities. The two may be the same. */
void age_recipients_of(const struct age_keys *identities, struct age_keys *recipients);

/* Appends the header. False: one of the keys is a point that keeps nothing secret. */
bool age_encrypt_begin(struct age_stream *s, const struct age_keys *recipients, struct buf *out);
void age_encrypt(struct age_stream *s, struct bytes piece, bool is_last, struct buf *out);
/* Returns a stream that decrypts what follows the header of this one, without an identity. */
struct age_stream age_read_back(const struct age_stream *writer);
/* Appends only what is authenticated. Errors: ERR_PERMISSION (no identity fits), ERR_DAMAGED. */
enum err age_decrypt(struct age_stream *s, const struct age_keys *identities, struct bytes piece,
    bool is_last, struct buf *out);

#endif
