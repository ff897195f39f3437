#include "worker/backup/chain/envelope.h"

#include <assert.h>
#include <zstd.h>

#define ZSTD_LEVEL 1
#define STEP_BYTES ((size_t)128 * 1024)

enum err envelope_begin(struct envelope_writer *w, const char *name)
{
	if (w->zstd == NULL)
		w->zstd = ZSTD_createCCtx();
	assert(w->zstd != NULL);
	ZSTD_CCtx_reset(w->zstd, ZSTD_reset_session_only);
	ZSTD_CCtx_setParameter(w->zstd, ZSTD_c_compressionLevel, ZSTD_LEVEL);
	ZSTD_CCtx_setParameter(w->zstd, ZSTD_c_checksumFlag, 1);
	age_stream_fini(&w->age);
	buf_clear(&w->sealed);
	w->size = 0;
	if (w->recipients->count > 0 && !age_encrypt_begin(&w->age, w->recipients, &w->sealed))
		return target_fail(
		    w->target, ERR_BAD_REQUEST, "one of [backup] recipients is not a usable key");
	return w->target->ops->begin(w->target, name);
}

static void pack_envelope_piece(struct envelope_writer *w, struct bytes piece, bool is_last)
{
	ZSTD_inBuffer in = { piece.data, piece.size, 0 };
	size_t left;

	buf_clear(&w->packed);
	do {
		ZSTD_outBuffer out = { buf_reserve(&w->packed, STEP_BYTES), STEP_BYTES, 0 };

		left = ZSTD_compressStream2(w->zstd, &out, &in, is_last ? ZSTD_e_end : ZSTD_e_continue);
		assert(!ZSTD_isError(left));
		w->packed.size += out.pos;
	} while (is_last ? left > 0 : in.pos < in.size);
}

enum err envelope_write(struct envelope_writer *w, struct bytes piece, bool is_last)
{
	struct buf *out = w->recipients->count > 0 ? &w->sealed : &w->packed;
	enum err e = ERR_OK;

	pack_envelope_piece(w, piece, is_last);
	if (w->recipients->count > 0)
		age_encrypt(&w->age, buf_bytes(&w->packed), is_last, &w->sealed);
	if (out->size > 0)
		e = w->target->ops->append(w->target, buf_bytes(out));
	w->size += out->size;
	buf_clear(out);
	if (e != ERR_OK || !is_last)
		return e;
	age_stream_fini(&w->age);
	return w->target->ops->finish(w->target);
}

void envelope_writer_fini(struct envelope_writer *w)
{
	ZSTD_freeCCtx(w->zstd);
	age_stream_fini(&w->age);
	buf_free(&w->packed);
	buf_free(&w->sealed);
}

struct envelope_reader {
	struct target *target;
	const struct age_keys *identities;
	struct sink sink;
	struct age_stream age;
	ZSTD_DCtx *zstd;
	struct buf packed, plain;
	bool is_whole; /* a frame of zstd has just ended */
	bool has_ended; /* the file has */
};

static enum err unpack_envelope_piece(void *arg, struct bytes piece)
{
	struct envelope_reader *r = arg;
	ZSTD_inBuffer in = { piece.data, piece.size, 0 };
	enum err e = ERR_OK;

	for (bool has_more = false; e == ERR_OK && (in.pos < in.size || has_more);) {
		ZSTD_outBuffer out = { buf_reserve(&r->plain, STEP_BYTES), STEP_BYTES, 0 };
		const size_t left = ZSTD_decompressStream(r->zstd, &out, &in);

		if (ZSTD_isError(left))
			return target_fail(
			    r->target, ERR_DAMAGED, "it was modified (zstd: %s)", ZSTD_getErrorName(left));
		r->is_whole = left == 0;
		has_more = !r->is_whole && out.pos == out.size;
		if (out.pos > 0)
			e = r->sink.put(r->sink.arg, bytes_of(out.dst, out.pos));
	}
	return e;
}

static enum err decrypt_envelope_piece(void *arg, struct bytes piece)
{
	struct envelope_reader *r = arg;
	enum err e;

	buf_clear(&r->packed);
	if ((e = age_decrypt(&r->age, r->identities, piece, r->has_ended, &r->packed)) != ERR_OK)
		return target_fail(r->target, e, "%s", r->age.problem);
	return unpack_envelope_piece(r, buf_bytes(&r->packed));
}

enum err envelope_read(
    struct target *t, const char *name, const struct age_keys *identities, struct sink to, bool *lacks_key)
{
	struct envelope_reader r = {
		.target = t, .identities = identities, .sink = to, .zstd = ZSTD_createDCtx()
	};
	enum err e;

	assert(r.zstd != NULL);
	e = t->ops->read(t, name,
	    (struct sink){ identities != NULL ? decrypt_envelope_piece : unpack_envelope_piece, &r });
	r.has_ended = true;
	if (e == ERR_OK && identities != NULL)
		e = decrypt_envelope_piece(&r, bytes_text(""));
	if (e == ERR_OK && !r.is_whole)
		e = target_fail(t, ERR_DAMAGED, "it was truncated");
	*lacks_key = e == ERR_PERMISSION && r.age.problem != NULL;
	ZSTD_freeDCtx(r.zstd);
	age_stream_fini(&r.age);
	buf_free(&r.packed);
	buf_free(&r.plain);
	return e;
}
