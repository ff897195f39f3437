#include "worker/http_worker/sharing/places.h"

#include <uthash.h>

#include "common/net/flow.h"
#include "common/report/log.h"
#include "worker/http_worker/calls/calls.h"

/* A client gives way to a new stream only if it has more than this part of the limit. */
#define HEAVY_PART 64

enum standing { STANDING_PLAIN, STANDING_UNJUDGED, STANDING_JUDGED };

struct occupant_key {
	uint64_t flow;
	uint64_t standing; /* enum standing; as wide as `flow`, so that the key has no padding */
};

/* A client that has places. */
struct occupant {
	struct occupant_key key;
	struct share shares[PLACE_KINDS];
	size_t places;
	UT_hash_handle hh;
};

struct place {
	struct holding holdings[PLACE_KINDS]; /* first, for place_of_holding() */
	struct served_call *call;
	struct occupant *occupant;
};

static const char *const limit_names[PLACE_KINDS] = {
	[PLACE_STREAMS] = "streams ([http] connections_max, and 4096 more)",
	[PLACE_INPUT] = "bytes of messages that wait on streams",
	[PLACE_QUERIES] = "bytes of waiting queries (half of [limits] request_bytes)",
	[PLACE_HURRIED] = "bytes of queries whose wait was shortened (a quarter of [limits] request_bytes)",
};

static struct place *place_of_holding(struct holding *h, enum place_kind kind)
{
	return (struct place *)(h - kind);
}

/* --- clients --- */

static struct occupant_key key_of_newcomer(const struct exchange *x)
{
	bool has_credential = x->authorization.given || x->names.size > 0;

	return (struct occupant_key){ flow_of_address(&x->source.ip),
		has_credential ? STANDING_UNJUDGED : STANDING_PLAIN };
}

static struct occupant_key key_after_answer(struct occupant_key key, const struct ipc_answer *a)
{
	if (a != NULL && flow_principal(a->flow) != 0)
		return (struct occupant_key){ a->flow, STANDING_JUDGED };
	if (a != NULL && a->error == ERR_OK && key.standing == STANDING_UNJUDGED)
		key.standing = STANDING_JUDGED;
	return key;
}

static struct occupant *find_occupant(const struct places *all, struct occupant_key key)
{
	struct occupant *o;

	HASH_FIND(hh, all->occupants, &key, sizeof(key), o);
	return o;
}

static void occupy_place(struct places *all, struct served_call *s, struct occupant_key key)
{
	struct occupant *o = find_occupant(all, key);

	if (o == NULL) {
		o = xcalloc(1, sizeof(*o));
		o->key = key;
		HASH_ADD(hh, all->occupants, key, sizeof(key), o);
	}
	o->places++;
	s->place = xcalloc(1, sizeof(*s->place));
	s->place->call = s;
	s->place->occupant = o;
}

void places_release(struct places *all, struct served_call *s)
{
	struct place *p = s->place;

	if (p == NULL)
		return;
	for (size_t kind = 0; kind < PLACE_KINDS; kind++)
		shares_set(&all->held[kind], NULL, &p->holdings[kind], 0);
	if (--p->occupant->places == 0) {
		HASH_DEL(all->occupants, p->occupant);
		free(p->occupant);
	}
	free(p);
	s->place = NULL;
}

static struct occupant_key key_of_call(const struct served_call *s)
{
	return s->place != NULL ? s->place->occupant->key : key_of_newcomer(s->exchange);
}

void places_update(struct places *all, struct served_call *s, const struct ipc_answer *a)
{
	const struct occupant_key before = key_of_call(s), key = key_after_answer(before, a);
	const size_t amounts[PLACE_KINDS] = {
		[PLACE_STREAMS] = s->streamed,
		[PLACE_INPUT] = s->streamed ? s->call.stays : 0,
		[PLACE_QUERIES] = s->streamed || s->call.hurried ? 0 : s->call.stays,
		[PLACE_HURRIED] = s->call.hurried ? s->call.stays : 0,
	};

	if (s->call.displaced)
		return;
	if (key.flow != before.flow || key.standing != before.standing)
		places_release(all, s);
	if (s->place == NULL)
		occupy_place(all, s, key);
	for (size_t kind = 0; kind < PLACE_KINDS; kind++)
		shares_set(&all->held[kind], &s->place->occupant->shares[kind], &s->place->holdings[kind],
		    amounts[kind]);
}

/* --- at a limit --- */

static void report_limit(
    struct places *all, enum place_kind kind, const struct occupant *largest, struct instant now)
{
	struct buf name = { 0 };

	if (!log_limit_allows(&all->reports, now, LOG_LIMIT_REFUSALS))
		return;
	flow_put(&name, largest->key.flow);
	log_warnx("this HTTP worker has reached its limit of %zu %s; %s has %zu of them", all->limits[kind],
	    limit_names[kind], buf_text(&name), largest->shares[kind].amount);
	buf_free(&name);
}

static bool is_same_caller(const struct exchange *a, const struct exchange *b)
{
	return flow_of_address(&a->source.ip) == flow_of_address(&b->source.ip) &&
	       a->authorization.given == b->authorization.given &&
	       (!a->authorization.given ||
		   memcmp(a->authorization.digest, b->authorization.digest, DIGEST_BYTES) == 0) &&
	       bytes_equal(buf_bytes(&a->names), buf_bytes(&b->names));
}

bool places_refuse_stream(struct places *all, const struct exchange *x, struct instant now)
{
	const struct shares *streams = &all->held[PLACE_STREAMS];
	const struct share *largest;
	const struct place *newest;

	if (streams->total < all->limits[PLACE_STREAMS] || (largest = shares_largest(streams)) == NULL)
		return false;
	newest = place_of_holding(share_newest(largest), PLACE_STREAMS);
	report_limit(all, PLACE_STREAMS, newest->occupant, now);
	return largest->amount <= streams->total / HEAVY_PART || is_same_caller(x, newest->call->exchange);
}

/* Among unjudged calls, the newest may be a principal's that has had no time to show it. Among hurried ones, the oldest is nearest to its end. */
static struct place *choose_displaced(const struct share *largest, enum place_kind kind)
{
	struct place *newest = place_of_holding(share_newest(largest), kind);

	return kind == PLACE_HURRIED || newest->occupant->key.standing == STANDING_UNJUDGED
		   ? place_of_holding(share_oldest(largest), kind)
		   : newest;
}

struct served_call *places_next_displaced(struct places *all, struct instant now)
{
	for (enum place_kind kind = 0; kind < PLACE_KINDS; kind++) {
		struct served_call *s;

		if (all->held[kind].total <= all->limits[kind])
			continue;
		s = choose_displaced(shares_largest(&all->held[kind]), kind)->call;
		report_limit(all, kind, s->place->occupant, now);
		if (kind == PLACE_QUERIES) {
			s->call.hurried = true;
			places_update(all, s, NULL);
		} else {
			places_release(all, s);
			s->call.displaced = true;
		}
		return s;
	}
	return NULL;
}
