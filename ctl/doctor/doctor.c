#include "ctl/doctor/doctor.h"

#include <math.h>

#include "common/diagnosis/diagnose.h"
#include "common/diagnosis/diagnose_shipping.h"
#include "ctl/command.h"
#include "ctl/doctor/diagnose_outside.h"
#include "ctl/io/grid.h"

static json_t *describe_patient(const struct patient *p)
{
	/* jansson makes no number of NAN, so unknown values become null. */
	return json_pack("{sssbso?sO?sO?sO?so?so?sO?so?}", "node", p->name, "http", p->status != NULL, "peer",
	    p->peer_port != TRIAL_NONE ? json_boolean(p->peer_port == TRIAL_WORKS) : NULL, "role",
	    json_object_get(p->status, "role"), "cluster", json_object_get(p->status, "cluster"), "version",
	    json_object_get(p->status, "version"), "clock_seconds", json_real(trunc(p->clock_s) + 0.0),
	    "sync_seconds", p->unsynced_s > 0 ? NULL : json_real(p->sync_s), "free_bytes",
	    json_object_get(p->status, "free_bytes"), "scrub_age_seconds", json_real(patient_scrub_age_s(p)));
}

json_t *doctor_report(const struct exam *x)
{
	json_t *nodes = json_array(), *found = json_array();

	for (size_t i = 0; i < x->census.count; i++)
		json_array_append_new(nodes, describe_patient(&x->evidence.patients[i]));
	diagnose_outside(x, found);
	diagnose_units(x, found);
	diagnose_all(&x->evidence, found);
	diagnose_by_hearsay(x, found);
	return json_pack("{sbsososo*}", "healthy", !finding_is_problem(json_array_get(found, 0)), "nodes",
	    nodes, "findings", found, "backup_age_seconds", json_real(shipping_view_of(&x->evidence).age_s));
}

static void add_port_cell(struct grid *g, const json_t *open)
{
	grid_add(g, json_is_false(open) ? COLOUR_RED : COLOUR_NONE, "%s",
	    json_is_true(open)    ? "ok"
	    : json_is_false(open) ? "no"
				  : "");
}

static struct quantity quantity_offset(double seconds)
{
	struct quantity q;

	snprintf(q.text, sizeof(q.text), "%+.0f s", seconds);
	return q;
}

static struct quantity quantity_age(double seconds)
{
	struct quantity q;

	snprintf(q.text, sizeof(q.text), "%.16s ago", seconds < 1 ? "0 s" : quantity_seconds(seconds).text);
	return q;
}

static void add_quantity_cell(struct grid *g, const json_t *number, struct quantity (*form)(double))
{
	grid_add_text(g, json_is_number(number) ? form(json_number_value(number)).text : "");
}

static void print_patients(const json_t *report)
{
	struct grid g = grid_new("NODE HTTP PEER ROLE CLUSTER VERSION CLOCK SYNC DISK SCRUB");
	json_t *n;

	for (size_t i = 0; (n = doc_at(report, "nodes", i)) != NULL; i++) {
		grid_add_text(&g, doc_text(n, "node"));
		add_port_cell(&g, json_object_get(n, "http"));
		add_port_cell(&g, json_object_get(n, "peer"));
		grid_add_text(&g, doc_text(n, "role"));
		grid_add_text(&g, doc_text(n, "cluster"));
		grid_add_text(&g, doc_text(n, "version"));
		add_quantity_cell(&g, json_object_get(n, "clock_seconds"), quantity_offset);
		add_quantity_cell(&g, json_object_get(n, "sync_seconds"), quantity_seconds);
		add_quantity_cell(&g, json_object_get(n, "free_bytes"), quantity_bytes);
		add_quantity_cell(&g, json_object_get(n, "scrub_age_seconds"), quantity_age);
	}
	grid_finish(&g);
}

static void print_findings(const json_t *report)
{
	json_t *f;

	for (size_t i = 0; (f = doc_at(report, "findings", i)) != NULL; i++) {
		printf("\n%zu. ", i + 1);
		output_coloured(finding_is_problem(f) ? COLOUR_RED : COLOUR_YELLOW, doc_text(f, "severity"));
		fputs(": ", stdout);
		output_coloured(COLOUR_BOLD, doc_has(f, "node") ? doc_text(f, "node") : "cluster");
		fputs(": ", stdout);
		doc_show_bytes(f, "text", '\n');
		fputs("   remedy: ", stdout);
		doc_show_bytes(f, "remedy", '\n');
	}
	if (doc_at(report, "findings", 0) == NULL)
		puts("\nNo problems found.");
}

static void print_shipping_view(struct shipping_view v)
{
	if (!v.has_point)
		puts("\nThe continuous backup has no known point to restore.");
	else if (v.is_split)
		puts("\nThe continuous backup may lack writes, because the nodes may not see the same "
		     "target.");
	else if (!isnan(v.age_s))
		printf("\nThe continuous backup was current %s%s.\n", quantity_age(v.age_s).text,
		    v.is_unchecked ? ", by the shipping node's word. That is not checked, because not all "
				     "other nodes have read a heartbeat"
				   : "");
}

int command_doctor(const struct call *call)
{
	struct exam *x = exam_take(!option_given(OPT_READ_ONLY));
	json_t *report = doctor_report(x);
	int status = doc_is(report, "healthy") ? EXIT_OK : EXIT_UNHEALTHY;

	(void)call;
	if (option_wants_json()) {
		doc_print(stdout, report);
	} else {
		print_patients(report);
		print_shipping_view(shipping_view_of(&x->evidence));
		print_findings(report);
	}
	json_decref(report);
	exam_free(x);
	return status;
}
