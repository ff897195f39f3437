#include "ctl/target/spans.h"

#include <stdlib.h>

#include "ctl/cli/options.h"
#include "ctl/client/doc.h"
#include "ctl/io/grid.h"
#include "ctl/target/reading.h"
#include "worker/backup/chain/verification.h"

struct span_report {
	struct target_reading reading; /* comes first, because it is the `arg` of its playback */
	bool verifies, is_limited;
	json_t *spans, *heartbeats;
	json_t *problems; /* their texts are the names, so that each stands once */
};

/* The name of a file need not be UTF-8. */
static void note_span_problem(struct span_report *r, const char *text)
{
	SCOPED_TEXT ascii = xstrdup(text);

	for (char *c = ascii; *c != '\0'; c++)
		if (*c < ' ' || *c > '~')
			*c = '?';
	if (json_object_get(r->problems, ascii) == NULL)
		remark("%s", ascii);
	json_object_set(r->problems, ascii, json_true());
}

static void note_foreign_target_file(void *arg, const char *name)
{
	SCOPED_TEXT text = xasprintf("%s: ignored, because it does not belong to this backup", name);

	note_span_problem(arg, text);
}

static void on_span_remark(struct playback *p, const char *text)
{
	note_span_problem(p->arg, text);
}

static void on_span_note(void *arg, const char *text)
{
	(void)arg;
	remark("%s", text);
}

static struct table *begin_span_state(void *arg, uint64_t first_index, uint64_t last_index)
{
	struct span_report *r = arg;

	reading_begin_state(&r->reading, first_index, last_index);
	return r->reading.table;
}

static void note_span(void *arg, const struct chain_span *s)
{
	const struct chain_text history = chain_history_name(s->history);
	struct span_report *r = arg;

	json_array_append_new(r->spans,
	    json_pack("{sssososIsI}", "history", history.text, "from", reading_json_of_point(s->from), "to",
		reading_json_of_point(s->to), "files", (json_int_t)s->files, "bytes", (json_int_t)s->bytes));
}

static void note_span_heartbeat(void *arg, struct backup_history h, struct backup_point last)
{
	const struct chain_text history = chain_history_name(h);
	struct span_report *r = arg;
	json_t *beat = reading_json_of_point(last);

	remark("the last heartbeat of %s was at %s", history.text, doc_text(beat, "time"));
	json_object_set_new(beat, "history", json_string(history.text));
	json_array_append_new(r->heartbeats, beat);
}

static void print_spans(const struct span_report *r)
{
	struct grid g = grid_new("HISTORY FROM TO REVISIONS FILES SIZE");

	for (size_t i = 0; i < json_array_size(r->spans); i++) {
		const json_t *span = json_array_get(r->spans, i), *from = json_object_get(span, "from"),
			     *to = json_object_get(span, "to");

		grid_add_text(&g, doc_text(span, "history"));
		grid_add_text(&g, doc_text(from, "time"));
		grid_add_text(&g, doc_text(to, "time"));
		grid_add(
		    &g, COLOUR_NONE, "%lld-%lld", doc_number(from, "revision"), doc_number(to, "revision"));
		grid_add(&g, COLOUR_NONE, "%lld", doc_number(span, "files"));
		grid_add_text(&g, quantity_bytes((double)doc_number(span, "bytes")).text);
	}
	grid_finish(&g);
	if (r->verifies && json_object_size(r->problems) == 0)
		printf("all files%s are whole, and lead to the state hashes that the cluster had\n",
		    r->is_limited ? " of these spans" : "");
}

static void print_spans_as_json(const struct span_report *r)
{
	json_t *problems = json_array(), *all = json_pack("{sOsosbsO}", "spans", r->spans, "problems",
					     problems, "verified", r->verifies, "heartbeats", r->heartbeats);

	for (void *at = json_object_iter(r->problems); at != NULL;
	    at = json_object_iter_next(r->problems, at))
		json_array_append_new(problems, json_string(json_object_iter_key(at)));
	doc_print(stdout, all);
	json_decref(all);
}

static void limit_verification(struct span_report *r, struct verification *v)
{
	if (option_given(OPT_SINCE))
		v->since = reading_goal(&r->reading, "--since", option_text(OPT_SINCE));
	if (option_given(OPT_UNTIL))
		v->until = reading_goal(&r->reading, "--until", option_text(OPT_UNTIL));
	r->is_limited = option_given(OPT_SINCE) || option_given(OPT_UNTIL);
	if ((v->until.revision != 0 && v->since.revision > v->until.revision) ||
	    (v->until.time_ms != 0 && v->since.time_ms > v->until.time_ms))
		quit(EXIT_USAGE, "--since is later than --until");
}

int spans_report(const char *url, bool verifies)
{
	struct span_report r = { .verifies = verifies,
		.spans = json_array(),
		.heartbeats = json_array(),
		.problems = json_object() };
	struct playback *p = &r.reading.playback;
	struct survey survey;
	struct verification v = { p, &survey, .new_table = verifies ? begin_span_state : NULL,
		.on_span = note_span, .on_heartbeat = note_span_heartbeat, .on_note = on_span_note,
		.arg = &r };
	int status = EXIT_OK;
	bool has_bad_files;
	enum err e;

	reading_open(&r.reading, url);
	limit_verification(&r, &v);
	p->on_remark = on_span_remark;
	p->inventory.on_foreign = note_foreign_target_file;
	p->inventory.arg = &r;
	reading_require(&r.reading, survey_take(p->inventory.target, p->inventory.history, &survey));
	e = verification_run(&v);
	output_live("");
	reading_require(&r.reading, e);
	has_bad_files = json_object_size(r.problems) > 0;
	if (playback_caveat(p) != NULL)
		note_span_problem(&r, playback_caveat(p));
	(option_wants_json() ? print_spans_as_json : print_spans)(&r);
	if (json_array_size(r.spans) == 0)
		status = v.lacks_key ? EXIT_DENIED : EXIT_DAMAGED;
	else if (verifies && json_object_size(r.problems) > 0)
		status = !has_bad_files && v.heartbeat_error == ERR_PERMISSION ? EXIT_DENIED : EXIT_DAMAGED;
	free(survey.list);
	reading_close(&r.reading);
	json_decref(r.spans);
	json_decref(r.heartbeats);
	json_decref(r.problems);
	return status;
}
