#include "common/format/file_format.h"

#include <sys/param.h>

#include "common/crc.h"
#include "common/format/snapshot_file.h"
#include "common/text/unicode.h"
#include "common/wire.h"

#define FRAME_HEAD_BYTES 8
/* bbolt has its magic behind the head of a page, in the byte order of its machine. */
#define BOLT_MAGIC_AT 16

static bool has_magic_at(struct bytes head, size_t at, const char *magic)
{
	return head.size > at && bytes_begins(bytes_from(head, at), bytes_text(magic));
}

/* A backup has no magic. Its first frame is short, and begins with its size and checksum (worker/kv/image/image.h). */
static bool begins_with_image_frame(struct bytes head)
{
	const size_t size = head.size > FRAME_HEAD_BYTES ? wire_load_u32(head.data) : 0;

	return size > 0 && size <= head.size - FRAME_HEAD_BYTES &&
	       crc32c(0, bytes_of(head.data + FRAME_HEAD_BYTES, size)) ==
		   wire_load_u32(head.data + sizeof(uint32_t));
}

enum file_format file_format_of(struct bytes head)
{
	struct bytes text;

	head.size = MIN(head.size, FILE_FORMAT_HEAD_BYTES);
	if (begins_with_image_frame(head) || has_magic_at(head, 0, SNAPSHOT_MAGIC))
		return FILE_FORMAT_BACKUP;
	if (has_magic_at(head, BOLT_MAGIC_AT, "\xed\xda\x0c\xed") ||
	    has_magic_at(head, BOLT_MAGIC_AT, "\xed\x0c\xda\xed"))
		return FILE_FORMAT_ETCD_SNAPSHOT;
	if (has_magic_at(head, 0, "age-encryption.org/"))
		return FILE_FORMAT_AGE;
	if ((text = unicode_trim(head)).size == 0)
		return FILE_FORMAT_EMPTY;
	return text.data[0] == '{' || text.data[0] == '[' ? FILE_FORMAT_JSON : FILE_FORMAT_OTHER;
}

bool file_format_is_no_backup(enum file_format format)
{
	return format != FILE_FORMAT_BACKUP && format != FILE_FORMAT_EMPTY && format != FILE_FORMAT_OTHER;
}

const char *file_format_explain(enum file_format format)
{
	static const char *const sentences[] = {
		[FILE_FORMAT_OTHER] =
		    "it has another format, or its beginning is corrupt; unpack it first if it is "
		    "compressed or an archive",
		[FILE_FORMAT_EMPTY] = "it is empty",
		[FILE_FORMAT_BACKUP] =
		    "it is a Holdfast backup; `holdfastd --restore FILE` creates a new cluster "
		    "from it, and `holdfastctl export` can then export its keys",
		[FILE_FORMAT_ETCD_SNAPSHOT] =
		    "it is an etcd snapshot; `holdfastd --restore FILE` creates a new cluster from it",
		[FILE_FORMAT_AGE] = "it is encrypted; decrypt it first, or give the age key with --identity",
		[FILE_FORMAT_JSON] =
		    "it is JSON; `holdfastctl import FILE` reads an export, but the download may "
		    "have returned an error instead",
	};

	return sentences[format];
}
