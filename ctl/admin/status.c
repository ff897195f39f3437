/* The command status. */
#include <sys/param.h>

#include "common/report/status_json.h"
#include "ctl/admin/placements.h"
#include "ctl/client/census.h"
#include "ctl/command.h"
#include "ctl/io/grid.h"

#define STATUS_HEADINGS "NODE ROLE TERM APPLIED LAG ADDRESS VERSION DISK HEARD"

/* NULL if the node serves. */
static const char *find_trouble(const struct census *c, const struct site *s)
{
	if (s->status == NULL)
		return site_problem(s);
	if (site_is_foreign(c, s))
		return "it belongs to another cluster";
	if (doc_has(s->status, "problem"))
		return doc_text(s->status, "problem");
	if (doc_has(s->status, "quarantined"))
		return "it is quarantined";
	if (doc_has(s->status, "disputed"))
		return "the states of the voters differ";
	if (doc_is(s->status, "full"))
		return "its disk is full";
	return doc_has(s->status, "leader") ? NULL : "it knows no leader";
}

static bool has_quota_alarm(const struct census *c)
{
	for (const struct site *s = c->sites; s < c->sites + c->count; s++)
		if (doc_is(s->status, "alarm") && !site_is_foreign(c, s))
			return true;
	return false;
}

static void add_number_cell(struct grid *g, bool known, long long number)
{
	if (known)
		grid_add(g, COLOUR_NONE, "%lld", number);
	else
		grid_add_text(g, "");
}

static void add_status_row(struct grid *g, const struct census *c, const struct site *s)
{
	bool up = s->status != NULL;
	const json_t *heard =
	    up ? json_object_get(s->status, "leader_age_ms") : json_object_get(s->member, "contact_ms");
	enum colour colour = find_trouble(c, s) != NULL       ? COLOUR_RED
			     : doc_is(s->status, "confirmed") ? COLOUR_GREEN
							      : COLOUR_NONE;

	grid_add_text(g, s->name != s->url ? s->name : "");
	grid_add(g, colour, "%s", up ? doc_text(s->status, "role") : "unreachable");
	add_number_cell(g, up, doc_number(s->status, "term"));
	add_number_cell(g, up, doc_number(s->status, "applied"));
	if (doc_has(s->member, "lag"))
		add_number_cell(g, true, doc_number(s->member, "lag") + doc_number(s->status, "lag"));
	else
		add_number_cell(g, up && s->member != NULL,
		    MAX(0, doc_number(c->view, "commit") - doc_number(s->status, "applied")));
	grid_add_text(g, s->url);
	grid_add_text(g, doc_text(up ? s->status : s->member, "version"));
	grid_add_text(g, doc_has(s->status, "free_bytes")
			     ? quantity_bytes((double)doc_number(s->status, "free_bytes")).text
			     : "");
	if (json_is_integer(heard) && s->member != NULL)
		grid_add(g, COLOUR_NONE, "%s ago", quantity_seconds(json_number_value(heard) / 1000).text);
	else
		grid_add_text(g, "");
}

/* A node that has just started may not know the priority of a member which is down. */
static const json_t *find_placement_of(const struct census *c, const struct site *s)
{
	const json_t *known = s->status;

	for (const struct site *other = c->sites; other < c->sites + c->count && !doc_has(known, "priority");
	    other++)
		known = site_is_foreign(c, other) ? NULL : status_find_member(other->status, s->name);
	return known;
}

static void print_status_table(const struct census *c)
{
	bool is_placed = false;
	struct grid g;

	for (const struct site *s = c->sites; s < c->sites + c->count; s++)
		is_placed |= placements_are_used(s->status);
	g = grid_new(is_placed ? STATUS_HEADINGS PLACEMENT_HEADINGS : STATUS_HEADINGS);
	for (const struct site *s = c->sites; s < c->sites + c->count; s++) {
		add_status_row(&g, c, s);
		if (is_placed)
			placements_add_cells(&g, find_placement_of(c, s));
	}
	grid_finish(&g);
}

static void print_status_json(const struct census *c)
{
	json_t *all = json_array();

	for (const struct site *s = c->sites; s < c->sites + c->count; s++)
		json_array_append_new(all, json_pack("{ssssss?sO?}", "node", s->name, "address", s->url,
					       "problem", find_trouble(c, s), "status", s->status));
	doc_print(stdout, all);
	json_decref(all);
}

int command_status(const struct call *call)
{
	struct census c;
	int status = EXIT_OK;

	(void)call;
	census_demand(&c);
	(option_wants_json() ? print_status_json : print_status_table)(&c);
	for (const struct site *s = c.sites; s < c.sites + c.count; s++)
		if (find_trouble(&c, s) != NULL) {
			remark("%s: %s", s->name, find_trouble(&c, s));
			status = EXIT_UNHEALTHY;
		}
	if (has_quota_alarm(&c)) {
		remark("the alarm NOSPACE is on, so no write may add bytes");
		status = EXIT_UNHEALTHY;
	}
	if (status != EXIT_OK)
		remark("try: holdfastctl doctor");
	census_free(&c);
	return status;
}
