#include "ctl/client/credentials.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/os/file.h"
#include "common/text/encoding.h"
#include "common/net/pem.h"
#include "ctl/io/input.h"
#include "ctl/io/output.h"
#include "ctl/cli/settings.h"

/* A file of the longest token in another encoding is still read, so that its refusal names the cause. */
#define TOKEN_FILE_BYTES_MOST (4 * TOKEN_BYTES_MOST + 4096)
#define FRESH_MS 100

struct credential {
	struct buf content;
	unsigned edition; /* 0: it has no content yet */
	bool tried, rotates;
	struct instant read_at;
};

static struct credential credentials[OPTIONS];

/* Only the first reading may wait for the writer of a pipe. */
static bool read_credential_file(
    struct credential *c, const char *path, size_t most, struct buf *raw, struct buf *why)
{
	const bool standard = path_is_standard(path);
	struct stat s = { 0 };
	const enum file_result result = standard
					    ? file_read_open(STDIN_FILENO, most, 0, raw, NULL)
					    : file_read(path, most, c->tried ? FILE_NO_WAIT : 0, raw, &s);

	if (!c->tried)
		c->rotates = S_ISREG(s.st_mode);
	if (result == FILE_TOO_LARGE)
		buf_printf(why, "it has more than %zu bytes", most);
	else if (result != FILE_OK)
		buf_append_text(why, strerror(errno));
	return result == FILE_OK;
}

static void renew_content(struct credential *c, const struct buf *content)
{
	if (bytes_equal(buf_bytes(content), buf_bytes(&c->content)))
		return;
	buf_clear(&c->content);
	buf_append(&c->content, buf_bytes(content));
	c->edition++;
}

static bool read_token_word(struct bytes raw, struct buf *to, struct buf *why)
{
	if (encoding_read_word(raw, to, why) && to->size > TOKEN_BYTES_MOST)
		buf_printf(why, "it has more than %d bytes", TOKEN_BYTES_MOST);
	return why->size == 0;
}

static void refresh_credential(enum option_id id)
{
	struct credential *c = &credentials[id];
	SCOPED_BUF raw = { 0 }, clean = { 0 }, why = { 0 };
	bool token = id == OPT_TOKEN_FILE, read;
	const char *path = option_text(id);

	if (path == NULL ||
	    (c->tried &&
		(!c->rotates || !instant_passed(instant_add(c->read_at, span_ms(FRESH_MS)), clock_now()))))
		return;
	read = read_credential_file(c, path, token ? TOKEN_FILE_BYTES_MOST : INPUT_BYTES_MOST, &raw, &why);
	if (read && (token ? read_token_word : pem_read)(buf_bytes(&raw), &clean, &why))
		renew_content(c, &clean);
	else if (!c->tried && token && read)
		quit(EXIT_USAGE, "%s must hold the token as one word: %s", path, buf_text(&why));
	else if (!c->tried && token)
		quit(EXIT_FAILED, "cannot read %s: %s", path, buf_text(&why));
	/* libcurl gets the file then, and could ask for a passphrase. But it would skip a mangled block. */
	else if (!c->tried && pem_is_meant(buf_bytes(&raw)) &&
		 strstr(buf_text(&why), PEM_NEEDS_PASSPHRASE) == NULL)
		quit(EXIT_USAGE, "--%s: %s: %s", option_rows[id].name, path, buf_text(&why));
	else if (!c->tried)
		remark("--%s: %s: %s", option_rows[id].name, path, buf_text(&why));
	c->tried = true;
	c->read_at = clock_now();
}

const char *credentials_token(void)
{
	struct credential *c = &credentials[OPT_TOKEN_FILE];
	const char *variable = settings_token_variable();
	struct buf why = { 0 };

	if (variable == NULL)
		refresh_credential(OPT_TOKEN_FILE);
	else if (c->content.size == 0 && !encoding_read_word(bytes_text(variable), &c->content, &why))
		quit(EXIT_USAGE, "HOLDFAST_TOKEN must hold the token as one word: %s", buf_text(&why));
	return c->content.size > 0 ? buf_text(&c->content) : NULL;
}

unsigned credentials_token_edition(void)
{
	credentials_token();
	return credentials[OPT_TOKEN_FILE].edition;
}

bool credentials_token_rotates(void)
{
	return credentials[OPT_TOKEN_FILE].rotates;
}

struct bytes credentials_pem(enum option_id id)
{
	refresh_credential(id);
	return buf_bytes(&credentials[id].content);
}
