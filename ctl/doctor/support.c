/* The command support. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "config.h"
#include "ctl/command.h"
#include "ctl/doctor/doctor.h"
#include "ctl/io/draft.h"
#include "ctl/io/tarball.h"

static const struct {
	const char *path, *file;
} exhibits[] = {
	{ "/v1/status", "status.json" },
	{ "/readyz?verbose", "health.txt" },
	{ "/metrics", "metrics.txt" },
	{ "/v1/config", "config.json" },
	{ "/v1/log", "log.txt" },
};

struct bundle {
	struct buf tarball;
	struct buf missing; /* a line for each thing that could not be had */
	int files;
};

/* `node` is NULL for a file at the top. */
static void add_to_bundle(struct bundle *b, const char *node, const char *file, struct bytes content)
{
	struct buf path = { 0 };

	buf_append_text(&path, "holdfast-support/");
	if (node != NULL) {
		/* No name can lead out of the directory. */
		buf_append_text(&path, "node-");
		percent_encode(&path, bytes_text(node));
		buf_append_text(&path, "/");
	}
	buf_append_text(&path, file);
	tarball_add(&b->tarball, buf_text(&path), content);
	buf_free(&path);
	b->files++;
}

static void note_missing(struct bundle *b, const char *node, const char *what, const char *why)
{
	remark("%s: %s is missing: %s", node, what, why);
	buf_printf(&b->missing, "%s: %s: %s\n", node, what, why);
}

static void collect_exhibit(struct bundle *b, const struct census *c, const char *path, const char *file)
{
	struct trip *trips[SITES_MOST];

	census_fetch(c, path, trips);
	for (size_t i = 0; i < c->count; i++) {
		if (trips[i] == NULL)
			continue;
		/* The 503 of a health check is wanted too. */
		if (trips[i]->fault == FAULT_NONE && !doc_has(trip_json(trips[i]), "error"))
			add_to_bundle(b, c->sites[i].name, file, buf_bytes(&trips[i]->body));
		else
			note_missing(b, c->sites[i].name, file, trip_problem(trips[i]));
	}
	census_forget(c, trips);
}

static void fill_bundle(struct bundle *b)
{
	struct exam *x = exam_take(false);
	const struct census *c = &x->census;
	json_t *report = doctor_report(x);
	SCOPED_BUF text = { 0 };

	doc_put(report, &text);
	add_to_bundle(b, NULL, "doctor.json", buf_bytes(&text));
	add_to_bundle(b, NULL, "version.txt", bytes_text("holdfastctl " PACKAGE_VERSION "\n"));
	for (const struct site *s = c->sites; s < c->sites + c->count; s++)
		if (s->status == NULL)
			note_missing(b, s->name, "everything", site_problem(s));
	for (size_t i = 0; i < countof(exhibits); i++)
		collect_exhibit(b, c, exhibits[i].path, exhibits[i].file);
	if (b->missing.size > 0)
		add_to_bundle(b, NULL, "missing.txt", buf_bytes(&b->missing));
	buf_free(&b->missing);
	json_decref(report);
	exam_free(x);
}

int command_support(const struct call *call)
{
	struct draft d = draft_open(call->words[0], 0);
	struct bundle b = { 0 };

	if (isatty(fileno(d.file)))
		quit(EXIT_USAGE, "the archive is binary; name a file, or redirect the output");
	fill_bundle(&b);
	tarball_finish(&b.tarball, d.file);
	draft_publish(&d);
	if (d.is_stdout)
		return EXIT_OK;
	return doc_report(json_pack("{si}", "files", b.files),
	    "%s has %d files; they show addresses and paths, so read them before you pass them on",
	    call->words[0], b.files);
}
