#define _GNU_SOURCE /* fopencookie */
#include "worker/backup/chain/age_input.h"

#include <assert.h>
#include <errno.h>
#include <sys/param.h>

#define READ_BYTES ((size_t)64 * 1024)

static void fail_age_input(struct age_input *in, enum err e, const char *why)
{
	in->error = e;
	in->on_failure(in, e, why);
}

/* The end of the file is a call of its own. So a failure there lies in the last chunk, or in a header that has no end. */
static void decrypt_age_input(struct age_input *in)
{
	enum err e = ERR_OK;

	if (in->sealed.size == 0)
		in->sealed.size = fread(buf_reserve(&in->sealed, READ_BYTES), 1, READ_BYTES, in->raw);
	if (ferror(in->raw)) {
		fail_age_input(in, ERR_IO, strerror(errno));
		return;
	}
	in->has_ended = in->sealed.size == 0;
	buf_clear(&in->plain);
	in->taken = 0;
	if (in->is_encrypted)
		e = age_decrypt(&in->age, &in->identities, buf_bytes(&in->sealed), in->has_ended, &in->plain);
	else
		buf_append(&in->plain, buf_bytes(&in->sealed));
	buf_clear(&in->sealed);
	if (e == ERR_DAMAGED && in->has_ended)
		fail_age_input(in, e, "it was truncated, or its end was modified");
	else if (e != ERR_OK)
		fail_age_input(in, e, in->age.has_key ? "it was modified" : in->age.problem);
}

static ssize_t read_age_input(void *arg, char *to, size_t size)
{
	struct age_input *in = arg;

	while (in->error == ERR_OK && in->taken == in->plain.size && !in->has_ended)
		decrypt_age_input(in);
	if (in->error != ERR_OK) {
		errno = EBADMSG;
		return -1;
	}
	size = MIN(size, in->plain.size - in->taken);
	if (size > 0)
		memcpy(to, in->plain.data + in->taken, size);
	in->taken += size;
	return (ssize_t)size;
}

static int close_age_input(void *arg)
{
	struct age_input *in = arg;

	explicit_bzero(&in->identities, sizeof(in->identities));
	age_stream_fini(&in->age);
	buf_free(&in->sealed);
	buf_free(&in->plain);
	return 0;
}

FILE *age_input_open(struct age_input *in, struct bytes head)
{
	FILE *f =
	    fopencookie(in, "r", (cookie_io_functions_t){ .read = read_age_input, .close = close_age_input });

	assert(f != NULL);
	in->is_encrypted = age_is_head(head);
	buf_append(&in->sealed, head);
	return f;
}
