#include "ctl/client/census.h"

#include <stdlib.h>
#include <string.h>

#include "ctl/client/bearer.h"
#include "ctl/client/endpoints.h"
#include "ctl/client/sign_in.h"

#define TRIES_MOST 3

struct span census_patience(void)
{
	return (struct span){ option_span(OPT_TIMEOUT).ns / TRIES_MOST };
}

static bool have_same(const json_t *a, const json_t *b, const char *name)
{
	return strcmp(doc_text(a, name), doc_text(b, name)) == 0;
}

bool site_is_foreign(const struct census *c, const struct site *s)
{
	return status_is_foreign(s->status, c->view);
}

static void visit_sites(struct census *c, size_t from, struct span patience)
{
	struct query q = query_new("GET", "/v1/status");

	for (struct site *s = c->sites + from; s < c->sites + c->count; s++)
		s->trip = trip_start(s->url, &q, patience);
	for (struct site *s = c->sites + from; s < c->sites + c->count; s++) {
		trip_finish(s->trip);
		if (s->trip->status == 200 && doc_has(trip_json(s->trip), "incarnation"))
			s->status = trip_json(s->trip);
	}
	query_free(&q);
}

static size_t count_fellows(const struct census *c, const json_t *status)
{
	size_t count = 0;

	for (size_t i = 0; i < c->count && doc_has(status, "cluster"); i++)
		count += have_same(c->sites[i].status, status, "cluster");
	return count;
}

static bool is_more_credible(const struct census *c, const json_t *a, const json_t *b)
{
	if (!have_same(a, b, "cluster"))
		return count_fellows(c, a) > count_fellows(c, b);
	if (doc_is(a, "confirmed") != doc_is(b, "confirmed"))
		return doc_is(a, "confirmed");
	return doc_number(a, "commit") > doc_number(b, "commit");
}

static void choose_view(struct census *c)
{
	for (struct site *s = c->sites; s < c->sites + c->count; s++)
		if (s->status != NULL && (c->view == NULL || is_more_credible(c, s->status, c->view)))
			c->view = s->status;
}

static bool stands_for(const struct site *s, const json_t *member)
{
	if (s->name != NULL)
		return strcmp(s->name, doc_text(member, "id")) == 0;
	if (s->status != NULL)
		return strcmp(doc_text(s->status, "node"), doc_text(member, "id")) == 0;
	return strcmp(s->url, doc_text(member, "http")) == 0;
}

static void extend_sign_in(const struct site *s)
{
	json_t *m;

	for (size_t i = 0; (m = doc_at(s->status, "members", i)) != NULL; i++)
		sign_in_extend(s->url, doc_text(m, "http"));
}

/* Gives each member of the view a site. */
static void place_members(struct census *c)
{
	json_t *m;

	for (size_t i = 0; (m = doc_at(c->view, "members", i)) != NULL; i++) {
		bool found = false;

		for (struct site *s = c->sites; s < c->sites + c->count; s++)
			if (stands_for(s, m)) {
				s->name = doc_text(m, "id");
				found = true;
			}
		if (!found && c->count < SITES_MOST)
			c->sites[c->count++] =
			    (struct site){ .name = doc_text(m, "id"), .url = doc_text(m, "http") };
	}
}

static void identify_site(const struct census *c, struct site *s)
{
	if (s->name == NULL)
		s->name = s->status != NULL ? doc_text(s->status, "node") : s->url;
	/* Another node answers at this member's address. */
	if (strcmp(s->name, doc_text(s->status, "node")) != 0)
		s->status = NULL;
	s->member = status_find_member(c->view, s->name);
}

static int compare_sites(const void *a, const void *b)
{
	return strcmp(((const struct site *)a)->name, ((const struct site *)b)->name);
}

static void survey_sites(struct census *c, struct span patience)
{
	*c = (struct census){ .count = endpoints_count() };
	for (size_t i = 0; i < c->count; i++)
		c->sites[i].url = endpoints_at(i);
	for (size_t visited = 0; visited < c->count; place_members(c)) {
		visit_sites(c, visited, patience);
		while (visited < c->count)
			extend_sign_in(&c->sites[visited++]);
		choose_view(c);
	}
	for (size_t i = 0; i < c->count; i++)
		identify_site(c, &c->sites[i]);
	qsort(c->sites, c->count, sizeof(c->sites[0]), compare_sites);
}

void census_take(struct census *c, struct span patience)
{
	const unsigned edition = bearer_edition();

	survey_sites(c, patience);
	/* A refusal has the sign-in renewed. */
	if (c->view == NULL && trip_is_denied(c->sites[0].trip) && bearer_edition() != edition) {
		census_free(c);
		survey_sites(c, patience);
	}
}

void census_free(struct census *c)
{
	for (size_t i = 0; i < c->count; i++)
		trip_free(c->sites[i].trip);
}

void census_fetch(const struct census *c, const char *path, struct trip *out[SITES_MOST])
{
	struct query q = query_new("GET", path);

	for (size_t i = 0; i < c->count; i++)
		out[i] =
		    c->sites[i].status != NULL ? trip_start(c->sites[i].url, &q, census_patience()) : NULL;
	for (size_t i = 0; i < c->count; i++)
		if (out[i] != NULL)
			trip_finish(out[i]);
	query_free(&q);
}

void census_forget(const struct census *c, struct trip *trips[SITES_MOST])
{
	for (size_t i = 0; i < c->count; i++)
		trip_free(trips[i]);
}

const char *site_problem(const struct site *s)
{
	if (*s->url == '\0')
		return "its HTTP address is not known";
	return s->trip->status == 200 ? "another node or program answers there" : trip_problem(s->trip);
}

void census_demand(struct census *c)
{
	census_take(c, census_patience());
	/* A single endpoint may be a proxy, which gives the next connection to another node. */
	for (int tries = 1; tries < TRIES_MOST && c->view == NULL && c->count == 1 &&
			    c->sites[0].trip->fault == FAULT_SILENCE;
	    tries++) {
		census_free(c);
		census_take(c, census_patience());
	}
	census_require(c);
}

void census_require(const struct census *c)
{
	bool denied = false, only_standbys = true;

	if (c->view != NULL)
		return;
	for (const struct site *s = c->sites; s < c->sites + c->count; s++) {
		remark("%s: %s", s->url, site_problem(s));
		denied |= trip_is_denied(s->trip);
		only_standbys &= trip_has_met_standby(s->trip);
	}
	if (only_standbys)
		quit(EXIT_UNAVAILABLE,
		    "a standby serves no clients until it is promoted; name the primary's nodes with "
		    "--endpoints, or check the standby with: holdfastctl doctor");
	if (denied)
		quit(EXIT_DENIED, "%s",
		    sign_in_advice() != NULL ? sign_in_advice()
					     : "name a valid token with --token-file or HOLDFAST_TOKEN");
	quit(
	    EXIT_UNAVAILABLE, "no node answers; name the nodes with --endpoints, or try: holdfastctl doctor");
}
