#include "ctl/target/spans.h"

#include <stdlib.h>

#include "ctl/cli/options.h"
#include "ctl/client/doc.h"
#include "ctl/io/grid.h"
#include "ctl/target/reading.h"

#define BASE_LEAD_MS 120000 /* twice the longest interval */

struct span_report {
	struct target_reading reading;
	bool verifies, was_denied;
	json_t *spans;
	json_t *problems; /* their texts are the names, so that each stands once */
	/* Of one history: */
	struct chain_files bases;
	struct chain chain;
};

/* The name of a file need not be UTF-8. */
static void note_span_problem(struct span_report *r, const char *text)
{
	char *ascii = xstrdup(text);

	for (char *c = ascii; *c != '\0'; c++)
		if (*c < ' ' || *c > '~')
			*c = '?';
	if (json_object_get(r->problems, ascii) == NULL)
		remark("%s", ascii);
	json_object_set(r->problems, ascii, json_true());
	free(ascii);
}

static void note_foreign_target_file(void *arg, const char *name)
{
	char *text = xasprintf("%s: it is foreign, and is ignored", name);

	note_span_problem(arg, text);
	free(text);
}

/* After a change of recipients, an identity may fit only some of the files. */
static bool passes_verification(struct span_report *r, enum err e)
{
	r->was_denied |= e == ERR_PERMISSION;
	if (e == ERR_DAMAGED || e == ERR_NOT_FOUND || (e == ERR_PERMISSION && option_given(OPT_IDENTITY)))
		note_span_problem(r, reading_why(&r->reading));
	else
		reading_require(&r->reading, e);
	return e == ERR_OK;
}

/* Returns the last good point; zeros if the base is bad. */
static struct backup_point verify_span(struct span_report *r, const struct chain_file *base)
{
	struct playback *p = &r->reading.playback;
	struct kv *kv;

	reading_begin_state(&r->reading, base->end.index, r->chain.end.index);
	if (!passes_verification(r, playback_base(p, base, r->reading.table)) ||
	    !passes_verification(r, playback_open_state(p, r->reading.table, &kv)))
		return (struct backup_point){ 0 };
	passes_verification(r, playback_deltas(p, &r->chain.deltas, kv));
	kv_close(kv);
	return p->reached;
}

static json_t *json_of_point(struct backup_point p)
{
	const struct chain_text time = chain_describe_time(p.time_ms);

	return json_pack("{sIss}", "revision", (json_int_t)p.revision, "time", time.text);
}

/* For a base that no chain reaches. The deltas may still catch up with a new one. */
static bool lies_behind_gap(const struct chain_files *bases, size_t i)
{
	return i + 1 < bases->count ||
	       (i < bases->count && bases->list[i].end.time_ms + BASE_LEAD_MS < clock_wall_ms());
}

/* Takes the span of this base, and returns the first base behind it. */
static size_t report_span(struct span_report *r, size_t first)
{
	struct playback *p = &r->reading.playback;
	const struct chain_text history = chain_history_name(p->inventory.history);
	const struct chain_file *base = &r->bases.list[first];
	uint64_t files = 1, bytes = base->size;
	struct backup_point end;
	size_t next = first + 1;

	reading_require(&r->reading, inventory_chain(&p->inventory, base->end, p->goal, &r->chain));
	end = r->verifies ? verify_span(r, base) : r->chain.end;
	if (end.index == 0)
		return next;
	for (size_t i = 0; i < r->chain.deltas.count && r->chain.deltas.list[i].end.index <= end.index;
	     i++, files++)
		bytes += r->chain.deltas.list[i].size;
	for (; next < r->bases.count && r->bases.list[next].end.index <= end.index; next++, files++) {
		bytes += r->bases.list[next].size;
		if (r->verifies)
			passes_verification(r, playback_base(p, &r->bases.list[next], NULL));
	}
	json_array_append_new(
	    r->spans, json_pack("{sssososIsI}", "history", history.text, "from", json_of_point(base->end),
			  "to", json_of_point(end), "files", (json_int_t)files, "bytes", (json_int_t)bytes));
	if (end.index == r->chain.end.index &&
	    (r->chain.stray.entries != 0 || lies_behind_gap(&r->bases, next)))
		passes_verification(r,
		    restore_explain_gap(&p->inventory, &r->chain, restore_next_base(&r->bases, end.index)));
	return next;
}

static void report_history(struct span_report *r, struct backup_history h)
{
	struct inventory *v = &r->reading.playback.inventory;

	v->history = h;
	reading_require(&r->reading, inventory_bases(v, &r->bases));
	if (r->bases.count == 0)
		passes_verification(r, target_fail(v->target, ERR_NOT_FOUND, "there is no base in %s",
					   chain_folder(h, true).text));
	for (size_t i = 0; i < r->bases.count;)
		i = report_span(r, i);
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
		puts("all files are whole, and lead to the state hashes that the cluster had");
}

static void print_spans_as_json(const struct span_report *r)
{
	json_t *problems = json_array(),
	       *all = json_pack("{sOsosb}", "spans", r->spans, "problems", problems, "verified", r->verifies);

	for (void *at = json_object_iter(r->problems); at != NULL;
	     at = json_object_iter_next(r->problems, at))
		json_array_append_new(problems, json_string(json_object_iter_key(at)));
	doc_print(stdout, all);
	json_decref(all);
}

int spans_report(const char *url, bool verifies)
{
	struct span_report r = { .verifies = verifies, .spans = json_array(), .problems = json_object() };
	struct inventory *v = &r.reading.playback.inventory;
	struct backup_history *histories = NULL;
	size_t count = 0;
	int status = EXIT_OK;

	reading_open(&r.reading, url);
	v->on_foreign = note_foreign_target_file;
	v->arg = &r;
	if (v->history.timeline != 0)
		report_history(&r, v->history);
	else
		reading_require(&r.reading, inventory_histories(v->target, &histories, &count));
	for (size_t i = 0; i < count; i++)
		report_history(&r, histories[i]);
	if (v->history.timeline == 0)
		note_span_problem(&r, "no cluster has shipped a backup to this target; check its whole path");
	output_live("");
	(option_wants_json() ? print_spans_as_json : print_spans)(&r);
	if (json_array_size(r.spans) == 0)
		status = r.was_denied ? EXIT_DENIED : EXIT_DAMAGED;
	else if (verifies && json_object_size(r.problems) > 0)
		status = EXIT_DAMAGED;
	reading_close(&r.reading);
	json_decref(r.spans);
	json_decref(r.problems);
	free(r.bases.list);
	free(r.chain.deltas.list);
	free(histories);
	return status;
}
