#include "worker/backup/target/s3_ahead.h"

#include <stdlib.h>
#include <sys/param.h>

#define AHEAD_BYTES_MAX ((uint64_t)16 << 20)
/* A larger file is streamed when its turn comes. */
#define FETCH_BYTES_MAX (AHEAD_BYTES_MAX / 4)
/* What one fetch takes of the allowance. A read adds 1, so new connections come a few at a time and fit into a short backlog. */
#define FETCH_SHARE 4
#define FETCHES_AT_FIRST 4
/* A server may leave connections beyond its limit waiting. It takes seconds to notice that, so the next try is a while later. */
#define SILENCE_PAUSE_MS 60000

enum s3_fetch_stage { FETCH_WAITS, FETCH_RUNS, FETCH_ENDED };

struct s3_fetch {
	enum s3_fetch_stage stage;
	char *key;
	uint64_t size;
	struct buf content;
	struct s3_request request;
	struct s3_exchange exchange;
};

void s3_ahead_init(struct s3_ahead *a, struct s3_client *c)
{
	*a = (struct s3_ahead){ .client = c, .allowance = FETCHES_AT_FIRST * FETCH_SHARE };
}

static void forget_first_fetch(struct s3_ahead *a)
{
	struct s3_fetch *f = a->fetches[0];

	memmove(a->fetches, a->fetches + 1, --a->count * sizeof(struct s3_fetch *));
	s3_exchange_fini(&f->exchange);
	buf_free(&f->content);
	free(f->key);
	free(f);
}

void s3_ahead_fini(struct s3_ahead *a)
{
	while (a->count > 0)
		forget_first_fetch(a);
}

/* Returns its place, or a->count. */
static size_t find_s3_fetch(const struct s3_ahead *a, const char *key)
{
	size_t i = 0;

	while (i < a->count && strcmp(a->fetches[i]->key, key) != 0)
		i++;
	return i;
}

static enum err keep_fetched_piece(void *arg, struct bytes piece)
{
	struct s3_fetch *f = arg;

	if (piece.size > f->size - f->content.size)
		return ERR_IO;
	buf_reserve_exactly(&f->content, f->size - f->content.size);
	buf_append(&f->content, piece);
	return ERR_OK;
}

void s3_ahead_announce(struct s3_ahead *a, const char *key, uint64_t size)
{
	struct s3_fetch *f;

	if (size > FETCH_BYTES_MAX || find_s3_fetch(a, key) < a->count)
		return;
	if (a->count == TARGET_AHEAD)
		forget_first_fetch(a);
	a->fetches[a->count++] = f = xmalloc(sizeof(*f));
	*f = (struct s3_fetch){
		.key = xstrdup(key), .size = size, .exchange = { .client = a->client, .request = &f->request }
	};
	f->request = (struct s3_request){ "GET", f->key, .sink = { keep_fetched_piece, f } };
}

/* Takes note of those that have ended, and returns how many still run. */
static int review_s3_fetches(struct s3_ahead *a)
{
	int running = 0;

	for (size_t i = 0; i < a->count; i++) {
		struct s3_fetch *f = a->fetches[i];

		running += f->exchange.transfer != NULL;
		if (f->stage != FETCH_RUNS || f->exchange.transfer != NULL)
			continue;
		f->stage = FETCH_ENDED;
		if (f->exchange.answer.may_pass)
			a->allowance = MAX(0, a->allowance - 2 * FETCH_SHARE);
		if (f->exchange.was_silent)
			a->grows_from = instant_add(clock_now(), span_ms(SILENCE_PAUSE_MS));
		s3_exchange_fini(&f->exchange);
	}
	return running;
}

static void begin_s3_fetches(struct s3_ahead *a)
{
	int running = review_s3_fetches(a);
	uint64_t bytes = 0;

	for (size_t i = 0; i < a->count && running < a->allowance / FETCH_SHARE; i++) {
		struct s3_fetch *f = a->fetches[i];

		if ((bytes += f->size) > AHEAD_BYTES_MAX)
			break;
		if (f->stage == FETCH_WAITS) {
			f->stage = FETCH_RUNS;
			s3_exchange_begin(&f->exchange);
			running++;
			/* It has waited for credentials in vain, and so would each of the others. */
			if (f->exchange.transfer == NULL)
				a->allowance = 0;
		}
	}
}

/* Waits for the first fetch, and says whether it has brought the whole file. */
static bool await_first_fetch(struct s3_ahead *a)
{
	const struct s3_fetch *f = a->fetches[0];

	for (bool waits = false;; waits = true) {
		s3_client_turn(a->client, waits);
		begin_s3_fetches(a);
		if (f->stage != FETCH_RUNS)
			break;
	}
	/* The new requests leave before the reader works on this file. */
	s3_client_turn(a->client, false);
	return f->stage == FETCH_ENDED && f->exchange.e == ERR_OK && f->content.size == f->size;
}

static enum err stream_from_s3(struct s3_ahead *a, const char *key, struct sink to)
{
	/* This request keeps to the allowance too. */
	while (review_s3_fetches(a) >= MAX(1, a->allowance / FETCH_SHARE))
		s3_client_turn(a->client, true);
	return s3_send(a->client, &(struct s3_request){ "GET", key, .sink = to, .persists = true });
}

enum err s3_ahead_read(struct s3_ahead *a, const char *key, struct sink to)
{
	const size_t place = find_s3_fetch(a, key);
	const struct s3_fetch *f;
	enum err e = ERR_OK;

	if (place == a->count)
		return stream_from_s3(a, key, to);
	if (a->allowance < TARGET_AHEAD * FETCH_SHARE && instant_passed(a->grows_from, clock_now()))
		a->allowance++;
	for (size_t i = 0; i < place; i++)
		forget_first_fetch(a);
	f = a->fetches[0];
	if (!await_first_fetch(a))
		e = stream_from_s3(a, key, to);
	else if (f->size > 0)
		e = to.put(to.arg, buf_bytes(&f->content));
	forget_first_fetch(a);
	return e;
}
