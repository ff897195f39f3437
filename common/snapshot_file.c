#include "common/snapshot_file.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <sysexits.h>

#include "common/log.h"
#include "common/wire.h"

#define MAGIC_BYTES (sizeof(SNAPSHOT_MAGIC) - 1)
#define SECTOR_BYTES 512
#define COUNT_BYTES 2
#define TRAILER_BYTES_LEAST (COUNT_BYTES + SNAPSHOT_DIGEST_BYTES)
#define TRAILER_BYTES_MAX (SECTOR_BYTES - 1 + TRAILER_BYTES_LEAST)

/* etcd's snapshot is a database of bbolt. That has this number behind the header of its first page, in its machine's byte order. */
#define BBOLT_MAGIC 0xED0CDAEDU
#define BBOLT_MAGIC_AT 16
#define TELLING_BYTES (BBOLT_MAGIC_AT + sizeof(uint32_t))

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

static bool is_bbolt(struct bytes first)
{
	uint32_t magic;

	if (first.size < TELLING_BYTES || wire_load_u64(first.data) != 0)
		return false;
	magic = wire_load_u32(first.data + BBOLT_MAGIC_AT);
	return magic == BBOLT_MAGIC || magic == __builtin_bswap32(BBOLT_MAGIC);
}

static enum err tell_file_kind(struct snapshot_reader *r)
{
	r->knows_kind = true;
	if (bytes_begins(buf_bytes(&r->held), bytes_text(SNAPSHOT_MAGIC))) {
		r->hash = begin_sha256();
		add_to_sha256(r->hash, bytes_text(SNAPSHOT_MAGIC));
		buf_consume(&r->held, MAGIC_BYTES);
		return ERR_OK;
	}
	return is_bbolt(buf_bytes(&r->held)) ? ERR_VERSION : ERR_OK;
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

enum err snapshot_reader_take(struct snapshot_reader *r, struct bytes file, struct buf *backup)
{
	bool ends = file.size == 0;
	enum err e;

	buf_append(&r->held, file);
	if (!r->knows_kind && !ends && r->held.size < TELLING_BYTES)
		return ERR_OK;
	if (!r->knows_kind && (e = tell_file_kind(r)) != ERR_OK)
		return e;
	pass_held_bytes(r, r->hash != NULL ? TRAILER_BYTES_MAX : 0, backup);
	return ends && r->hash != NULL ? read_snapshot_trailer(r, backup) : ERR_OK;
}

const char *snapshot_reader_why(enum err e)
{
	if (e == ERR_VERSION)
		return "it is a snapshot of etcd, which Holdfast cannot read; start an etcd from it, and "
		       "make a "
		       "backup with `holdfastctl backup --from-etcd URL FILE`";
	return "it is cut short, or the SHA-256 at its end is wrong";
}
