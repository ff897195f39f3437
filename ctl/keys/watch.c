/* The command watch. */
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/text/base64.h"
#include "ctl/io/byline.h"
#include "ctl/io/bookmark.h"
#include "ctl/client/cluster.h"
#include "ctl/command.h"
#include "ctl/client/endpoints.h"
#include "ctl/client/failover.h"
#include "ctl/io/input.h"
#include "ctl/job/program.h"
#include "ctl/cli/settings.h"
#include "ctl/job/signals.h"

#define VARIABLE_BYTES_MOST 65536
#define UNREAD_BYTES_MOST (2 * INPUT_BYTES_MOST)
#define STATUS_TRIES_MOST 3
#define PROGRESS "2s"
#define SILENCE_MS 3000
#define PAUSE_US 100000

struct following {
	const struct call *call;
	struct buf since; /* the id of the last event that was dealt with */
	struct buf saved; /* `since` as the bookmark has it */
	struct buf unread; /* events that have come and were not dealt with yet */
	const char *node; /* the endpoint that sends them */
	bool vouched; /* that node is known to belong to our cluster, or cannot be asked */
	bool rejected; /* it is not, so its events are dropped */
	size_t foreign_nodes, mute_nodes; /* in a row: of another cluster, and that have not said of which */
	uint64_t left; /* changes until --limit */
	int status;
};

static void export_bytes(const char *name, const char *name64, struct buf *b)
{
	SCOPED_BUF encoded = { 0 };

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
	setenv("HOLDFAST_TIME", doc_text(event, "time"), 1);
	setenv("HOLDFAST_BY", doc_text(event, "by"), 1);
	setenv("HOLDFAST_BY_ISSUER", doc_text(event, "by_issuer"), 1);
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
		if (byline_is_wanted())
			byline_print(event);
		doc_show_bytes(event, "key", put ? '\t' : '\n');
		if (put)
			doc_show_bytes(event, "value", '\n');
	}
	output_flush(stdout);
	return EXIT_OK;
}

static json_t *describe_watch(const struct following *f)
{
	json_t *what = json_object();

	if (f->call->words[0] != NULL)
		doc_set_bytes(
		    what, option_given(OPT_PREFIX) ? "prefix" : "key", bytes_text(f->call->words[0]));
	return what;
}

static void resume_watch(struct following *f)
{
	json_t *mark = bookmark_load("watch"), *what = describe_watch(f);

	if (mark != NULL && !json_equal(json_object_get(mark, "watch"), what))
		quit(EXIT_USAGE, "%s belongs to a watch of other keys", option_text(OPT_RESUME));
	if (!doc_bytes(mark, "since", &f->since) && option_given(OPT_SINCE))
		buf_append_text(&f->since, option_text(OPT_SINCE));
	json_decref(what);
	json_decref(mark);
}

static void mark_watch(struct following *f)
{
	if (!option_given(OPT_RESUME) || bytes_equal(buf_bytes(&f->since), buf_bytes(&f->saved)))
		return;
	bookmark_save(json_pack("{soss}", "watch", describe_watch(f), "since", buf_text(&f->since)));
	buf_clear(&f->saved);
	buf_append(&f->saved, buf_bytes(&f->since));
}

/* For a node whose answer has named no cluster, because it had none when the watch began. */
static void ask_for_cluster(struct following *f)
{
	struct query q = query_new("GET", "/v1/status");
	struct trip *t = trip_start(f->node, &q, (struct span){ q.timeout.ns / STATUS_TRIES_MOST });
	bool known = *cluster_id() != '\0';
	const char *theirs;

	trip_finish(t);
	theirs = doc_text(trip_json(t), "cluster");
	cluster_adopt(theirs);
	if (t->fault != FAULT_NONE || t->status >= 500) {
		f->rejected = known;
		f->mute_nodes++;
	} else if (t->status == 200 && known && (*theirs == '\0' || cluster_is_other(theirs))) {
		f->rejected = true;
		f->foreign_nodes++;
	} else {
		f->vouched = t->status != 200 || *theirs != '\0';
	}
	trip_free(t);
	query_free(&q);
}

/* An event that ends the stream needs nothing here: the next request fails with the reason, unless another node can go on. */
static void take_event(struct following *f, const json_t *event)
{
	const char *type = doc_text(event, "type");
	bool change = strcmp(type, "put") == 0 || strcmp(type, "delete") == 0;

	if (!f->vouched && (change || doc_has(event, "present") || doc_number(event, "revision") > 1))
		ask_for_cluster(f);
	if (f->rejected)
		return;
	f->foreign_nodes = f->mute_nodes = 0;
	if (doc_has(event, "present") && doc_number(event, "revision") > doc_number(event, "present"))
		remark("the node is only at revision %lld; waiting", doc_number(event, "present"));
	if (change) {
		f->status =
		    f->call->program != NULL ? run_for_change(f->call->program, event) : print_change(event);
		f->left--;
	}
	if (f->status == EXIT_OK && doc_has(event, "id"))
		doc_bytes(event, "id", &f->since);
	if (f->call->program != NULL)
		mark_watch(f);
}

static bool keeps_following(const struct following *f)
{
	return f->status == EXIT_OK && f->left > 0 && signals_status() == 0;
}

/* Events are dealt with here and not in the sink, where no other request can be made. Such a request lets `unread` grow. */
static bool take_events(void *arg)
{
	struct following *f = arg;
	size_t done = 0;

	if (f->call->program == NULL && keeps_following(f))
		output_require_reader(stdout);
	while (done < f->unread.size && keeps_following(f) && !f->rejected) {
		const uint8_t *line = f->unread.data + done, *end = memchr(line, '\n', f->unread.size - done);
		json_t *event;

		if (end == NULL)
			break;
		if ((event = doc_parse(bytes_of(line, (size_t)(end - line)))) == NULL)
			quit(EXIT_FAILED, "an event is not JSON");
		done += (size_t)(end - line) + 1;
		take_event(f, event);
		json_decref(event);
	}
	if (done > 0) {
		buf_consume(&f->unread, done);
		mark_watch(f);
	} else if (f->unread.size > UNREAD_BYTES_MOST) {
		quit(EXIT_FAILED, "an event is too long");
	}
	return keeps_following(f) && !f->rejected;
}

static const char *on_watch_head(void *arg, struct trip *t)
{
	struct following *f = arg;

	f->node = t->url;
	f->vouched = *trip_header(t, CLUSTER_HEADER) != '\0';
	return NULL;
}

/* If too much has piled up, the watch connects again once that is dealt with. */
static bool on_watch_piece(void *arg, struct bytes piece)
{
	struct following *f = arg;

	buf_append(&f->unread, piece);
	return f->unread.size <= 2 * UNREAD_BYTES_MOST;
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
	q.heartbeats = true;
	q.screen = on_watch_head;
	q.sink = on_watch_piece;
	q.tick = take_events;
	q.arg = f;
	buf_clear(&f->unread);
	f->rejected = false;
	v = failover_try(&q);
	take_events(f);
	if (f->foreign_nodes >= endpoints_count()) {
		remark("%s: the node belongs to another cluster than this watch began in (%s)", f->node,
		    cluster_id());
		f->status = EXIT_COMPACTED;
	} else if (f->mute_nodes >= STATUS_TRIES_MOST * endpoints_count()) {
		remark("%s: the node does not say which cluster it belongs to", f->node);
		f->status = EXIT_UNAVAILABLE;
	} else if (v.status == EXIT_OK || f->rejected) {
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
	if (option_given(OPT_CLUSTER_ID) && !cluster_id_is_valid(option_text(OPT_CLUSTER_ID)))
		quit(EXIT_USAGE, "--cluster-id: \"%s\" is not 16 hexadecimal digits",
		    option_text(OPT_CLUSTER_ID));
	if (option_given(OPT_CLUSTER_ID))
		cluster_adopt(option_text(OPT_CLUSTER_ID));
	resume_watch(&f);
	if (call->program == NULL)
		output_require();
	if (call->program != NULL)
		signals_catch();
	for (follow_one_node(&f, false); keeps_following(&f); follow_one_node(&f, true))
		usleep(PAUSE_US);
	if (f.status != EXIT_OK && f.status != EXIT_COMPACTED && f.since.size > 0)
		remark("the watch has ended; continue it with %s%s%s--since %s",
		    *cluster_id() != '\0' ? "--cluster-id " : "", cluster_id(),
		    *cluster_id() != '\0' ? " " : "", buf_text(&f.since));
	buf_free(&f.since);
	buf_free(&f.saved);
	buf_free(&f.unread);
	return f.status != EXIT_OK ? f.status : signals_status();
}
