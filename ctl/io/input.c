#include "ctl/io/input.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/net/pem.h"
#include "common/os/file.h"
#include "common/text/json_check.h"
#include "common/text/json_scan.h"
#include "ctl/cli/options.h"
#include "common/text/unicode.h"
#include "ctl/io/output.h"

#define READ_BYTES 65536
#define KEY_BYTES_MOST 4096
/* Their tree takes at most 5 MB. */
#define JSON_VALUES_MOST 20000

bool path_is_standard(const char *path)
{
	return path == NULL || strcmp(path, "-") == 0;
}

FILE *input_open(const char *path)
{
	FILE *f = path_is_standard(path) ? stdin : fopen(path, "re");

	if (f == NULL)
		quit(EXIT_FAILED, "cannot read %s: %s", path, strerror(errno));
	return f;
}

uint64_t input_size(FILE *f)
{
	struct stat s;

	return fstat(fileno(f), &s) == 0 && S_ISREG(s.st_mode) ? (uint64_t)s.st_size : 0;
}

bool input_line(FILE *f, struct buf *line)
{
	buf_clear(line);
	for (int c = 0; c != '\n' && (c = getc_unlocked(f)) != EOF;) {
		if (line->size == INPUT_BYTES_MOST)
			quit(EXIT_FAILED, "a line of the input has more than %u bytes", INPUT_BYTES_MOST);
		*buf_extend(line, 1) = (uint8_t)c;
	}
	if (ferror(f))
		quit(EXIT_FAILED, "cannot read the input: %s", strerror(errno));
	return line->size > 0;
}

/* Returns the bytes that it has added to `ahead`. */
static struct bytes read_input_ahead(struct text_input *in)
{
	uint8_t *piece;
	ssize_t got;

	buf_consume(&in->ahead, in->used);
	in->used = 0;
	if (in->ahead.size > INPUT_BYTES_MOST)
		quit(EXIT_FAILED, "a line of the input has more than %u bytes", INPUT_BYTES_MOST);
	piece = buf_reserve(&in->ahead, READ_BYTES);
	/* fread() would wait for more than a slow pipe has. But a file that is being decrypted has no descriptor. */
	got = fileno(in->file) != -1 ? read(fileno(in->file), piece, READ_BYTES)
				     : (ssize_t)fread(piece, 1, READ_BYTES, in->file);
	if (got == -1)
		quit(EXIT_FAILED, "cannot read the input: %s", strerror(errno));
	in->ahead.size += (size_t)got;
	in->ended = got == 0;
	return bytes_of(piece, (size_t)got);
}

bool input_text_line(struct text_input *in, struct buf *why)
{
	struct bytes fresh = buf_bytes_from(&in->ahead, in->used);
	const uint8_t *end;

	while ((end = fresh.size > 0 ? memchr(fresh.data, '\n', fresh.size) : NULL) == NULL && !in->ended)
		fresh = read_input_ahead(in);
	in->line = in->raw = bytes_of(in->ahead.data + in->used,
	    (end != NULL ? (size_t)(end + 1 - in->ahead.data) : in->ahead.size) - in->used);
	in->used += in->raw.size;
	return in->raw.size > 0 && encoding_read_line(&in->line, ++in->number, why);
}

struct bytes input_text_peek(struct text_input *in, size_t least)
{
	while (!in->ended && in->ahead.size < least)
		read_input_ahead(in);
	return buf_bytes(&in->ahead);
}

struct bytes input_text_piece(struct text_input *in)
{
	struct bytes piece;

	if (!in->ended)
		read_input_ahead(in);
	piece = buf_bytes_from(&in->ahead, in->used);
	in->used = in->ahead.size;
	return piece;
}

void input_text_close(struct text_input *in)
{
	fclose(in->file);
	buf_free(&in->ahead);
}

void input_read(const char *path, size_t most, struct buf *to)
{
	const bool standard = path_is_standard(path);
	const char *name = standard ? "standard input" : path;
	const enum file_result result =
	    standard ? file_read_open(STDIN_FILENO, most, 0, to, NULL) : file_read(path, most, 0, to, NULL);

	if (result == FILE_TOO_LARGE)
		quit(EXIT_FAILED, "%s has more than %zu bytes", name, most);
	if (result != FILE_OK)
		quit(EXIT_FAILED, "cannot read %s: %s", name, strerror(errno));
}

static json_t *load_small_json(struct bytes text, struct buf *why)
{
	const size_t values = json_extent_of(text).values;
	struct json_checked checked;
	json_error_t error;
	json_t *loaded;

	if (values > JSON_VALUES_MOST) {
		buf_printf(why, "it has %zu JSON values, the limit is %d", values, JSON_VALUES_MOST);
		return NULL;
	}
	loaded = json_loadb(text.size > 0 ? (const char *)text.data : "", text.size,
	    JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &error);
	if (loaded != NULL || !encoding_check(text, 1, why))
		return loaded;
	checked = json_check(text);
	buf_printf(why, "it is not JSON: line %d: %s", error.line,
	    values == 0                  ? "it is empty"
	    : checked.mistake[0] != '\0' ? checked.mistake
					 : error.text);
	return NULL;
}

json_t *input_json(const char *path, struct buf *why)
{
	SCOPED_BUF raw = { 0 };

	input_read(path, INPUT_BYTES_MOST, &raw);
	return load_small_json(encoding_skip_mark(buf_bytes(&raw)), why);
}

json_t *input_authorities(const char *path)
{
	SCOPED_BUF raw = { 0 }, pem = { 0 }, why = { 0 };

	if (path == NULL)
		return NULL;
	input_read(path, INPUT_BYTES_MOST, &raw);
	if (!pem_read(buf_bytes(&raw), &pem, &why))
		quit(EXIT_USAGE, "%s: %s", path, buf_text(&why));
	if (strstr(buf_text(&pem), "CERTIFICATE-----") == NULL ||
	    strstr(buf_text(&pem), "PRIVATE KEY") != NULL)
		quit(EXIT_USAGE, "%s must hold the CA's certificates as PEM, and no private key", path);
	return json_string(buf_text(&pem));
}

struct buf input_key(const char *word)
{
	struct buf key = { 0 };

	if (strcmp(word, "-") == 0)
		input_read(NULL, KEY_BYTES_MOST, &key);
	else
		buf_append_text(&key, word);
	if (key.size == 0 && !option_given(OPT_PREFIX))
		quit(EXIT_USAGE, "a key must not be empty");
	return key;
}
