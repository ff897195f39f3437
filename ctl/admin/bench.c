/* The command bench. */
#include <inttypes.h>
#include <stdlib.h>

#include "common/random.h"
#include "ctl/command.h"
#include "ctl/client/endpoints.h"
#include "ctl/client/failover.h"
#include "ctl/io/grid.h"
#include "ctl/io/input.h"
#include "ctl/keys/prefix.h"
#include "ctl/admin/latency.h"
#include "ctl/job/signals.h"

#define CONNECTIONS_MOST 1000
#define KEYS_MOST 10000000
#define FILL_BYTES_MOST (512u << 10)
#define REST_MS 100

struct bench_client {
	struct query query;
	struct trip *trip; /* NULL: idle */
	bool writes;
	size_t endpoint;
	struct instant rested;
};

struct bench {
	struct buf prefix, value;
	struct random random;
	struct instant began, end, line_at;
	struct latency kinds[2], recent; /* kinds: reads, writes */
	long long failures[2];
};

static const char *const kind_names[] = { "read", "write" };
static const struct {
	const char *name;
	double share;
} quantiles[] = { { "p50", 0.5 }, { "p90", 0.9 }, { "p99", 0.99 }, { "p999", 0.999 }, { "max", 1 },
	{ NULL, 0 } };

static double seconds_since(struct instant t)
{
	return (double)instant_between(t, clock_now()).ns / 1e9;
}

static void require_between(enum option_id id, uint64_t least, uint64_t most)
{
	if (option_number(id) < least || option_number(id) > most)
		quit(EXIT_USAGE, "--%s must be between %" PRIu64 " and %" PRIu64, option_rows[id].name, least,
		    most);
}

/* Every read is to find a value. */
static int fill_bench_keys(struct bench *b)
{
	uint64_t keys = option_number(OPT_KEYS),
		 batch = 1 + FILL_BYTES_MOST / (b->prefix.size + b->value.size + 1024);
	int status = EXIT_OK;

	for (uint64_t n = 0; n < keys && status == EXIT_OK && signals_status() == 0;) {
		struct query q = query_new_keyed("POST", "/v1/batch");
		json_t *steps = json_array();
		struct verdict v;

		for (uint64_t i = 0; i < batch && n < keys; i++, n++)
			json_array_append_new(steps, json_pack("{s{soss}}", "put", "key",
							 json_sprintf("%s%" PRIu64, buf_text(&b->prefix), n),
							 "value", buf_text(&b->value)));
		query_json(&q, steps);
		v = failover_try(&q);
		status = verdict_conclude(&v);
	}
	return status;
}

static void start_bench_trip(struct bench *b, struct bench_client *c)
{
	c->writes = random_below(&b->random, 100) < option_number(OPT_WRITES);
	c->query = query_new(c->writes ? "PUT" : "GET", "/v1/kv/");
	c->query.repeat = REPEAT_FREELY; /* the key is ours, and has this value already */
	percent_encode(&c->query.target, buf_bytes(&b->prefix));
	buf_printf(&c->query.target, "%" PRIu64, random_below(&b->random, option_number(OPT_KEYS)));
	if (c->writes)
		buf_append(&c->query.body, buf_bytes(&b->value));
	else
		query_option(&c->query, OPT_LEVEL);
	c->trip = trip_start(endpoints_at(c->endpoint), &c->query, c->query.timeout);
}

static void count_bench_trip(struct bench *b, struct bench_client *c)
{
	struct span took = instant_between(c->trip->began, c->trip->ended);

	/* A stale read may come before its key. */
	if (c->trip->status / 100 == 2 || (c->trip->status == 404 && option_given(OPT_LEVEL))) {
		latency_add(&b->kinds[c->writes], took);
		latency_add(&b->recent, took);
	} else {
		if (b->failures[c->writes]++ == 0)
			remark("a %s failed: %s: %s", kind_names[c->writes], endpoints_at(c->endpoint),
			    trip_problem(c->trip));
		c->endpoint++;
		c->rested = instant_add(clock_now(), span_ms(REST_MS));
	}
	trip_free(c->trip);
	query_free(&c->query);
	c->trip = NULL;
}

static void show_bench_line(struct bench *b)
{
	double seconds = seconds_since(b->line_at);
	char line[256];

	if (seconds < 1)
		return;
	snprintf(line, sizeof(line), "%.0f s  %.0f requests/s  p50 %s  p99 %s  %lld failed",
	    seconds_since(b->began), (double)b->recent.count / seconds,
	    quantity_seconds(latency_quantile(&b->recent, 0.5)).text,
	    quantity_seconds(latency_quantile(&b->recent, 0.99)).text, b->failures[0] + b->failures[1]);
	output_live(line);
	b->recent = (struct latency){ 0 };
	b->line_at = clock_now();
}

/* Returns false when the client has finished. */
static bool drive_bench_client(struct bench *b, struct bench_client *c, struct instant now)
{
	bool running = !instant_passed(b->end, now) && signals_status() == 0;

	if (c->trip != NULL && c->trip->done)
		count_bench_trip(b, c);
	if (c->trip == NULL && running && instant_passed(c->rested, now))
		start_bench_trip(b, c);
	return running || c->trip != NULL;
}

static void drive_bench(struct bench *b)
{
	size_t count = option_number(OPT_CONNECTIONS);
	struct bench_client *clients = xcalloc(count, sizeof(*clients));

	for (size_t i = 0; i < count; i++)
		clients[i].endpoint = i;
	b->began = b->line_at = clock_now();
	b->end = instant_add(b->began, option_span(OPT_DURATION));
	for (;; trips_advance()) {
		struct instant now = clock_now();
		bool busy = false;

		for (size_t i = 0; i < count; i++)
			busy |= drive_bench_client(b, &clients[i], now);
		show_bench_line(b);
		if (!busy)
			break;
	}
	output_live("");
	free(clients);
}

static void print_bench_json(const struct bench *b, double seconds)
{
	json_t *all = json_pack("{sf}", "seconds", seconds);

	for (size_t k = 0; k < 2; k++) {
		const struct latency *l = &b->kinds[k];
		json_t *row = json_pack("{sIsIsf}", "requests", (json_int_t)l->count, "failed",
		    b->failures[k], "per_second", (double)l->count / seconds);

		for (size_t i = 0; quantiles[i].name != NULL; i++)
			json_object_set_new(
			    row, quantiles[i].name, json_real(latency_quantile(l, quantiles[i].share)));
		json_object_set_new(all, kind_names[k], row);
	}
	doc_print(stdout, all);
	json_decref(all);
}

static void print_bench_table(const struct bench *b, double seconds)
{
	struct grid g = grid_new("KIND REQUESTS FAILED RATE P50 P90 P99 P99.9 MAX");

	for (size_t k = 0; k < 2; k++) {
		const struct latency *l = &b->kinds[k];

		grid_add_text(&g, kind_names[k]);
		grid_add(&g, COLOUR_NONE, "%" PRIu64, l->count);
		grid_add(&g, b->failures[k] > 0 ? COLOUR_RED : COLOUR_NONE, "%lld", b->failures[k]);
		grid_add(&g, COLOUR_NONE, "%.0f/s", (double)l->count / seconds);
		for (size_t i = 0; quantiles[i].name != NULL; i++)
			grid_add_text(&g, l->count > 0
					      ? quantity_seconds(latency_quantile(l, quantiles[i].share)).text
					      : "");
	}
	grid_finish(&g);
}

int command_bench(const struct call *call)
{
	struct bench b = { .random = { random_secret() } };
	int status;

	require_between(OPT_CONNECTIONS, 1, CONNECTIONS_MOST);
	require_between(OPT_KEYS, 1, KEYS_MOST);
	require_between(OPT_SIZE, 0, INPUT_BYTES_MOST);
	require_between(OPT_WRITES, 0, 100);
	buf_printf(&b.prefix, "%s%016" PRIx64 "/", call->words[0] != NULL ? call->words[0] : "bench/",
	    random_secret());
	for (uint64_t left = option_number(OPT_SIZE); left > 0; left--)
		*buf_extend(&b.value, 1) = (uint8_t)('a' + random_below(&b.random, 26));
	signals_catch();
	if ((status = fill_bench_keys(&b)) != EXIT_OK)
		quit(status, "keys may be left under %s", buf_text(&b.prefix));
	drive_bench(&b);
	(option_wants_json() ? print_bench_json : print_bench_table)(&b, seconds_since(b.began));
	json_decref(prefix_delete_in_steps(buf_bytes(&b.prefix)));
	buf_free(&b.prefix);
	buf_free(&b.value);
	return b.failures[0] + b.failures[1] > 0 ? EXIT_UNHEALTHY : signals_status();
}
