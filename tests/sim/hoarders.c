#include "tests/sim/hoarders.h"

#include <stdlib.h>

#include "tests/sim/limit_laws.h"
#include "tests/sim/sim_loop.h"
#include "tests/sim/universe.h"
#include "worker/http/sharing/shed.h"
#include "worker/http_worker/calls/calls.h"

#define HOARD_STEPS 1500
#define HOARD_CLIENTS_MAX 12
#define HOARD_SOCKETS_MAX 80
/* The sums are compared at one step in so many. A wrong one stays wrong. */
#define SUMMED_STEPS 16

/* The times that docs/decisions/0073 gives. */
#define SLOW_BODY_MS 500
#define STOPPED_READER_MS 3000
/* Each hoarder may have one turn of SLOW_BODY_MS before a modest client, which is noticed at the next look. */
#define BODY_WAIT_MS_MAX 5000

/* A connection, with all that its requests hold. */
struct hoard_socket {
	struct connection connection;
	struct charge charge;
	struct body_room room;
	struct exchange exchange;
	struct served_call stream;
	struct flight *flight;
	struct hoard *hoard;
	int client;
	uint64_t number; /* rises with each connection */
	size_t held[ACCOUNT_LIMITS]; /* as its client sees it */
	size_t body_bytes; /* the room that it has */
	struct instant body_since; /* when it began to wait for room, or got it */
	struct instant read_at; /* when its backlog began, or last shrank */
};

struct hoard {
	struct universe *universe;
	struct random dice;
	struct instant now;
	struct loop loop;
	struct server_core core;
	struct seats seats;
	struct flights *flights;
	struct memory_pool bodies;
	struct memory_slot slot;
	_Atomic uint32_t slot_count;
	size_t sizes[ACCOUNT_LIMITS];
	int hoarders, clients; /* the hoarders have the first numbers */
	int newcomer; /* who is connecting */
	uint64_t connected;
	struct hoard_socket *sockets[HOARD_SOCKETS_MAX];
	size_t count;
};

#define SOCKET_OF(pointer, member)                                                                           \
	((struct hoard_socket *)((char *)(pointer) - offsetof(struct hoard_socket, member)))

/* --- what the clients hold --- */

static struct source source_of_client(int client)
{
	struct source s = { .ip.s6_addr = { [10] = 0xff, 0xff, 192, 0, 2, (uint8_t)(client + 1) } };

	return s;
}

static struct limit_use hoard_use(const struct hoard *h, enum limit which, int client)
{
	struct limit_use use = { h->sizes[which], 0, 0 };

	for (size_t i = 0; i < h->count; i++) {
		use.by_all += h->sockets[i]->held[which];
		use.by_client += h->sockets[i]->client == client ? h->sockets[i]->held[which] : 0;
	}
	return use;
}

static uint64_t most_held(const struct hoard *h, enum limit which)
{
	uint64_t held[HOARD_CLIENTS_MAX] = { 0 }, most = 0;

	for (size_t i = 0; i < h->count; i++) {
		held[h->sockets[i]->client] += h->sockets[i]->held[which];
		most = MAX(most, held[h->sockets[i]->client]);
	}
	return most;
}

static bool is_heavy_share(const struct hoard *h, enum limit which, uint64_t held)
{
	return held * limit_rule_of(which).modest > h->sizes[which];
}

static void check_gives_way(const struct hoard_socket *s, enum limit which)
{
	struct hoard *h = s->hoard;
	const struct limit_use use = hoard_use(h, which, s->client);

	if (use.by_all < use.size || use.by_client < most_held(h, which) ||
	    !is_heavy_share(h, which, use.by_client))
		universe_fail(h->universe,
		    "limit %s of %zu: a client gives way that has %zu of %zu; the largest has %zu",
		    limit_name(which), h->sizes[which], (size_t)use.by_client, (size_t)use.by_all,
		    (size_t)most_held(h, which));
}

static void check_hoard_sums(struct hoard *h)
{
	size_t held[HOARD_CLIENTS_MAX][ACCOUNT_LIMITS] = { { 0 } }, all[ACCOUNT_LIMITS] = { 0 }, bodies = 0;

	for (size_t i = 0; i < h->count; i++) {
		for (size_t which = 0; which < ACCOUNT_LIMITS; which++)
			held[h->sockets[i]->client][which] += h->sockets[i]->held[which];
		bodies += h->sockets[i]->body_bytes;
	}
	for (int client = 0; client < h->clients; client++) {
		const struct source source = source_of_client(client);
		const struct account *a = account_find(&h->core.accounts, account_key_of(&source));

		if (a != NULL && held[client][LIMIT_CONNECTIONS] == 0)
			universe_fail(h->universe, "a client that has gone still has an account");
		for (enum limit which = 0; which < ACCOUNT_LIMITS; which++) {
			limit_laws_check_sum(
			    h->universe, which, a != NULL ? a->shares[which].amount : 0, held[client][which]);
			all[which] += held[client][which];
		}
	}
	for (enum limit which = 0; which < ACCOUNT_LIMITS; which++)
		limit_laws_check_sum(h->universe, which, h->core.accounts.totals[which], all[which]);
	limit_laws_check_sum(h->universe, LIMIT_BODY_MEMORY, memory_pool_taken(&h->bodies), bodies);
	if (bodies > h->bodies.limit)
		universe_fail(h->universe, "bodies have %zu bytes of %zu", bodies, h->bodies.limit);
}

/* --- giving back --- */

static void charge_socket(struct hoard_socket *s, size_t buffered, size_t backlog)
{
	if (backlog < s->held[LIMIT_WATCH_MEMORY] || s->held[LIMIT_WATCH_MEMORY] == 0)
		s->read_at = s->hoard->now;
	s->held[LIMIT_BUFFERS] = buffered;
	s->held[LIMIT_WATCH_MEMORY] = backlog;
	core_charge(&s->hoard->core, &s->charge, buffered, 0, backlog);
}

static void set_socket_work(struct hoard_socket *s, size_t bytes)
{
	account_count(
	    &s->hoard->core.accounts, s->connection.account, LIMIT_WORK, s->held[LIMIT_WORK], bytes);
	s->held[LIMIT_WORK] = bytes;
}

static void end_socket_requests(struct hoard_socket *s)
{
	struct hoard *h = s->hoard;

	charge_socket(s, 0, 0);
	set_socket_work(s, 0);
	body_room_release(&s->room);
	seats_release(&h->seats, &s->stream);
	if (s->flight != NULL)
		flights_remove(h->flights, s->flight);
	s->flight = NULL;
	s->body_bytes = s->held[LIMIT_FLIGHTS] = s->held[LIMIT_STREAMS] = 0;
}

static void close_socket(struct hoard_socket *s)
{
	struct hoard *h = s->hoard;
	size_t i = 0;

	end_socket_requests(s);
	core_count_endless(&h->core, &s->charge, false);
	core_remove(&h->core, &s->connection, &s->exchange.source);
	while (h->sockets[i] != s)
		i++;
	h->sockets[i] = h->sockets[--h->count];
	free(s);
}

/* --- connections --- */

/* Clients with similar numbers must not push each other out. */
static bool outweighs_newcomer(const struct hoard *h, uint64_t held)
{
	return held > 2 * (hoard_use(h, LIMIT_CONNECTIONS, h->newcomer).by_client + 1);
}

static void on_socket_dropped(struct connection *c)
{
	struct hoard_socket *s = SOCKET_OF(c, connection);
	struct hoard *h = s->hoard;

	check_gives_way(s, LIMIT_CONNECTIONS);
	if (!outweighs_newcomer(h, most_held(h, LIMIT_CONNECTIONS)))
		universe_fail(h->universe, "a client loses a connection to one that has about as many");
	for (size_t i = 0; i < h->count; i++)
		if (h->sockets[i]->client == s->client && h->sockets[i]->number > s->number)
			universe_fail(h->universe, "a client loses a connection that is not its newest");
	h->universe->deeds.cases[CASE_HOARD_CONNECTION]++;
	close_socket(s);
}

static void on_watcher_shed(struct charge *c)
{
	struct hoard_socket *s = SOCKET_OF(c, charge);
	struct hoard *h = s->hoard;
	const struct limit_use use = hoard_use(h, LIMIT_WATCH_MEMORY, s->client);

	/* One that has stopped reading may be cut off, however little its client holds. */
	if (use.by_all <= use.size ||
	    !instant_passed(instant_add(s->read_at, span_ms(STOPPED_READER_MS)), h->now))
		check_gives_way(s, LIMIT_WATCH_MEMORY);
	h->universe->deeds.cases[CASE_HOARD_WATCHER]++;
	close_socket(s);
}

static void connect_client(struct hoard *h, int client)
{
	static const struct connection_ops ops = { .drop = on_socket_dropped };
	const struct source source = source_of_client(client);
	struct hoard_socket *s;

	h->newcomer = client;
	shed_connections(&h->core, &source);
	if (h->count == h->sizes[LIMIT_CONNECTIONS]) {
		const uint64_t most = most_held(h, LIMIT_CONNECTIONS);

		if (is_heavy_share(h, LIMIT_CONNECTIONS, most) && outweighs_newcomer(h, most))
			universe_fail(h->universe, "a client gets no connection, while another keeps %zu",
			    (size_t)most);
		return;
	}
	s = h->sockets[h->count++] = xcalloc(1, sizeof(*s));
	s->hoard = h;
	s->client = client;
	s->number = h->connected++;
	s->exchange.source = source;
	s->held[LIMIT_CONNECTIONS] = 1;
	core_add(&h->core, &s->connection, &ops, &source);
	s->charge = (struct charge){ .account = s->connection.account, .shed = on_watcher_shed };
}

/* --- what is admitted or refused --- */

static size_t draw_appetite(struct hoard *h, const struct hoard_socket *s, size_t size)
{
	return dice_skewed(&h->dice, 1, s->client < h->hoarders ? size / 2 : size / 64);
}

/* The server counts what has arrived, and then asks. */
static void take_buffers(struct hoard *h, struct hoard_socket *s)
{
	bool lacks_room;

	charge_socket(s, s->held[LIMIT_BUFFERS] + draw_appetite(h, s, h->sizes[LIMIT_BUFFERS]),
	    s->held[LIMIT_WATCH_MEMORY]);
	lacks_room = core_lacks_room(&h->core, s->connection.account);
	limit_laws_check_verdict(
	    h->universe, LIMIT_BUFFERS, hoard_use(h, LIMIT_BUFFERS, s->client), 0, !lacks_room);
	if (lacks_room)
		charge_socket(s, 0, s->held[LIMIT_WATCH_MEMORY]);
}

static void take_work(struct hoard *h, struct hoard_socket *s)
{
	const bool waits = core_has_much_work(&h->core, s->connection.account);

	limit_laws_check_verdict(h->universe, LIMIT_WORK, hoard_use(h, LIMIT_WORK, s->client), 0, !waits);
	if (!waits)
		set_socket_work(s, s->held[LIMIT_WORK] + draw_appetite(h, s, h->sizes[LIMIT_WORK]));
}

static void take_flight(struct hoard *h, struct hoard_socket *s)
{
	if (s->flight != NULL)
		return;
	s->flight = flights_add(h->flights, 0, flow_of_address(&s->exchange.source.ip));
	limit_laws_check_verdict(
	    h->universe, LIMIT_FLIGHTS, hoard_use(h, LIMIT_FLIGHTS, s->client), 1, s->flight != NULL);
	s->held[LIMIT_FLIGHTS] = s->flight != NULL;
}

/* --- what displaces --- */

static void take_stream(struct hoard *h, struct hoard_socket *s)
{
	const struct limit_use use = hoard_use(h, LIMIT_STREAMS, s->client);
	const uint64_t most = most_held(h, LIMIT_STREAMS);
	struct served_call *displaced;

	if (s->held[LIMIT_STREAMS] > 0)
		return;
	if (seats_refuse_stream(&h->seats, &s->exchange, h->now)) {
		if (use.by_all < use.size || (use.by_client < most && is_heavy_share(h, LIMIT_STREAMS, most)))
			universe_fail(h->universe,
			    "a client with %zu streams gets no more, while another keeps %zu",
			    (size_t)use.by_client, (size_t)most);
		return;
	}
	s->stream = (struct served_call){ .exchange = &s->exchange, .streamed = true };
	s->held[LIMIT_STREAMS] = 1;
	seats_update(&h->seats, &s->stream, NULL);
	while ((displaced = seats_next_displaced(&h->seats, h->now)) != NULL) {
		check_gives_way(SOCKET_OF(displaced, stream), LIMIT_STREAMS);
		SOCKET_OF(displaced, stream)->held[LIMIT_STREAMS] = 0;
		h->universe->deeds.cases[CASE_HOARD_STREAM]++;
	}
	if (hoard_use(h, LIMIT_STREAMS, s->client).by_all > use.size)
		universe_fail(h->universe, "there are more streams than the limit");
}

/* Beyond the overdraft, only a client's last watcher is spared, or one that holds up nobody. */
static void check_backlog_bound(struct hoard *h)
{
	const uint64_t most = most_held(h, LIMIT_WATCH_MEMORY);
	size_t backlogs = 0, others = 0;

	if (h->core.accounts.totals[LIMIT_WATCH_MEMORY] <=
		limit_laws_ceiling(LIMIT_WATCH_MEMORY, h->sizes[LIMIT_WATCH_MEMORY]) ||
	    !is_heavy_share(h, LIMIT_WATCH_MEMORY, most))
		return;
	for (int client = 0; client < h->clients; client++) {
		if (hoard_use(h, LIMIT_WATCH_MEMORY, client).by_client < most)
			continue;
		backlogs = others = 0;
		for (size_t i = 0; i < h->count; i++) {
			backlogs +=
			    h->sockets[i]->client == client && h->sockets[i]->held[LIMIT_WATCH_MEMORY] > 0;
			others += h->sockets[i]->client != client && h->sockets[i]->charge.endless;
		}
		if (backlogs < 2 || others == 0)
			return;
	}
	universe_fail(h->universe, "a client keeps %zu bytes of events in %zu watchers, beyond the overdraft",
	    (size_t)most, backlogs);
}

static void take_events(struct hoard *h, struct hoard_socket *s)
{
	core_count_endless(&h->core, &s->charge, true);
	charge_socket(s, s->held[LIMIT_BUFFERS],
	    s->held[LIMIT_WATCH_MEMORY] + draw_appetite(h, s, h->sizes[LIMIT_WATCH_MEMORY]));
	shed_backlog(&h->core, h->sizes[LIMIT_WATCH_MEMORY]);
	check_backlog_bound(h);
}

static void read_some_events(struct hoard *h, struct hoard_socket *s)
{
	(void)h;
	charge_socket(s, s->held[LIMIT_BUFFERS], s->held[LIMIT_WATCH_MEMORY] / 8 * 7);
}

/* --- bodies --- */

static void on_hoard_body_changed(struct memory_allotment *allotment)
{
	struct hoard_socket *s = SOCKET_OF(allotment, room.allotment);
	struct hoard *h = s->hoard;
	size_t held[HOARD_CLIENTS_MAX] = { 0 };
	bool is_needed = false;

	if (!s->room.gave_way) {
		s->body_bytes = allotment->bytes;
		s->body_since = h->now;
		body_room_ask(
		    &h->core, &s->room, &s->exchange.source, allotment->bytes, on_hoard_body_changed);
		return;
	}
	for (size_t i = 0; i < h->count; i++)
		held[h->sockets[i]->client] += h->sockets[i]->body_bytes;
	for (size_t i = 0; i < h->count; i++)
		is_needed |= memory_allotment_waits(&h->sockets[i]->room.allotment) &&
			     held[h->sockets[i]->client] < held[s->client];
	if (!is_needed || !instant_passed(instant_add(s->body_since, span_ms(SLOW_BODY_MS)), h->now))
		universe_fail(
		    h->universe, "a body gives way that is not slow, or although no client with less waits");
	h->universe->deeds.cases[CASE_HOARD_BODY]++;
	s->body_bytes = 0;
}

/* A modest client sends one body at a time. */
static void take_body_room(struct hoard *h, struct hoard_socket *s)
{
	const bool hoards = s->client < h->hoarders;
	const size_t size = dice_skewed(&h->dice, BODY_FREE_BYTES + 1, h->bodies.limit / 2);

	for (size_t i = 0; i < h->count; i++) {
		const struct hoard_socket *other = h->sockets[i];

		if ((hoards ? other == s : other->client == s->client) &&
		    (other->body_bytes > 0 || other->room.gave_way ||
			memory_allotment_waits(&other->room.allotment)))
			return;
	}
	s->body_since = h->now;
	if (body_room_ask(&h->core, &s->room, &s->exchange.source, size, on_hoard_body_changed))
		s->body_bytes = size;
}

/* A modest client whose body waits has no room at all, so every slow body must give way to it. */
static void look_at_hoard_bodies(struct hoard *h)
{
	struct loop_timer *timer = &h->loop.timer;
	bool modest_waits = false;

	for (size_t i = 0; i < h->count; i++)
		modest_waits |= h->sockets[i]->client >= h->hoarders &&
				memory_allotment_waits(&h->sockets[i]->room.allotment);
	timer->at = INSTANT_NEVER;
	timer->on_time(timer->arg);
	for (size_t i = 0; i < h->count && modest_waits; i++)
		if (h->sockets[i]->body_bytes > 0 &&
		    instant_passed(instant_add(h->sockets[i]->body_since, span_ms(SLOW_BODY_MS)), h->now))
			universe_fail(h->universe, "a slow body keeps its room, while a modest client waits");
}

static void pass_hoard_time(struct hoard *h)
{
	h->now = instant_add(h->now, dice_span_skewed(&h->dice, span_us(100), span_ms(100)));
	if (instant_passed(h->loop.timer.at, h->now))
		look_at_hoard_bodies(h);
	memory_pool_grant(&h->bodies);
}

static void check_body_waits(struct hoard *h)
{
	for (size_t i = 0; i < h->count; i++) {
		const struct hoard_socket *s = h->sockets[i];

		if (s->client >= h->hoarders && memory_allotment_waits(&s->room.allotment) &&
		    instant_passed(instant_add(s->body_since, span_ms(BODY_WAIT_MS_MAX)), h->now))
			universe_fail(h->universe, "the body of a modest client has had no room for %d ms",
			    BODY_WAIT_MS_MAX);
	}
}

/* --- the run --- */

static void take_hoard_step(struct hoard *h)
{
	static void (*const deeds[])(struct hoard *h, struct hoard_socket *s) = { take_buffers, take_work,
		take_flight, take_stream, take_events, read_some_events, take_body_room };
	const int client =
	    (int)random_below(&h->dice, (uint64_t)(dice_chance(&h->dice, 500000) ? h->hoarders : h->clients));
	struct hoard_socket *s = h->count > 0 ? h->sockets[random_below(&h->dice, h->count)] : NULL;

	if (s == NULL || dice_chance(&h->dice, 200000))
		connect_client(h, client);
	else if (!dice_chance(&h->dice, s->client < h->hoarders ? 10000 : 300000))
		deeds[random_below(&h->dice, countof(deeds))](h, s);
	else if (dice_chance(&h->dice, 500000))
		close_socket(s);
	else if (!memory_allotment_waits(&s->room.allotment))
		end_socket_requests(s);
}

static void draw_hoard_limits(struct hoard *h)
{
	struct server_options *o = &h->core.options;

	h->hoarders = (int)dice_between(&h->dice, 1, 3);
	h->clients = (int)dice_between(&h->dice, 4, HOARD_CLIENTS_MAX);
	o->connections_max = h->sizes[LIMIT_CONNECTIONS] = dice_between(&h->dice, 8, HOARD_SOCKETS_MAX);
	o->buffered_max = h->sizes[LIMIT_BUFFERS] = dice_skewed(&h->dice, 1024, (uint64_t)1 << 20);
	o->silence = span_ms(10000);
	o->bodies = &h->bodies;
	h->sizes[LIMIT_WORK] = limit_size(LIMIT_WORK, o->buffered_max);
	h->sizes[LIMIT_FLIGHTS] = dice_between(&h->dice, 2, o->connections_max / 2);
	h->sizes[LIMIT_STREAMS] = h->seats.sizes[LIMIT_STREAMS] =
	    dice_between(&h->dice, 2, o->connections_max / 2);
	h->sizes[LIMIT_WATCH_MEMORY] = dice_skewed(&h->dice, 1024, (uint64_t)1 << 20);
	h->slot_count = 1;
	memory_pool_init(&h->bodies, (struct memory_board){ &h->slot, &h->slot, &h->slot_count },
	    dice_skewed(&h->dice, (uint64_t)1 << 20, (uint64_t)16 << 20));
}

void hoarders_run(struct universe *u)
{
	struct hoard *h = xcalloc(1, sizeof(*h));

	u->story.speaker = NOBODY;
	h->universe = u;
	h->dice.state = u->plan.seed ^ 0x686f617264;
	h->loop.now = &h->now;
	h->core.loop = &h->loop;
	TAILQ_INIT(&h->core.conns);
	TAILQ_INIT(&h->core.backlogged);
	draw_hoard_limits(h);
	body_rooms_init(&h->core);
	h->seats.accounts = &h->core.accounts;
	h->flights = flights_new(&h->core.accounts, h->sizes[LIMIT_FLIGHTS]);
	for (int step = 1; step <= HOARD_STEPS; step++) {
		take_hoard_step(h);
		pass_hoard_time(h);
		if (step % SUMMED_STEPS == 0) {
			check_hoard_sums(h);
			check_body_waits(h);
		}
	}
	while (h->count > 0)
		close_socket(h->sockets[0]);
	check_hoard_sums(h);
	flights_free(h->flights);
	body_rooms_fini(&h->core);
	memory_pool_fini(&h->bodies);
	free(h);
}
