#include "common/format/snapshot_file.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <sysexits.h>

#include "common/report/log.h"
#include "common/wire.h"

#define MAGIC_BYTES (sizeof(SNAPSHOT_MAGIC) - 1)
#define SECTOR_BYTES 512
#define COUNT_BYTES 2
#define TRAILER_BYTES_LEAST (COUNT_BYTES + SNAPSHOT_DIGEST_BYTES)
#define TRAILER_BYTES_MAX (SECTOR_BYTES - 1 + TRAILER_BYTES_LEAST)

static void require_sha256(bool succeeded)
{
	if (!succeeded)
		fatalx(EX_OSERR, "OpenSSL cannot compute SHA-256");
}

static EVP_MD_CTX *begin_sha256(void)
{
	EVP_MD_CTX *hash = EVP_MD_CTX_new();

	require_sha256(hash != NULL && EVP_DigestInit_ex(hash, EVP_sha256(), NULL) == 1);
	return hash;
}

static void add_to_sha256(EVP_MD_CTX *hash, struct bytes more)
{
	require_sha256(EVP_DigestUpdate(hash, more.data, more.size) == 1);
}

static void end_sha256(EVP_MD_CTX *hash, uint8_t out[SNAPSHOT_DIGEST_BYTES])
{
	require_sha256(EVP_DigestFinal_ex(hash, out, NULL) == 1);
}

/* --- writing --- */

struct snapshot_writer {
	EVP_MD_CTX *hash;
	uint64_t bytes; /* of the file so far */
};

struct snapshot_writer *snapshot_writer_new(void)
{
	struct snapshot_writer *w = xcalloc(1, sizeof(*w));

	w->hash = begin_sha256();
	return w;
}

void snapshot_writer_free(struct snapshot_writer *w)
{
	if (w != NULL)
		EVP_MD_CTX_free(w->hash);
	free(w);
}

static void write_hashed(struct snapshot_writer *w, struct bytes more, struct buf *file)
{
	add_to_sha256(w->hash, more);
	buf_append(file, more);
	w->bytes += more.size;
}

void snapshot_writer_put(struct snapshot_writer *w, struct bytes backup, struct buf *file)
{
	if (w->bytes == 0)
		write_hashed(w, bytes_text(SNAPSHOT_MAGIC), file);
	write_hashed(w, backup, file);
}

void snapshot_writer_end(struct snapshot_writer *w, struct buf *file)
{
	struct buf padding = { 0 };
	size_t zeros;

	snapshot_writer_put(w, bytes_text(""), file);
	zeros = (SECTOR_BYTES - (w->bytes + COUNT_BYTES) % SECTOR_BYTES) % SECTOR_BYTES;
	while (padding.size < zeros)
		wire_put_u8(&padding, 0);
	wire_put_u16(&padding, (uint16_t)zeros);
	write_hashed(w, buf_bytes(&padding), file);
	end_sha256(w->hash, buf_extend(file, SNAPSHOT_DIGEST_BYTES));
	buf_free(&padding);
}

/* --- reading --- */

struct snapshot_reader {
	bool knows_kind;
	EVP_MD_CTX *hash; /* NULL: the file has no envelope */
	struct buf held; /* the first bytes, until they tell the kind; then those that may be the trailer */
};

struct snapshot_reader *snapshot_reader_new(void)
{
	return xcalloc(1, sizeof(struct snapshot_reader));
}

void snapshot_reader_free(struct snapshot_reader *r)
{
	EVP_MD_CTX_free(r->hash);
	buf_free(&r->held);
	free(r);
}

static void detect_file_kind(struct snapshot_reader *r)
{
	r->knows_kind = true;
	if (bytes_begins(buf_bytes(&r->held), bytes_text(SNAPSHOT_MAGIC))) {
		r->hash = begin_sha256();
		add_to_sha256(r->hash, bytes_text(SNAPSHOT_MAGIC));
		buf_consume(&r->held, MAGIC_BYTES);
	}
}

static void pass_held_bytes(struct snapshot_reader *r, size_t kept, struct buf *backup)
{
	struct bytes passed;

	if (r->held.size <= kept)
		return;
	passed = bytes_of(r->held.data, r->held.size - kept);
	if (r->hash != NULL)
		add_to_sha256(r->hash, passed);
	buf_append(backup, passed);
	buf_consume(&r->held, passed.size);
}

static enum err read_snapshot_trailer(struct snapshot_reader *r, struct buf *backup)
{
	uint8_t digest[SNAPSHOT_DIGEST_BYTES];
	struct reader trailer;
	size_t before, zeros;

	if (r->held.size < TRAILER_BYTES_LEAST)
		return ERR_DAMAGED;
	before = r->held.size - TRAILER_BYTES_LEAST;
	add_to_sha256(r->hash, bytes_of(r->held.data, before + COUNT_BYTES));
	end_sha256(r->hash, digest);
	trailer = reader_of(bytes_of(r->held.data + before, TRAILER_BYTES_LEAST));
	zeros = wire_get_u16(&trailer);
	if (!bytes_equal(wire_get_raw(&trailer, sizeof(digest)), bytes_of(digest, sizeof(digest))))
		return ERR_DAMAGED;
	if (zeros > before)
		return ERR_DAMAGED;
	buf_append(backup, bytes_of(r->held.data, before - zeros));
	return ERR_OK;
}

enum err snapshot_reader_put(struct snapshot_reader *r, struct bytes file, struct buf *backup)
{
	bool ends = file.size == 0;

	buf_append(&r->held, file);
	if (!r->knows_kind && !ends && r->held.size < MAGIC_BYTES)
		return ERR_OK;
	if (!r->knows_kind)
		detect_file_kind(r);
	pass_held_bytes(r, r->hash != NULL ? TRAILER_BYTES_MAX : 0, backup);
	return ends && r->hash != NULL ? read_snapshot_trailer(r, backup) : ERR_OK;
}
