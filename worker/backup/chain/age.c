#define _GNU_SOURCE
#include "worker/backup/chain/age.h"

#include <assert.h>
#include <endian.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/kdf.h>
#include <sys/param.h>
#include <sysexits.h>

#include "common/random.h"
#include "common/report/log.h"
#include "common/text/base64.h"

#define VERSION_LINE "age-encryption.org/v1\n"
#define STANZA_START "\n-> X25519 "
#define MAC_START "\n---"
#define FILE_KEY_BYTES 16
#define NONCE_BYTES 16
#define TAG_BYTES 16
#define FIELD_CHARS ((size_t)43) /* 32 bytes in base64 without padding */
#define CHUNK_BYTES ((size_t)64 * 1024)
#define HEADER_BYTES_MAX ((size_t)64 * 1024)

/* --- primitives --- */

static void must_crypt(bool good)
{
	if (!good)
		fatalx(EX_SOFTWARE, "OpenSSL cannot do X25519, HKDF or ChaCha20-Poly1305");
}

static void derive_age_key(struct bytes secret, struct bytes salt, const char *info, uint8_t *key)
{
	EVP_PKEY_CTX *c = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, NULL);
	size_t size = AGE_KEY_BYTES;

	must_crypt(c != NULL && EVP_PKEY_derive_init(c) == 1 &&
		   EVP_PKEY_CTX_set_hkdf_md(c, EVP_sha256()) == 1 &&
		   EVP_PKEY_CTX_set1_hkdf_key(c, secret.data, (int)secret.size) == 1 &&
		   (salt.size == 0 || EVP_PKEY_CTX_set1_hkdf_salt(c, salt.data, (int)salt.size) == 1) &&
		   EVP_PKEY_CTX_add1_hkdf_info(c, (const uint8_t *)info, (int)strlen(info)) == 1 &&
		   EVP_PKEY_derive(c, key, &size) == 1);
	EVP_PKEY_CTX_free(c);
}

/* The public keys of a stanza. Together they are the salt of its key. */
struct age_parties {
	uint8_t share[AGE_KEY_BYTES], recipient[AGE_KEY_BYTES];
};

/* Fills in the public key of the party that has the secret. OpenSSL refuses a shared secret of zeros. */
static bool derive_wrapping_key(const uint8_t *secret, bool is_sender, struct age_parties *p, uint8_t *key)
{
	EVP_PKEY *own = EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, secret, AGE_KEY_BYTES);
	EVP_PKEY *other = EVP_PKEY_new_raw_public_key(
	    EVP_PKEY_X25519, NULL, is_sender ? p->recipient : p->share, AGE_KEY_BYTES);
	EVP_PKEY_CTX *c = EVP_PKEY_CTX_new(own, NULL);
	uint8_t shared[AGE_KEY_BYTES];
	size_t size = AGE_KEY_BYTES;
	bool good;

	must_crypt(
	    c != NULL && EVP_PKEY_get_raw_public_key(own, is_sender ? p->share : p->recipient, &size) == 1);
	good = EVP_PKEY_derive_init(c) == 1 && EVP_PKEY_derive_set_peer(c, other) == 1 &&
	       EVP_PKEY_derive(c, shared, &size) == 1;
	if (good)
		derive_age_key(
		    bytes_of(shared, size), bytes_of(p, sizeof(*p)), "age-encryption.org/v1/X25519", key);
	explicit_bzero(shared, sizeof(shared));
	EVP_PKEY_CTX_free(c);
	EVP_PKEY_free(other);
	EVP_PKEY_free(own);
	return good;
}

static EVP_CIPHER_CTX *begin_age_cipher(const uint8_t *key, uint64_t chunk, bool is_last, bool seals)
{
	EVP_CIPHER_CTX *c = EVP_CIPHER_CTX_new();
	const uint64_t counter = htobe64(chunk);
	uint8_t nonce[12] = { [11] = is_last };

	memcpy(nonce + 3, &counter, sizeof(counter));
	must_crypt(c != NULL && EVP_CipherInit_ex(c, EVP_chacha20_poly1305(), NULL, key, nonce, seals) == 1);
	return c;
}

/* Writes plain.size + TAG_BYTES. */
static void seal_age_chunk(const uint8_t *key, uint64_t chunk, bool is_last, struct bytes plain, uint8_t *to)
{
	EVP_CIPHER_CTX *c = begin_age_cipher(key, chunk, is_last, true);
	int size;

	must_crypt((plain.size == 0 || EVP_CipherUpdate(c, to, &size, plain.data, (int)plain.size) == 1) &&
		   EVP_CipherFinal_ex(c, to + plain.size, &size) == 1 &&
		   EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_AEAD_GET_TAG, TAG_BYTES, to + plain.size) == 1);
	EVP_CIPHER_CTX_free(c);
}

static bool open_age_chunk(const uint8_t *key, uint64_t chunk, bool is_last, struct bytes sealed, uint8_t *to)
{
	EVP_CIPHER_CTX *c = begin_age_cipher(key, chunk, is_last, false);
	const int plain_size = (int)sealed.size - TAG_BYTES;
	int size;
	const bool good = plain_size >= 0 &&
			  EVP_CIPHER_CTX_ctrl(
			      c, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, (void *)(sealed.data + plain_size)) == 1 &&
			  EVP_CipherUpdate(c, to, &size, sealed.data, plain_size) == 1 &&
			  EVP_CipherFinal_ex(c, to + plain_size, &size) == 1;

	EVP_CIPHER_CTX_free(c);
	return good;
}

static void sign_age_header(const uint8_t *file_key, struct bytes header, uint8_t *mac)
{
	uint8_t key[AGE_KEY_BYTES];

	derive_age_key(bytes_of(file_key, FILE_KEY_BYTES), bytes_text(""), "header", key);
	must_crypt(HMAC(EVP_sha256(), key, sizeof(key), header.data, header.size, mac, NULL) != NULL);
}

static void begin_age_payload(struct age_stream *s, uint8_t *file_key, const uint8_t *nonce)
{
	derive_age_key(bytes_of(file_key, FILE_KEY_BYTES), bytes_of(nonce, NONCE_BYTES), "payload", s->key);
	explicit_bzero(file_key, FILE_KEY_BYTES);
	s->has_key = true;
}

void age_stream_fini(struct age_stream *s)
{
	buf_free(&s->pending);
	explicit_bzero(s, sizeof(*s));
}

bool age_is_head(struct bytes head)
{
	return bytes_begins(head, bytes_text(VERSION_LINE));
}

void age_recipients_of(const struct age_keys *identities, struct age_keys *recipients)
{
	for (size_t i = 0; i < identities->count; i++) {
		EVP_PKEY *key =
		    EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, identities->keys[i], AGE_KEY_BYTES);
		size_t size = AGE_KEY_BYTES;

		must_crypt(key != NULL && EVP_PKEY_get_raw_public_key(key, recipients->keys[i], &size) == 1);
		EVP_PKEY_free(key);
	}
	recipients->count = identities->count;
}

/* --- encryption --- */

/* The end of the line takes the place of the padding. */
static void put_age_field(struct buf *to, const uint8_t *field)
{
	text_put_base64(to, bytes_of(field, AGE_KEY_BYTES));
	to->data[to->size - 1] = '\n';
}

static bool put_age_stanza(struct buf *to, const uint8_t *recipient, const uint8_t *file_key)
{
	uint8_t secret[AGE_KEY_BYTES], key[AGE_KEY_BYTES], body[FILE_KEY_BYTES + TAG_BYTES];
	struct age_parties parties;

	random_secret_bytes(secret, sizeof(secret));
	memcpy(parties.recipient, recipient, AGE_KEY_BYTES);
	if (!derive_wrapping_key(secret, true, &parties, key))
		return false;
	seal_age_chunk(key, 0, false, bytes_of(file_key, FILE_KEY_BYTES), body);
	explicit_bzero(secret, sizeof(secret));
	explicit_bzero(key, sizeof(key));
	buf_append_text(to, &STANZA_START[1]);
	put_age_field(to, parties.share);
	put_age_field(to, body);
	return true;
}

bool age_encrypt_begin(struct age_stream *s, const struct age_keys *recipients, struct buf *out)
{
	uint8_t file_key[FILE_KEY_BYTES], mac[AGE_KEY_BYTES], *nonce;
	const size_t start = out->size;

	assert(!s->has_key && recipients->count > 0);
	random_secret_bytes(file_key, sizeof(file_key));
	buf_append_text(out, VERSION_LINE);
	for (size_t i = 0; i < recipients->count; i++)
		if (!put_age_stanza(out, recipients->keys[i], file_key))
			return false;
	buf_append_text(out, &MAC_START[1]);
	sign_age_header(file_key, buf_bytes_from(out, start), mac);
	buf_append_text(out, " ");
	put_age_field(out, mac);
	nonce = buf_extend(out, NONCE_BYTES);
	random_secret_bytes(nonce, NONCE_BYTES);
	begin_age_payload(s, file_key, nonce);
	return true;
}

void age_encrypt(struct age_stream *s, struct bytes piece, bool is_last, struct buf *out)
{
	size_t at = 0;

	/* Otherwise the key would be zeros, and anybody could read the file. */
	assert(s->has_key);
	buf_append(&s->pending, piece);
	for (bool ends = false; !ends && (is_last || s->pending.size - at > CHUNK_BYTES);) {
		const struct bytes chunk =
		    bytes_of(s->pending.data + at, MIN(s->pending.size - at, CHUNK_BYTES));

		at += chunk.size;
		ends = at == s->pending.size;
		seal_age_chunk(s->key, s->chunks++, ends, chunk, buf_extend(out, chunk.size + TAG_BYTES));
	}
	buf_consume(&s->pending, at);
}

/* --- decryption --- */

struct age_stream age_read_back(const struct age_stream *writer)
{
	struct age_stream s = { .has_key = writer->has_key };

	memcpy(s.key, writer->key, sizeof(s.key));
	return s;
}

static enum err fail_age_stream(struct age_stream *s, enum err e, const char *problem)
{
	s->problem = problem;
	return e;
}

/* Reads FIELD_CHARS and the end of their line. */
static bool get_age_field(const uint8_t *text, uint8_t *field)
{
	uint8_t padded[FIELD_CHARS + 1] = { [FIELD_CHARS] = '=' };
	struct buf decoded = { 0 };
	bool good;

	memcpy(padded, text, FIELD_CHARS);
	good = text[FIELD_CHARS] == '\n' && text_base64_decode(bytes_of(padded, sizeof(padded)), &decoded) &&
	       decoded.size == AGE_KEY_BYTES;
	if (good)
		memcpy(field, decoded.data, AGE_KEY_BYTES);
	buf_free(&decoded);
	return good;
}

/* Stanzas of other kinds are skipped. The MAC covers them. */
static enum err unwrap_file_key(struct bytes header, const struct age_keys *identities, uint8_t *file_key)
{
	const uint8_t *at = header.data, *end = header.data + header.size;

	while ((at = memmem(at, (size_t)(end - at), STANZA_START, strlen(STANZA_START))) != NULL) {
		uint8_t body[FILE_KEY_BYTES + TAG_BYTES], key[AGE_KEY_BYTES];
		struct age_parties parties;

		at += strlen(STANZA_START);
		if ((size_t)(end - at) < 2 * (FIELD_CHARS + 1) || !get_age_field(at, parties.share) ||
		    !get_age_field(at + FIELD_CHARS + 1, body))
			return ERR_DAMAGED;
		for (size_t i = 0; i < identities->count; i++) {
			if (!derive_wrapping_key(identities->keys[i], false, &parties, key))
				return ERR_DAMAGED;
			if (open_age_chunk(key, 0, false, bytes_of(body, sizeof(body)), file_key))
				return ERR_OK;
		}
	}
	return ERR_PERMISSION;
}

/* Does nothing until header and nonce are whole. */
static enum err read_age_header(struct age_stream *s, const struct age_keys *identities, bool is_last)
{
	const struct bytes all = buf_bytes(&s->pending);
	const uint8_t *mark = all.size == 0 ? NULL
					    : memmem(all.data, MIN(all.size, HEADER_BYTES_MAX), MAC_START " ",
						  strlen(MAC_START " "));
	const struct bytes header = bytes_of(
	    all.data, mark == NULL ? HEADER_BYTES_MAX : (size_t)(mark - all.data) + strlen(MAC_START));
	const size_t size = header.size + 1 + FIELD_CHARS + 1 + NONCE_BYTES;
	uint8_t file_key[FILE_KEY_BYTES], mac[AGE_KEY_BYTES], expected[AGE_KEY_BYTES];
	enum err e;

	if (all.size < size && !is_last)
		return ERR_OK;
	if (mark == NULL || all.size < size || !bytes_begins(all, bytes_text(VERSION_LINE)))
		return fail_age_stream(s, ERR_DAMAGED, "its age header is missing or incomplete");
	if ((e = unwrap_file_key(header, identities, file_key)) == ERR_PERMISSION)
		return fail_age_stream(s, e,
		    identities->count == 0 ? "it is encrypted"
					   : "it is encrypted to another key, or its header was modified");
	if (e == ERR_OK)
		sign_age_header(file_key, header, expected);
	if (e != ERR_OK || !get_age_field(all.data + header.size + 1, mac) ||
	    CRYPTO_memcmp(mac, expected, sizeof(mac)) != 0)
		return fail_age_stream(s, ERR_DAMAGED, "its header was modified");
	begin_age_payload(s, file_key, all.data + size - NONCE_BYTES);
	buf_consume(&s->pending, size);
	return ERR_OK;
}

enum err age_decrypt(struct age_stream *s, const struct age_keys *identities, struct bytes piece,
    bool is_last, struct buf *out)
{
	const size_t full = CHUNK_BYTES + TAG_BYTES;
	size_t at = 0;
	enum err e;

	buf_append(&s->pending, piece);
	if (!s->has_key && ((e = read_age_header(s, identities, is_last)) != ERR_OK || !s->has_key))
		return e;
	for (bool ends = false; !ends && (is_last || s->pending.size - at > full); s->chunks++) {
		const struct bytes chunk = bytes_of(s->pending.data + at, MIN(s->pending.size - at, full));

		at += chunk.size;
		ends = at == s->pending.size;
		if ((chunk.size == TAG_BYTES && s->chunks > 0) ||
		    !open_age_chunk(s->key, s->chunks, ends, chunk, buf_reserve(out, full)))
			return fail_age_stream(s, ERR_DAMAGED, "it was truncated or modified");
		out->size += chunk.size - TAG_BYTES;
	}
	buf_consume(&s->pending, at);
	return ERR_OK;
}
