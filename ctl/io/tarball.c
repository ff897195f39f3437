#include "ctl/io/tarball.h"

#include <string.h>
#include <time.h>
#include <zlib.h>

#include "ctl/io/output.h"

#define TAR_BLOCK 512
#define GZIP_WINDOW_BITS (MAX_WBITS + 16)

struct tar_header {
	char name[100], mode[8], uid[8], gid[8], size[12], mtime[12], checksum[8], type, link[100], magic[8];
	char unused[247];
};
_Static_assert(sizeof(struct tar_header) == TAR_BLOCK, "a header is one block");

/* Two of them end the archive. */
static const char zero_blocks[2 * TAR_BLOCK];

static void append_tar_entry(struct buf *tarball, char type, const char *name, struct bytes content)
{
	struct tar_header h = {
		.mode = "0000600", .uid = "0000000", .gid = "0000000", .type = type, .magic = "ustar  "
	};
	unsigned sum = 0;

	memcpy(h.name, name, strnlen(name, sizeof(h.name)));
	snprintf(h.size, sizeof(h.size), "%011o", (unsigned)content.size);
	snprintf(h.mtime, sizeof(h.mtime), "%011o", (unsigned)time(NULL));
	memset(h.checksum, ' ', sizeof(h.checksum));
	for (size_t i = 0; i < sizeof(h); i++)
		sum += ((const uint8_t *)&h)[i];
	snprintf(h.checksum, sizeof(h.checksum), "%06o", sum);
	buf_append(tarball, bytes_of(&h, sizeof(h)));
	buf_append(tarball, content);
	buf_append(tarball, bytes_of(zero_blocks, -content.size % TAR_BLOCK));
}

void tarball_add(struct buf *tarball, const char *path, struct bytes content)
{
	/* A path that the header cannot hold is the content of an entry before it. */
	if (strlen(path) >= sizeof((struct tar_header){ 0 }.name))
		append_tar_entry(tarball, 'L', "././@LongLink", bytes_of(path, strlen(path) + 1));
	append_tar_entry(tarball, '0', path, content);
}

void tarball_finish(struct buf *tarball, FILE *to)
{
	z_stream z = { 0 };
	uint8_t piece[16384];
	int status = deflateInit2(
	    &z, Z_DEFAULT_COMPRESSION, Z_DEFLATED, GZIP_WINDOW_BITS, MAX_MEM_LEVEL, Z_DEFAULT_STRATEGY);

	buf_append(tarball, bytes_of(zero_blocks, sizeof(zero_blocks)));
	if (tarball->size > UINT32_MAX)
		quit(EXIT_FAILED, "cannot write the archive: it has more than 4 GiB");
	z.next_in = tarball->data;
	z.avail_in = (uInt)tarball->size;
	while (status == Z_OK) {
		z.next_out = piece;
		z.avail_out = sizeof(piece);
		status = deflate(&z, Z_FINISH);
		output_bytes(to, bytes_of(piece, sizeof(piece) - z.avail_out));
	}
	if (status != Z_STREAM_END)
		quit(EXIT_FAILED, "cannot write the archive: %s", zError(status));
	deflateEnd(&z);
	buf_free(tarball);
}
