#include "common/net/pem.h"

#include <limits.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include "common/text/encoding.h"
#include "common/text/unicode.h"

struct pem_boundaries {
	unsigned count, first_line;
};

static bool looks_like_pem_boundary(struct bytes line)
{
	line = unicode_trim(line);
	if (line.size == 0 || line.data[0] == '#' || line.data[0] == ';' ||
	    bytes_begins(line, bytes_text("//")))
		return false;
	return bytes_contain(line, bytes_text("--BEGIN")) || bytes_contain(line, bytes_text("--END")) ||
	       bytes_contain(line, bytes_text("BEGIN CERTIFICATE"));
}

/* *line is the number of the last line before the text, and moves on. */
static struct pem_boundaries count_pem_boundaries(struct bytes text, unsigned *line)
{
	struct pem_boundaries found = { 0 };

	while (bytes_has(text, '\n')) {
		++*line;
		if (looks_like_pem_boundary(bytes_cut(&text, '\n')) && found.count++ == 0)
			found.first_line = *line;
	}
	return found;
}

/* Copies the next block. False if there is none, or one that is damaged or has a header. */
static bool copy_pem_block(BIO *in, BIO *out)
{
	char *name = NULL, *header = NULL;
	unsigned char *data = NULL;
	long size = 0;
	const bool copied = PEM_read_bio_ex(in, &name, &header, &data, &size,
				PEM_FLAG_SECURE | PEM_FLAG_EAY_COMPATIBLE) == 1 &&
			    header[0] == '\0' && PEM_write_bio(out, name, "", data, size) > 0;

	OPENSSL_secure_free(name);
	OPENSSL_secure_free(header);
	OPENSSL_secure_clear_free(data, (size_t)size);
	return copied;
}

/* Each block that OpenSSL reads must account for all boundaries that it has passed, and none may be left at the end. */
static bool copy_pem_blocks(struct bytes text, BIO *in, BIO *out, struct buf *why)
{
	unsigned line = 0;

	for (bool copied = true; copied;) {
		struct pem_boundaries found;
		struct bytes passed = text;

		if ((copied = copy_pem_block(in, out)))
			passed.size -= BIO_ctrl_pending(in);
		text = bytes_from(text, passed.size);
		found = count_pem_boundaries(passed, &line);
		if (found.count == (copied ? 2 : 0))
			continue;
		buf_printf(why,
		    bytes_contain(passed, bytes_text("Proc-Type:"))
			? "line %u " PEM_NEEDS_PASSPHRASE
			: "line %u belongs to a damaged block; -----BEGIN and -----END need lines of their "
			  "own, "
			  "without indentation or quotation marks, and only base64 between them",
		    found.first_line);
		return false;
	}
	return true;
}

bool pem_read(struct bytes raw, struct buf *to, struct buf *why)
{
	struct buf text = { 0 };
	BIO *in, *out = BIO_new(BIO_s_secmem());
	char *blocks;
	long size;
	bool good;

	/* Growing would leave copies of a key in freed memory. */
	buf_reserve(&text, raw.size + 2);
	good = encoding_read_lines(raw, &text, why);
	if (out == NULL || text.size > INT_MAX || (in = BIO_new_mem_buf(text.data, (int)text.size)) == NULL)
		abort();
	ERR_set_mark();
	good = good && copy_pem_blocks(buf_bytes(&text), in, out, why);
	ERR_pop_to_mark();
	if (good && (size = BIO_get_mem_data(out, &blocks)) > 0)
		buf_append(to, bytes_of(blocks, (size_t)size));
	BIO_free(in);
	BIO_free(out);
	buf_wipe(&text);
	buf_free(&text);
	return good;
}

/* Wide encodings have NULs between the letters. */
bool pem_is_meant(struct bytes raw)
{
	static const char start[] = "-BEGIN ";
	size_t matched = 0;

	for (size_t at = 0; at < raw.size && start[matched] != '\0'; at++)
		if (raw.data[at] != '\0')
			matched = raw.data[at] == (uint8_t)start[matched] ? matched + 1 : raw.data[at] == '-';
	return start[matched] == '\0';
}
