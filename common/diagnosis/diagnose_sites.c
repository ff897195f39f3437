#include <string.h>
#include <strings.h>

#include "common/diagnosis/diagnose.h"

/* Fewer voters survive no loss, wherever they are. */
#define VOTERS_LEAST 3
/* By then a healthy voter has asked three times for the leadership. */
#define LONG_DELAYS 10
#define DELAY_MS_DEFAULT 60000

struct voter {
	const char *name;
	const char *zone; /* "": it has none; NULL: nobody knows */
	long long priority; /* 0 if nobody knows */
};

struct voters {
	struct voter list[PATIENTS_MOST];
	int count;
};

/* A node knows only the members that it has heard since its start. So for a member that is down, any witness will do. */
static const json_t *find_placement(const struct evidence *x, const json_t *member)
{
	for (const struct patient *p = x->patients;
	    p < x->patients + x->count && !doc_has(member, "priority"); p++) {
		const json_t *row = status_find_member(p->status, doc_text(member, "id"));

		if (strcmp(doc_text(row, "incarnation"), doc_text(member, "incarnation")) == 0)
			member = row;
	}
	return doc_has(member, "priority") ? member : NULL;
}

static void collect_voters(const struct evidence *x, struct voters *all)
{
	const json_t *m;

	all->count = 0;
	for (size_t i = 0; i < PATIENTS_MOST && (m = doc_at(x->view, "members", i)) != NULL; i++) {
		const json_t *known = find_placement(x, m);

		if (strcmp(doc_text(m, "role"), "voter") == 0)
			all->list[all->count++] =
			    (struct voter){ doc_text(m, "id"), known != NULL ? doc_text(known, "zone") : NULL,
				    doc_number(known, "priority") };
	}
}

static bool has_zone(const struct voter *v)
{
	return v->zone != NULL && v->zone[0] != '\0';
}

/* Reports a zone at its first voter. */
static void diagnose_zone_of(const struct voters *all, const struct voter *first, json_t *found)
{
	struct buf names = { 0 };
	int count = 0;

	for (const struct voter *v = all->list; v < all->list + all->count; v++) {
		if (!has_zone(v) || strcasecmp(v->zone, first->zone) != 0)
			continue;
		if (v < first)
			return;
		buf_printf(&names, " %s", v->name);
		count++;
	}
	if (all->count - count <= all->count / 2)
		findings_add(found, FINDING_ZONE_QUORUM, NULL,
		    "losing zone %s would lose the quorum, because it has %d of the %d voters:%s",
		    first->zone, count, all->count, buf_text(&names));
	buf_free(&names);
}

static void diagnose_zones(const struct voters *all, json_t *found)
{
	bool are_used = false;

	for (const struct voter *v = all->list; v < all->list + all->count; v++)
		if (has_zone(v)) {
			diagnose_zone_of(all, v, found);
			are_used = true;
		}
	for (const struct voter *v = all->list; are_used && v < all->list + all->count; v++)
		if (v->zone == NULL)
			findings_add(found, FINDING_ZONE_UNKNOWN, v->name,
			    "its zone is unknown, because no running node has heard from it");
		else if (!has_zone(v))
			findings_add(found, FINDING_ZONE_MISSING, v->name,
			    "has no zone, although other voters have one");
}

static bool has_led_for_long(const struct patient *p)
{
	const char *delay = patient_option(p, "raft", "priority_delay");
	uint64_t delay_ms;

	if (delay == NULL || !quantity_parse_ms(bytes_text(delay), &delay_ms))
		delay_ms = DELAY_MS_DEFAULT;
	return (uint64_t)doc_number(p->status, "leading_ms") / LONG_DELAYS >= delay_ms;
}

static void diagnose_tie_breaker(const struct evidence *x, const struct voters *all, json_t *found)
{
	bool has_better = false;

	for (const struct voter *v = all->list; v < all->list + all->count; v++)
		has_better |= v->priority > 0;
	for (const struct patient *p = x->patients; has_better && p < x->patients + x->count; p++)
		if (doc_has(p->status, "leading_ms") && doc_number(p->status, "priority") == 0 &&
		    !patient_is_foreign(x, p) && has_led_for_long(p))
			findings_add(found, FINDING_TIE_BREAKER_LEADS, p->name,
			    "has priority 0, but has been the leader for %s, because no voter with a higher "
			    "priority stays healthy and can reach the others",
			    quantity_seconds((double)doc_number(p->status, "leading_ms") / 1000).text);
}

void diagnose_sites(const struct evidence *x, json_t *found)
{
	struct voters all;

	collect_voters(x, &all);
	if (all.count >= VOTERS_LEAST)
		diagnose_zones(&all, found);
	diagnose_tie_breaker(x, &all, found);
}
