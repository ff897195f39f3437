#include "worker/http_worker/sharing/seats.h"

#include "common/report/etcd_words.h"
#include "common/report/log.h"
#include "worker/http_worker/calls/calls.h"

/* A stream may have no flight, so nothing else limits streams. A query that has given way at LIMIT_QUERIES is about to end. */
#define SEAT_LIMITS 4
static const enum limit seat_limits[SEAT_LIMITS] = { LIMIT_STREAMS, LIMIT_STREAM_INPUT, LIMIT_QUERIES,
	LIMIT_HURRIED_QUERIES };

struct seat {
	struct account *account; /* a reference */
	struct holding holdings[SEAT_LIMITS]; /* as in seat_limits; their owner is the call */
};

/* Scripts may match these words of the log, so they do not follow the rows. */
static const char *const limit_words[ACCOUNT_LIMITS] = {
	[LIMIT_STREAMS] = "streams ([http] connections_max, and 4096 more)",
	[LIMIT_STREAM_INPUT] = "bytes of messages that wait on streams",
	[LIMIT_QUERIES] = "bytes of waiting queries (half of [limits] request_bytes)",
	[LIMIT_HURRIED_QUERIES] =
	    "bytes of queries whose wait was shortened (a quarter of [limits] request_bytes)",
};

void seats_set_limits(struct seats *all, size_t connections_max, size_t request_bytes)
{
	all->sizes[LIMIT_STREAMS] = limit_size(LIMIT_STREAMS, connections_max);
	all->sizes[LIMIT_STREAM_INPUT] = limit_size(LIMIT_STREAM_INPUT, 0);
	all->sizes[LIMIT_QUERIES] = limit_size(LIMIT_QUERIES, request_bytes);
	all->sizes[LIMIT_HURRIED_QUERIES] = limit_size(LIMIT_HURRIED_QUERIES, request_bytes);
}

/* --- clients --- */

static struct account_key key_of_newcomer(const struct exchange *x)
{
	bool has_credential = x->authorization.given || x->names.size > 0;

	return (struct account_key){ flow_of_address(&x->source.ip),
		has_credential ? STANDING_UNJUDGED : STANDING_PLAIN };
}

static struct account_key key_after_answer(struct account_key key, const struct ipc_answer *a)
{
	if (a != NULL && flow_principal(a->flow) != 0)
		return (struct account_key){ a->flow, STANDING_JUDGED };
	if (a != NULL && a->error == ERR_OK && key.standing == STANDING_UNJUDGED)
		key.standing = STANDING_JUDGED;
	return key;
}

void seats_release(struct seats *all, struct served_call *s)
{
	struct seat *p = s->seat;

	if (p == NULL)
		return;
	for (size_t i = 0; i < SEAT_LIMITS; i++)
		account_hold(all->accounts, p->account, seat_limits[i], &p->holdings[i], 0);
	account_unref(all->accounts, p->account);
	free(p);
	s->seat = NULL;
}

static struct account_key key_of_call(const struct served_call *s)
{
	return s->seat != NULL ? s->seat->account->key : key_of_newcomer(s->exchange);
}

static size_t amount_of_call(const struct served_call *s, enum limit which)
{
	if (which == LIMIT_STREAMS)
		return s->streamed;
	if (which == LIMIT_STREAM_INPUT)
		return s->streamed ? s->call.stays : 0;
	if (which == LIMIT_QUERIES)
		return s->streamed || s->call.hurried ? 0 : s->call.stays;
	return s->call.hurried ? s->call.stays : 0;
}

void seats_update(struct seats *all, struct served_call *s, const struct ipc_answer *a)
{
	const struct account_key before = key_of_call(s), key = key_after_answer(before, a);

	if (s->call.displaced)
		return;
	if (key.flow != before.flow || key.standing != before.standing)
		seats_release(all, s);
	if (s->seat == NULL) {
		s->seat = xcalloc(1, sizeof(*s->seat));
		s->seat->account = account_ref(all->accounts, key);
	}
	for (size_t i = 0; i < SEAT_LIMITS; i++) {
		s->seat->holdings[i].owner = s;
		account_hold(all->accounts, s->seat->account, seat_limits[i], &s->seat->holdings[i],
		    amount_of_call(s, seat_limits[i]));
	}
}

/* --- at a limit --- */

static void report_limit(
    struct seats *all, enum limit which, const struct account *largest, struct instant now)
{
	if (log_limit_allows(&all->reports, now, LOG_LIMIT_REFUSALS))
		log_warnx("this HTTP worker has reached its limit of %zu %s; %s has %zu of them limit=%s",
		    all->sizes[which], etcd_words_of(limit_words[which]).text,
		    flow_name(largest->key.flow).text, largest->shares[which].amount, limit_name(which));
}

static bool is_same_caller(const struct exchange *a, const struct exchange *b)
{
	return flow_of_address(&a->source.ip) == flow_of_address(&b->source.ip) &&
	       a->authorization.given == b->authorization.given &&
	       (!a->authorization.given ||
		   memcmp(a->authorization.digest, b->authorization.digest, DIGEST_BYTES) == 0) &&
	       bytes_equal(buf_bytes(&a->names), buf_bytes(&b->names));
}

bool seats_refuse_stream(struct seats *all, const struct exchange *x, struct instant now)
{
	const size_t streams = all->accounts->totals[LIMIT_STREAMS];
	const struct account *largest;
	const struct served_call *newest;

	if (streams < all->sizes[LIMIT_STREAMS] ||
	    (largest = accounts_largest(all->accounts, LIMIT_STREAMS)) == NULL)
		return false;
	newest = account_newest(largest, LIMIT_STREAMS);
	report_limit(all, LIMIT_STREAMS, largest, now);
	return !limit_displaces(LIMIT_STREAMS, streams, largest->shares[LIMIT_STREAMS].amount, 0) ||
	       is_same_caller(x, newest->exchange);
}

/* Among unjudged calls, the newest may be a principal's that has had no time to show it. Among hurried ones, the oldest is nearest to its end. */
static struct served_call *choose_displaced(const struct account *largest, enum limit which)
{
	return which == LIMIT_HURRIED_QUERIES || largest->key.standing == STANDING_UNJUDGED
		   ? account_oldest(largest, which)
		   : account_newest(largest, which);
}

/* What exceeds a limit has been let in already, so the largest gives way even if it is modest. */
struct served_call *seats_next_displaced(struct seats *all, struct instant now)
{
	for (size_t i = 0; i < SEAT_LIMITS; i++) {
		const enum limit which = seat_limits[i];
		struct served_call *s;

		if (all->accounts->totals[which] <= all->sizes[which])
			continue;
		s = choose_displaced(accounts_largest(all->accounts, which), which);
		report_limit(all, which, s->seat->account, now);
		if (which == LIMIT_QUERIES) {
			s->call.hurried = true;
			seats_update(all, s, NULL);
		} else {
			seats_release(all, s);
			s->call.displaced = true;
		}
		return s;
	}
	return NULL;
}
