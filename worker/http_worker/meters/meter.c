#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/net/flow.h"
#include "common/report/log.h"
#include "common/text/escape.h"
#include "common/report/log_limit.h"
#include "worker/http_worker/meters/meter.h"

/* The most log lines a second about slow requests. When everything is slow, a few examples are enough. */
#define SLOW_LINES_MAX 10
/* The line of a slow request names a limit only if that has held it for more than this part of its time. */
#define BLAMED_PART 10

/* The rows of the routes. The first is for requests without a route. */
struct route_rows {
	struct {
		const struct dialect *dialect;
		size_t first; /* the row of its first route; the others follow */
	} dialects[DIALECTS_MAX];
	size_t dialect_count, count;
};

struct refusal_lines {
	struct log_limit limit;
	unsigned unlogged;
};

struct meter {
	struct route_rows rows;
	struct metric_board *board;
	unsigned slot;
	struct metric_words *words;
	struct instant second; /* when the current second of log lines began */
	unsigned lines, unlogged;
	struct refusal_lines refusals[LIMIT_COUNT]; /* apart, so that one flood does not hide another limit */
};

/* The column of each status is its position in code.def. The last column is for all other statuses. */
enum code {
#define CODE(status, reason) CODE_##status,
#include "worker/http/message/code.def"
#undef CODE
	CODE_OTHER
};

static enum code code_of(int status)
{
	switch (status) {
#define CODE(number, reason)                                                                                 \
	case number:                                                                                         \
		return CODE_##number;
#include "worker/http/message/code.def"
#undef CODE
	}
	return CODE_OTHER;
}

static void add_words(struct meter *m, enum metric_axis axis, const char *const pairs[][2], size_t count)
{
	struct buf labels = { 0 };

	for (size_t i = 0; i < count; i++)
		metric_put_label(&labels, pairs[i][0], pairs[i][1]);
	metric_words_add(m->words, axis, buf_bytes(&labels));
	buf_free(&labels);
}

static void add_route(struct meter *m, const char *method, const char *pattern)
{
	const char *const pairs[][2] = { { "method", method }, { "route", pattern } };

	add_words(m, AXIS_ROUTE, pairs, 2);
}

static void add_code(struct meter *m, const char *code)
{
	const char *const pairs[][2] = { { "code", code } };

	add_words(m, AXIS_CODE, pairs, 1);
}

/* Several services may have the same dialect. Its rows are added once. */
static void add_dialect(struct route_rows *rows, const struct dialect *d)
{
	for (size_t i = 0; i < rows->dialect_count; i++)
		if (rows->dialects[i].dialect == d)
			return;
	assert(rows->dialect_count < DIALECTS_MAX);
	rows->dialects[rows->dialect_count].dialect = d;
	rows->dialects[rows->dialect_count++].first = rows->count;
	for (const struct route *r = d->routes; r->pattern != NULL; r++)
		rows->count++;
}

static struct route_rows number_routes(const struct service *services)
{
	struct route_rows rows = { .count = 1 };

	for (; services->dialects[0] != NULL; services++) {
		for (const struct dialect *const *d = services->dialects; *d != NULL; d++)
			add_dialect(&rows, *d);
		if (services->grpc != NULL)
			add_dialect(&rows, services->grpc);
		if (services->gateway != NULL)
			add_dialect(&rows, services->gateway);
	}
	return rows;
}

size_t meter_routes(const struct service *services)
{
	return number_routes(services).count;
}

struct meter *meter_new(
    const struct service *services, struct metric_board *board, unsigned slot, const char *version)
{
	const char *const versions[][2] = { { "version", version } };
	struct meter *m = xcalloc(1, sizeof(*m));

	*m = (struct meter){
		.rows = number_routes(services), .board = board, .slot = slot, .words = metric_words_new()
	};
	add_words(m, AXIS_VERSION, versions, 1);
	add_route(m, "other", "none");
	for (size_t i = 0; i < m->rows.dialect_count; i++)
		for (const struct route *r = m->rows.dialects[i].dialect->routes; r->pattern != NULL; r++)
			add_route(m, method_name(r->method), route_name(m->rows.dialects[i].dialect, r));
#define CODE(status, reason) add_code(m, #status);
#include "worker/http/message/code.def"
#undef CODE
	add_code(m, "other");
	return m;
}

void meter_free(struct meter *m)
{
	if (m == NULL)
		return;
	metric_words_free(m->words);
	free(m);
}

static size_t row_of_route(const struct route_rows *rows, const struct match *match)
{
	size_t i = 0;

	if (match->route == NULL)
		return 0;
	while (rows->dialects[i].dialect != match->dialect)
		i++;
	return rows->dialects[i].first + (size_t)(match->route - match->dialect->routes);
}

static struct route_metrics *count_answer(struct meter *m, const struct match *match, int status)
{
	struct route_metrics *route = metric_route(m->board, m->slot, row_of_route(&m->rows, match));

	metric_add(&route->http_requests_total[code_of(status)], 1);
	if (match->route != NULL && (match->route->flags & ROUTE_MONITORING) != 0 &&
	    strcmp(match->route->pattern, "/health") == 0) {
		struct metrics *own = metric_slot(m->board, m->slot);

		metric_add(own->etcd_server_health_success, status == 200);
		metric_add(own->etcd_server_health_failures, status == 503);
	}
	return route;
}

void meter_count(struct meter *m, const struct match *match, int status)
{
	count_answer(m, match, status);
}

void meter_answered(struct meter *m, const struct match *match, int status, struct span took)
{
	metric_observe_span(count_answer(m, match, status)->http_request_seconds, took);
}

static bool may_log(struct meter *m, struct instant now)
{
	if (instant_passed(instant_add(m->second, span_ms(1000)), now)) {
		m->second = now;
		m->lines = 0;
	}
	return m->lines++ < SLOW_LINES_MAX;
}

static double ms_of(uint64_t us)
{
	return (double)us / 1000;
}

static const char *method_of_match(const struct match *match)
{
	return match->route == NULL ? "other" : method_name(match->route->method);
}

static const char *pattern_of_match(const struct match *match)
{
	return match->route == NULL ? "none" : route_name(match->dialect, match->route);
}

void meter_slow(struct meter *m, const struct match *match, const struct slow_request *q, struct instant now)
{
	static const struct ipc_answer none;
	const struct ipc_answer *a = q->answer != NULL ? q->answer : &none;
	const char *method = method_of_match(match), *pattern = pattern_of_match(match);
	const uint64_t took_us = (uint64_t)(q->took.ns + q->unread.ns) / 1000;
	const uint64_t known_us = (uint64_t)a->queue_us + a->agree_us + a->apply_us;
	const uint64_t held_us = (uint64_t)q->waits.at_longest.ns / 1000;
	char traced[80] = "", held[80] = "";

	metric_add(metric_slot(m->board, m->slot)->http_slow_requests_total, q->took.ns >= q->slow.ns);
	if (a->unled != 0 || a->error == ERR_NO_LEADER) {
		log_debug("a request waited for a leader method=%s route=%s status=%d total=%.1fms", method,
		    pattern, q->status, ms_of(took_us));
		return;
	}
	if (!may_log(m, now)) {
		m->unlogged++;
		return;
	}
	if (q->trace.id[0] != '\0')
		snprintf(traced, sizeof(traced), " trace_id=%s span_id=%s", q->trace.id, q->trace.span);
	if (held_us > took_us / BLAMED_PART)
		snprintf(held, sizeof(held), " limit=%s held=%.1fms", limit_name(q->waits.longest),
		    ms_of(held_us));
	log_warnx(
	    "a request was slow method=%s route=%s status=%d total=%.1fms queue=%.1fms replicate=%.1fms "
	    "sync=%.1fms apply=%.1fms elsewhere=%.1fms unlogged=%u%s%s",
	    method, pattern, q->status, ms_of(took_us), ms_of(a->queue_us), ms_of(a->agree_us),
	    ms_of(a->sync_us), ms_of(a->apply_us), ms_of(took_us > known_us ? took_us - known_us : 0),
	    m->unlogged, traced, held);
	m->unlogged = 0;
}

void meter_refused(struct meter *m, const struct match *match, enum limit which, uint64_t flow,
    struct bytes principal, struct instant now)
{
	struct refusal_lines *lines = &m->refusals[which];
	struct buf named = { 0 };

	if (!log_limit_allows(&lines->limit, now, LOG_LIMIT_REFUSALS)) {
		lines->unlogged++;
		return;
	}
	if (principal.size > 0) {
		buf_append_text(&named, " principal=");
		escape_quoted(&named, principal);
	}
	log_warnx("a request was refused method=%s route=%s client=\"%s\" unlogged=%u limit=%s%s",
	    method_of_match(match), pattern_of_match(match), flow_name(flow).text, lines->unlogged,
	    limit_name(which), buf_text(&named));
	lines->unlogged = 0;
	buf_free(&named);
}

struct metric_words *meter_words(const struct meter *m)
{
	return m->words;
}
