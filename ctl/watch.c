/* The command watch. */
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "ctl/command.h"
#include "ctl/failover.h"
#include "ctl/input.h"
#include "ctl/program.h"
#include "ctl/settings.h"
#include "ctl/signals.h"
#include "worker/http/text.h"

#define VARIABLE_BYTES_MOST 65536
#define PROGRESS "2s"
#define SILENCE_MS 3000
#define PAUSE_US 100000

struct following {
	const struct call *call;
	struct buf since; /* the id of the last event that was dealt with */
	struct buf line; /* the beginning of the next one */
	uint64_t left; /* changes until --limit */
	int status;
};

static void export_bytes(const char *name, const char *name64, struct buf *b)
{
	struct buf encoded = { 0 };

	unsetenv(name);
	unsetenv(name64);
	if (b->size > VARIABLE_BYTES_MOST)
		return;
	if (strlen(buf_text(b)) == b->size) {
		setenv(name, buf_text(b), 1);
		return;
	}
	text_put_base64(&encoded, buf_bytes(b));
	setenv(name64, buf_text(&encoded), 1);
	buf_free(&encoded);
}

static int run_for_change(char **program, const json_t *event)
{
	/* Unlike a pipe, a file does not care whether the program reads it. */
	int fd = memfd_create("value", MFD_CLOEXEC), status;
	struct buf b = { 0 };

	buf_printf(&b, "%lld", doc_number(event, "revision"));
	setenv("HOLDFAST_REVISION", buf_text(&b), 1);
	setenv("HOLDFAST_EVENT", doc_text(event, "type"), 1);
	setenv("HOLDFAST_EVENT_ID", doc_text(event, "id"), 1);
	doc_bytes(event, "key", &b);
	export_bytes("HOLDFAST_KEY", "HOLDFAST_KEY64", &b);
	doc_bytes(event, "value", &b);
	export_bytes("HOLDFAST_VALUE", "HOLDFAST_VALUE64", &b);
	if (fd == -1 || pwrite(fd, b.data, b.size, 0) != (ssize_t)b.size)
		quit(EXIT_FAILED, "cannot pass the value to %s: %s", program[0], strerror(errno));
	buf_free(&b);
	settings_export();
	status = program_run(program, fd);
	close(fd);
	return status;
}

static int print_change(const json_t *event)
{
	bool put = strcmp(doc_text(event, "type"), "put") == 0;

	if (option_wants_json()) {
		doc_print(stdout, event);
	} else {
		doc_show_bytes(event, "id", '\t');
		doc_show_bytes(event, "type", '\t');
		doc_show_bytes(event, "key", put ? '\t' : '\n');
		if (put)
			doc_show_bytes(event, "value", '\n');
	}
	output_flush(stdout);
	return EXIT_OK;
}

/* An event that ends the stream needs nothing here: the next request fails with the reason, unless another node can go on. */
static void take_watch_line(struct following *f)
{
	json_t *event = doc_parse(buf_bytes(&f->line));
	const char *type = doc_text(event, "type");
	bool change = strcmp(type, "put") == 0 || strcmp(type, "delete") == 0;

	if (event == NULL)
		quit(EXIT_FAILED, "an event is not JSON");
	if (doc_has(event, "present") && doc_number(event, "revision") > doc_number(event, "present"))
		remark("the node is only at revision %lld; waiting", doc_number(event, "present"));
	if (change) {
		f->status =
		    f->call->program != NULL ? run_for_change(f->call->program, event) : print_change(event);
		f->left--;
	}
	if (f->status == EXIT_OK && doc_has(event, "id"))
		doc_bytes(event, "id", &f->since);
	json_decref(event);
	buf_clear(&f->line);
}

static bool keeps_following(void *arg)
{
	const struct following *f = arg;

	return f->status == EXIT_OK && f->left > 0 && signals_status() == 0;
}

static bool on_watch_piece(void *arg, struct bytes piece)
{
	struct following *f = arg;

	while (piece.size > 0 && keeps_following(f)) {
		const uint8_t *end = memchr(piece.data, '\n', piece.size);
		size_t size = end != NULL ? (size_t)(end + 1 - piece.data) : piece.size;

		buf_append(&f->line, bytes_of(piece.data, size));
		if (f->line.size > 2 * INPUT_BYTES_MOST)
			quit(EXIT_FAILED, "an event is too long");
		piece = bytes_of(piece.data + size, piece.size - size);
		if (end != NULL)
			take_watch_line(f);
	}
	return keeps_following(f);
}

static void follow_one_node(struct following *f, bool resumed)
{
	struct query q = query_new("GET", "/v1/watch?progress=" PROGRESS);
	struct verdict v;

	if (f->call->words[0] != NULL)
		query_parameter(
		    &q, option_given(OPT_PREFIX) ? "prefix" : "key", bytes_text(f->call->words[0]));
	if (f->since.size > 0 || option_given(OPT_SINCE))
		query_parameter(&q, "since", buf_bytes(&f->since));
	query_option(&q, OPT_ONLY);
	query_option(&q, OPT_PREVIOUS);
	query_option(&q, OPT_LEVEL);
	query_header(&q, "Accept", "application/x-ndjson");
	q.wait = span_ms(SILENCE_MS);
	q.persistent = resumed;
	q.sink = on_watch_piece;
	q.tick = keeps_following;
	q.arg = f;
	buf_clear(&f->line);
	v = failover_try(&q);
	if (v.status == EXIT_OK) {
		failover_move_on();
	} else if (!v.trip->streamed && keeps_following(f)) {
		verdict_explain(&v);
		f->status = (int)v.status;
	}
	verdict_free(&v);
}

int command_watch(const struct call *call)
{
	struct following f = { .call = call,
		.left = option_given(OPT_LIMIT) ? option_number(OPT_LIMIT) : UINT64_MAX };
	const char *slash = call->words[0] != NULL ? strrchr(call->words[0], '/') : NULL;

	if (slash != NULL && slash[1] == '\0' && !option_given(OPT_PREFIX))
		remark("this follows one key; for all keys that begin with it, add --prefix");
	if (option_given(OPT_SINCE))
		buf_append_text(&f.since, option_text(OPT_SINCE));
	if (call->program != NULL)
		signals_catch();
	for (follow_one_node(&f, false); keeps_following(&f); follow_one_node(&f, true))
		usleep(PAUSE_US);
	if (f.status != EXIT_OK && f.status != EXIT_COMPACTED && f.since.size > 0)
		remark("the watch has ended; continue it with --since %s", buf_text(&f.since));
	buf_free(&f.since);
	buf_free(&f.line);
	return f.status != EXIT_OK ? f.status : signals_status();
}
