#define _GNU_SOURCE /* strcasestr */
#include "ctl/target/sealed.h"

#include <unistd.h>

#include "ctl/cli/options.h"
#include "ctl/io/input.h"
#include "ctl/io/output.h"
#include "worker/backup/chain/age_input.h"

#define KEY_FILE_BYTES_MOST ((size_t)1 << 20)
#define HEAD_BYTES 64

static struct age_keys recipients;

/* --- reading --- */

void sealed_read_identities(struct age_keys *out)
{
	SCOPED_BUF file = { 0 };
	struct buf why = { 0 };

	out->count = 0;
	if (!option_given(OPT_IDENTITY))
		return;
	input_read(option_text(OPT_IDENTITY), KEY_FILE_BYTES_MOST, &file);
	if (!age_parse_identities(buf_bytes(&file), out, &why))
		quit(EXIT_USAGE, "--identity: %s", buf_text(&why));
}

static void on_sealed_failure(struct age_input *in, enum err e, const char *why)
{
	(void)in;
	output_live("");
	if (e == ERR_PERMISSION)
		quit(EXIT_DENIED, "--identity cannot decrypt the backup: %s", why);
	if (e == ERR_DAMAGED)
		quit(EXIT_DAMAGED, "the backup is corrupt: %s", why);
	quit(EXIT_FAILED, "cannot read the backup: %s", why);
}

FILE *sealed_open(const char *path)
{
	static struct age_input in;
	uint8_t head[HEAD_BYTES];
	size_t size;

	if (option_given(OPT_IDENTITY) && path_is_standard(path) &&
	    path_is_standard(option_text(OPT_IDENTITY)))
		quit(EXIT_USAGE, "the file and --identity cannot both come from standard input");
	in = (struct age_input){ .raw = input_open(path), .on_failure = on_sealed_failure };
	if (!option_given(OPT_IDENTITY))
		return in.raw;
	sealed_read_identities(&in.identities);
	size = fread(head, 1, sizeof(head), in.raw);
	if (!age_is_head(bytes_of(head, size)))
		remark("warning: a key was given, but the file is not encrypted with age");
	return age_input_open(&in, bytes_of(head, size));
}

/* --- writing --- */

static bool is_list_of_keys(const char *text)
{
	return access(text, F_OK) == -1 &&
	       strncasecmp(text + strspn(text, " \t"), "age1", strlen("age1")) == 0;
}

/* The file of the secret keys will do too, as for age -e -i. */
static bool read_recipients_file(const char *path, struct buf *why)
{
	SCOPED_BUF file = { 0 };
	SCOPED_BUF ignored = { 0 };
	bool is_good;

	input_read(path, KEY_FILE_BYTES_MOST, &file);
	is_good = age_parse_identities(buf_bytes(&file), &recipients, &ignored);
	if (is_good)
		age_recipients_of(&recipients, &recipients);
	else
		is_good = age_parse_recipients_file(buf_bytes(&file), &recipients, why);
	return is_good;
}

void sealed_read_recipients(void)
{
	const char *text = option_given(OPT_RECIPIENTS) ? option_text(OPT_RECIPIENTS) : NULL;
	struct age_stream trial = { 0 };
	SCOPED_BUF header = { 0 };
	struct buf why = { 0 };

	if (text == NULL)
		return;
	/* An empty variable in a script must not give a plain file, and a secret key must not be quoted as a missing file's name. */
	if (text[0] == '\0' || strcasestr(text, "AGE-SECRET-KEY-") != NULL)
		quit(EXIT_USAGE,
		    "--recipients takes public keys, which begin with age1, or the name of a file with keys");
	if (!(is_list_of_keys(text) ? age_parse_recipients(text, &recipients, &why)
				    : read_recipients_file(text, &why)))
		quit(EXIT_USAGE, "--recipients: %s", buf_text(&why));
	if (!age_encrypt_begin(&trial, &recipients, &header))
		quit(
		    EXIT_USAGE, "--recipients: one of the keys is insecure and would not protect the backup");
	age_stream_fini(&trial);
}

static void write_sealed_piece(struct sealed_output *s, struct draft *d, struct bytes piece, bool is_last)
{
	if (recipients.count > 0) {
		buf_clear(&s->out);
		if (!s->age.has_key)
			age_encrypt_begin(&s->age, &recipients, &s->out);
		age_encrypt(&s->age, piece, is_last, &s->out);
		piece = buf_bytes(&s->out);
	}
	output_bytes(d->file, piece);
	draft_flush(d);
}

void sealed_write(struct sealed_output *s, struct draft *d, struct bytes piece)
{
	write_sealed_piece(s, d, piece, false);
}

void sealed_end(struct sealed_output *s, struct draft *d, bool is_whole)
{
	if (is_whole)
		write_sealed_piece(s, d, bytes_text(""), true);
	(is_whole ? draft_publish : draft_discard)(d);
	age_stream_fini(&s->age);
	buf_free(&s->out);
}
