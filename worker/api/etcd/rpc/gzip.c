#include "worker/api/etcd/rpc/gzip.h"

#include <sys/param.h>
#include <sysexits.h>

#define ZLIB_CONST
#include <zlib.h>

#include "common/report/log.h"

/* Added to the size of zlib's window, it selects the format gzip. */
#define GZIP_FORMAT 16

/* A message up to this size is inflated in one step. So neither zlib's window nor a grown buffer keeps a copy of a password. */
#define FIRST_STEP_BYTES ((size_t)4096)

/* Doubles the output, or reaches the end of a member. Returns zlib's status. */
static int inflate_step(z_stream *z, size_t most, struct buf *out)
{
	size_t room = MIN(MAX(out->size, FIRST_STEP_BYTES), most - out->size) + 1;
	int status;

	z->next_out = buf_reserve(out, room);
	z->avail_out = (uInt)room;
	status = inflate(z, Z_FINISH);
	out->size += room - z->avail_out;
	if (status == Z_STREAM_END && z->avail_in > 0)
		return inflateReset(z);
	return status == Z_BUF_ERROR && z->avail_out == 0 ? Z_OK : status;
}

enum err gzip_inflate(struct bytes compressed, size_t most, struct buf *out)
{
	z_stream z = { .next_in = compressed.data, .avail_in = (uInt)compressed.size };
	int status = inflateInit2(&z, MAX_WBITS + GZIP_FORMAT);

	if (status != Z_OK)
		fatalx(EX_SOFTWARE, "zlib has failed: %s", zError(status));
	buf_clear(out);
	while (status == Z_OK && out->size <= most)
		status = inflate_step(&z, most, out);
	inflateEnd(&z);
	if (out->size > most)
		return ERR_TOO_LARGE;
	return status == Z_STREAM_END ? ERR_OK : ERR_BAD_REQUEST;
}
