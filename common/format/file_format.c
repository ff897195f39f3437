#include "common/format/file_format.h"

#include <ctype.h>
#include <sys/param.h>

#define ZLIB_CONST
#include <zlib.h>

#include "common/crc.h"
#include "common/text/encoding.h"
#include "common/format/snapshot_file.h"
#include "common/text/unicode.h"
#include "common/wire.h"

#define TAR_HEADER_BYTES 512
#define GZIP_WINDOW_BITS (MAX_WBITS + 16)
#define FRAME_HEAD_BYTES 8

/* --- binary formats --- */

static const struct signature {
	enum file_format format;
	size_t at;
	const char *magic;
} signatures[] = {
	{ FILE_FORMAT_BACKUP, 0, SNAPSHOT_MAGIC },
	/* bbolt has its magic behind the head of a page, in the byte order of its machine. */
	{ FILE_FORMAT_ETCD_SNAPSHOT, 16, "\xed\xda\x0c\xed" },
	{ FILE_FORMAT_ETCD_SNAPSHOT, 16, "\xed\x0c\xda\xed" },
	{ FILE_FORMAT_SQLITE, 0, "SQLite format 3" },
	{ FILE_FORMAT_REDIS, 0, "REDIS00" },
	{ FILE_FORMAT_GZIP, 0, "\x1f\x8b\x08" },
	{ FILE_FORMAT_BZIP2, 4, "1AY&SY" },
	{ FILE_FORMAT_XZ, 0, "\3757zXZ" },
	{ FILE_FORMAT_ZSTD, 0, "\x28\xb5\x2f\xfd" },
	{ FILE_FORMAT_LZ4, 0, "\x04\x22\x4d\x18" },
	{ FILE_FORMAT_ZIP, 0, "PK\x03\x04" },
	{ FILE_FORMAT_SEVEN_ZIP, 0, "7z\xbc\xaf\x27\x1c" },
	{ FILE_FORMAT_ENCRYPTED, 0, "Salted__" },
	{ FILE_FORMAT_ENCRYPTED, 0, "age-encryption.org/" },
	{ FILE_FORMAT_ENCRYPTED, 0, "-----BEGIN PGP MESSAGE" },
	{ FILE_FORMAT_PEM, 0, "-----BEGIN " },
};

static bool has_magic_at(struct bytes head, size_t at, const char *magic)
{
	return head.size > at && bytes_begins(bytes_of(head.data + at, head.size - at), bytes_text(magic));
}

/* The NUL that ends the first name tells it from a text that happens to have the magic. */
static bool is_tar_archive(struct bytes head)
{
	static const size_t magic_at = 257;

	return has_magic_at(head, magic_at, "ustar") && memchr(head.data, '\0', magic_at) != NULL;
}

static bool is_archive_of_consul(struct bytes head)
{
	return is_tar_archive(head) && has_magic_at(head, 0, "meta.json");
}

static bool inflates_to_archive_of_consul(struct bytes head)
{
	uint8_t header[TAR_HEADER_BYTES];
	z_stream z = { .next_in = head.data,
		.avail_in = (uInt)head.size,
		.next_out = header,
		.avail_out = sizeof(header) };

	if (inflateInit2(&z, GZIP_WINDOW_BITS) != Z_OK)
		return false;
	inflate(&z, Z_SYNC_FLUSH);
	inflateEnd(&z);
	return is_archive_of_consul(bytes_of(header, sizeof(header) - z.avail_out));
}

/* A backup has no magic. Its first frame is short, and begins with its size and checksum (worker/kv/image/image.h). */
static bool begins_with_image_frame(struct bytes head)
{
	const size_t size = head.size > FRAME_HEAD_BYTES ? wire_load_u32(head.data) : 0;

	return size > 0 && size <= head.size - FRAME_HEAD_BYTES &&
	       crc32c(0, bytes_of(head.data + FRAME_HEAD_BYTES, size)) ==
		   wire_load_u32(head.data + sizeof(uint32_t));
}

/* --- text formats --- */

/* Takes lines off the text until one is neither blank nor a comment, and returns that; empty at the end. */
static struct bytes next_significant_line(struct bytes *text)
{
	while (text->size > 0) {
		struct bytes line = bytes_of(text->data, 0);

		while (
		    line.size < text->size && text->data[line.size] != '\n' && text->data[line.size] != '\r')
			line.size++;
		*text = line.size < text->size
			    ? bytes_of(text->data + line.size + 1, text->size - line.size - 1)
			    : bytes_text("");
		line = unicode_trim(line);
		if (line.size > 0 && line.data[0] != '#' && line.data[0] != ';' &&
		    !has_magic_at(line, 0, "//"))
			return line;
	}
	return *text;
}

/* Returns the line without the name and the blanks at its beginning. */
static struct bytes skip_setting_name(struct bytes line)
{
	size_t at = has_magic_at(line, 0, "export ") ? strlen("export ") : 0;

	while (at < line.size &&
	       (isalnum(line.data[at]) || line.data[at] >= 0x80 || strchr("_-./\"'", line.data[at]) != NULL))
		at++;
	return unicode_trim(bytes_of(line.data + at, line.size - at));
}

static bool are_rows_of_a_table(struct bytes first, struct bytes second)
{
	for (const char *mark = ",;\t"; *mark != '\0'; mark++)
		if (second.size > 0 && memchr(first.data, *mark, first.size) != NULL &&
		    memchr(second.data, *mark, second.size) != NULL)
			return true;
	return false;
}

/* Arrays of JSON that hold keys have a brace, or go on in the next line. */
static bool is_ini_section(struct bytes line)
{
	const size_t brackets = has_magic_at(line, 0, "[[") ? 2 : 1;

	return line.data[0] == '[' && line.size > brackets && isalpha(line.data[brackets]) &&
	       memchr(line.data, ']', line.size) != NULL && memchr(line.data, '{', line.size) == NULL;
}

static bool has_ini_section(struct bytes text)
{
	for (struct bytes line; (line = next_significant_line(&text)).size > 0;)
		if (is_ini_section(line))
			return true;
	return false;
}

static enum file_format guess_text_format(struct bytes text)
{
	const uint8_t *start = unicode_trim(text).data;
	const struct bytes line = next_significant_line(&text), after_name = skip_setting_name(line);

	if (line.size == 0)
		return FILE_FORMAT_TEXT;
	if (is_ini_section(line))
		return FILE_FORMAT_INI;
	if (line.data[0] == '{' || line.data[0] == '[')
		return line.data == start ? FILE_FORMAT_JSON : FILE_FORMAT_COMMENTED_JSON;
	if (has_magic_at(line, 0, "```"))
		return FILE_FORMAT_MARKDOWN;
	if (line.data[0] == '<')
		return FILE_FORMAT_XML;
	if (has_magic_at(line, 0, "Error") || has_magic_at(line, 0, "holdfastctl: "))
		return FILE_FORMAT_ERROR;
	if (has_magic_at(after_name, 0, "="))
		return has_ini_section(text) ? FILE_FORMAT_INI : FILE_FORMAT_ENV;
	if (has_magic_at(line, 0, "\"ClusterID\" : "))
		return FILE_FORMAT_ETCD_FIELDS;
	if (has_magic_at(line, 0, "---") || has_magic_at(line, 0, "- ") ||
	    has_magic_at(after_name, 0, ": ") || bytes_equal(after_name, bytes_text(":")))
		return FILE_FORMAT_YAML;
	return are_rows_of_a_table(line, next_significant_line(&text)) ? FILE_FORMAT_CSV : FILE_FORMAT_TEXT;
}

/* What follows the first line may be wrong, or in another encoding. The reader of the format finds that out. */
static bool begins_as_text(struct bytes text)
{
	for (size_t at = 0; at < text.size && text.data[at] != '\n' && text.data[at] != '\r'; at++)
		if (text.data[at] < ' ' && !isspace(text.data[at]))
			return false;
	return true;
}

static enum file_format guess_unsigned_format(struct bytes head)
{
	struct buf decoded = { 0 };
	struct bytes rest = head;
	const bool valid = encoding_next_piece(
	    &(struct line_decoder){ 0 }, &rest, head.size < FILE_FORMAT_HEAD_BYTES, &decoded);
	const struct bytes text = unicode_trim(buf_bytes(&decoded));
	enum file_format format = FILE_FORMAT_BINARY;

	if (text.size == 0 && valid)
		format = FILE_FORMAT_EMPTY;
	else if (text.size > 0 && begins_as_text(text))
		format = guess_text_format(text);
	buf_free(&decoded);
	return format;
}

enum file_format file_format_of(struct bytes head)
{
	head.size = MIN(head.size, FILE_FORMAT_HEAD_BYTES);
	if (begins_with_image_frame(head))
		return FILE_FORMAT_BACKUP;
	if (is_archive_of_consul(head) || inflates_to_archive_of_consul(head))
		return FILE_FORMAT_CONSUL_SNAPSHOT;
	if (is_tar_archive(head))
		return FILE_FORMAT_TAR;
	for (size_t i = 0; i < sizeof(signatures) / sizeof(signatures[0]); i++)
		if (has_magic_at(head, signatures[i].at, signatures[i].magic))
			return signatures[i].format;
	return guess_unsigned_format(head);
}

bool file_format_is_no_backup(enum file_format format)
{
	return format != FILE_FORMAT_BACKUP && format != FILE_FORMAT_EMPTY && format != FILE_FORMAT_BINARY &&
	       format != FILE_FORMAT_TEXT;
}

const char *file_format_explain(enum file_format format)
{
	static const char *const sentences[] = {
#define FORMAT(NAME, name, advice) "it is " name "; " advice,
#include "common/format/file_format.def"
#undef FORMAT
	};

	return sentences[format];
}
