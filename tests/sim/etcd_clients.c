#define _GNU_SOURCE /* NOLINT(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): for memmem() */
#include "tests/sim/etcd_clients.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/limits/deadline.h"
#include "tests/sim/access_laws.h"
#include "tests/sim/etcd_laws.h"
#include "tests/sim/etcd_watchers.h"
#include "tests/sim/grpc_calls.h"
#include "tests/sim/http_workers.h"
#include "tests/sim/quota_laws.h"
#include "tests/sim/universe.h"

#define ETCD_CLIENTS 2

enum etcd_method { RANGE, PUT, DELETE, TXN, COMPACT, GRANT, KEEP_ALIVE, REVOKE };

struct etcd_client {
	struct sim_call *call;
	struct random dice;
	uint64_t lease; /* 0: it has none */
	bool served; /* since the healing */

	/* its call; a Txn has the other requests as its operations */
	enum etcd_method method;
	Etcd__RangeRequest range;
	Etcd__PutRequest put;
	Etcd__DeleteRangeRequest deletion;
	Etcd__TxnRequest txn;
	Etcd__Compare compare, *compares[1];
	Etcd__RequestOp write, read, *ops[2];
	Etcd__CompactionRequest compaction;
	char value[32]; /* unique */
	uint64_t calls, known;
	size_t first_point; /* of the model, after the call began */
	struct sending sent;
	struct instant began;
	bool answered, began_healed;
};

static const struct event_kind etcd_step_kind;

static bool one_in(struct etcd_client *c, uint64_t n)
{
	return random_below(&c->dice, n) == 0;
}

/* ---- requests ---- */

static void draw_keys(struct etcd_client *c, ProtobufCBinaryData *key, ProtobufCBinaryData *end)
{
	*key = proto_data(one_in(c, 3) ? bytes_text(TXNS_PREFIX) : txns_key(&c->dice));
	if (!one_in(c, 3))
		*end = proto_data(one_in(c, 2) ? bytes_of("", 1) : txns_key(&c->dice));
}

static int64_t draw_filter(struct universe *u, struct etcd_client *c)
{
	return one_in(c, 8) ? (int64_t)model_get(&u->model, txns_key(&c->dice), UINT64_MAX).modify : 0;
}

static void draw_etcd_range(struct universe *u, struct etcd_client *c, bool may_be_past)
{
	Etcd__RangeRequest *q = &c->range;

	etcd__range_request__init(q);
	draw_keys(c, &q->key, &q->range_end);
	q->limit = one_in(c, 2) ? 0 : (int64_t)dice_between(&c->dice, 1, 8);
	q->revision = may_be_past && one_in(c, 3) ? (int64_t)txns_revision(u, &c->dice) : 0;
	q->sort_order = (int32_t)random_below(&c->dice, ETCD__SORT_ORDER__DESCEND + 1);
	q->sort_target = one_in(c, 2) ? 0 : (int32_t)random_below(&c->dice, ETCD__SORT_TARGET__BY_VALUE + 1);
	q->serializable = may_be_past && one_in(c, 4);
	q->keys_only = one_in(c, 4);
	q->count_only = one_in(c, 10);
	q->min_create_revision = draw_filter(u, c);
	q->max_create_revision = draw_filter(u, c);
	q->min_mod_revision = draw_filter(u, c);
	q->max_mod_revision = draw_filter(u, c);
}

static void draw_etcd_writes(struct etcd_client *c)
{
	etcd__put_request__init(&c->put);
	c->put.key = proto_data(txns_key(&c->dice));
	c->put.value = proto_data(bytes_text(c->value));
	c->put.lease = one_in(c, 2) ? (int64_t)c->lease : 0;
	c->put.prev_kv = one_in(c, 2);
	etcd__delete_range_request__init(&c->deletion);
	draw_keys(c, &c->deletion.key, &c->deletion.range_end);
	c->deletion.prev_kv = one_in(c, 2);
}

/* As Kubernetes updates: if the key is unchanged, write and read; else only read. Or it reads in both cases. */
static void draw_etcd_txn(struct universe *u, struct etcd_client *c)
{
	size_t writes = !one_in(c, 4);

	draw_etcd_range(u, c, writes == 0);
	etcd__compare__init(&c->compare);
	c->compare.key = c->put.key;
	c->compare.target = ETCD__TARGET__MOD;
	c->compare.operand_case = ETCD__COMPARE__OPERAND_MOD_REVISION;
	c->compare.mod_revision =
	    (int64_t)model_get(&u->model, proto_bytes(c->put.key), UINT64_MAX).modify + one_in(c, 5);
	etcd__request_op__init(&c->read);
	c->write = c->read;
	c->read.request_case = ETCD__REQUEST_OP__REQUEST_RANGE;
	c->read.range = &c->range;
	if (one_in(c, 4)) {
		c->write.request_case = ETCD__REQUEST_OP__REQUEST_DELETE_RANGE;
		c->write.delete_range = &c->deletion;
	} else {
		c->write.request_case = ETCD__REQUEST_OP__REQUEST_PUT;
		c->write.put = &c->put;
	}
	c->compares[0] = &c->compare;
	c->ops[0] = &c->write;
	c->ops[1] = &c->read;
	etcd__txn_request__init(&c->txn);
	c->txn.n_compare = c->txn.n_failure = 1;
	c->txn.compare = c->compares;
	c->txn.n_success = 1 + writes;
	c->txn.success = c->ops + 1 - writes;
	c->txn.failure = c->ops + 1;
}

static enum etcd_method draw_method(struct universe *u, struct etcd_client *c)
{
	static const enum etcd_method usual[] = { RANGE, RANGE, RANGE, PUT, PUT, PUT, TXN, TXN, TXN, DELETE };

	if (u->healed)
		return RANGE;
	if (dice_chance(&c->dice, u->plan.compactions / 4))
		return COMPACT;
	if (u->plan.tenants > 0 && one_in(c, 8))
		return c->lease == 0 ? GRANT : one_in(c, 8) ? REVOKE : KEEP_ALIVE;
	return usual[random_below(&c->dice, countof(usual))];
}

static void begin_etcd_call(struct universe *u, struct etcd_client *c, struct node *n)
{
	Etcd__LeaseGrantRequest grant = ETCD__LEASE_GRANT_REQUEST__INIT;
	Etcd__LeaseId lease = ETCD__LEASE_ID__INIT;
	const struct {
		const char *path;
		const ProtobufCMessage *request;
	} methods[] = {
		[RANGE] = { "/etcdserverpb.KV/Range", &c->range.base },
		[PUT] = { "/etcdserverpb.KV/Put", &c->put.base },
		[DELETE] = { "/etcdserverpb.KV/DeleteRange", &c->deletion.base },
		[TXN] = { "/etcdserverpb.KV/Txn", &c->txn.base },
		[COMPACT] = { "/etcdserverpb.KV/Compact", &c->compaction.base },
		[GRANT] = { "/etcdserverpb.Lease/LeaseGrant", &grant.base },
		[KEEP_ALIVE] = { "/etcdserverpb.Lease/LeaseKeepAlive", &lease.base },
		[REVOKE] = { "/etcdserverpb.Lease/LeaseRevoke", &lease.base },
	};

	c->method = draw_method(u, c);
	snprintf(c->value, sizeof(c->value), "etcd %zu %" PRIu64 ".", c->call->owner, ++c->calls);
	draw_etcd_writes(c);
	if (c->method == TXN)
		draw_etcd_txn(u, c);
	else
		draw_etcd_range(u, c, !u->healed);
	etcd__compaction_request__init(&c->compaction);
	c->compaction.revision = (int64_t)txns_revision(u, &c->dice);
	lease.id = (int64_t)c->lease;
	c->known = u->history.told;
	c->first_point = u->model.point_count;
	c->sent = lease_laws_sending(u, n, c->lease);
	c->sent.timely_term = 0; /* it has some way to go */
	c->answered = false;
	c->began = u->now;
	c->began_healed = u->healed;
	story_note(u, n->number, "gets the call %" PRIu64 " of etcd's client %" PRIu64 ", method %" PRIu64,
	    (uint64_t[6]){ c->calls, c->call->owner, c->method });
	sim_call_begin(c->call, n, methods[c->method].path, one_in(c, 4), methods[c->method].request);
}

static void think_a_while(struct universe *u, struct etcd_client *c)
{
	universe_add(u, dice_span_skewed(&c->dice, span_ms(10), span_ms(300)), &etcd_step_kind, NOBODY,
	    c->call->owner, 0, NULL);
}

static void on_etcd_step(struct universe *u, const struct event *e)
{
	struct etcd_client *c = &u->etcd_clients[e->a];
	struct node *n = grpc_calls_choose(c->call);

	if (n == NULL)
		think_a_while(u, c);
	else
		begin_etcd_call(u, c, n);
}

static const struct event_kind etcd_step_kind = { "etcd client", on_etcd_step };

/* ---- responses ---- */

static void take_etcd_lease(struct universe *u, struct etcd_client *c, const Etcd__LeaseResponse *r)
{
	struct kv_lease told = { .id = (uint64_t)r->id, .ttl_ms = (uint64_t)r->ttl * 1000 };

	if (c->method == GRANT) {
		etcd_law(
		    u, r->id > 0 && r->ttl == 2, "a lease is granted without an id, or for another time");
		c->lease = told.id;
		return;
	}
	etcd_law(u, told.id == c->lease, "a renewal is of another lease");
	if (r->ttl > 0) {
		lease_laws_on_renewed(u, &c->sent, &told);
		u->deeds.cases[CASE_ETCD_RENEWAL]++;
	} else {
		lease_laws_on_refused(u, &c->sent, c->lease);
		c->lease = 0;
	}
}

static void take_header_response(struct universe *u, struct etcd_client *c)
{
	const struct model_point *p = model_last(&u->model);

	if (c->method == COMPACT) {
		etcd_law(u, p->compacted >= (uint64_t)c->compaction.revision, "a compaction has no effect");
		u->deeds.cases[CASE_ETCD_COMPACTION]++;
	} else {
		etcd_law(u, model_live_lease(p, c->lease) == NULL, "a revoked lease lives on");
		c->lease = 0;
	}
}

static void on_etcd_response(struct universe *u, struct sim_call *call, struct bytes message)
{
	static const ProtobufCMessageDescriptor *const types[] = { [RANGE] =
								       &etcd__range_response__descriptor,
		[PUT] = &etcd__put_response__descriptor,
		[DELETE] = &etcd__delete_range_response__descriptor,
		[TXN] = &etcd__txn_response__descriptor,
		[COMPACT] = &etcd__header_response__descriptor,
		[GRANT] = &etcd__lease_response__descriptor,
		[KEEP_ALIVE] = &etcd__lease_response__descriptor,
		[REVOKE] = &etcd__header_response__descriptor };
	struct etcd_client *c = &u->etcd_clients[call->owner];
	struct proto_memory memory = { 0 };
	const void *r = etcd_laws_unpack(u, &memory, types[c->method], message);
	uint64_t revision = 0;

	etcd_law(u, !c->answered, "a call has two responses");
	c->answered = true;
	if (c->method == RANGE)
		revision = etcd_laws_on_range(u, &c->range, r, c->known);
	else if (c->method == PUT)
		revision = etcd_laws_on_put(u, &c->put, r, c->known);
	else if (c->method == DELETE)
		revision = etcd_laws_on_delete(u, &c->deletion, r, c->known);
	else if (c->method == TXN)
		revision = etcd_laws_on_txn(u, &c->txn, r, c->known);
	else if (c->method == GRANT || c->method == KEEP_ALIVE)
		take_etcd_lease(u, c, r);
	else
		take_header_response(u, c);
	u->history.told = MAX(u->history.told, revision);
	proto_memory_free(&memory);
}

/* The other clients' transactions may compare with the value. A node repeats an entry that named an outdated principal. */
static size_t count_entries_with_value(const struct universe *u, const struct etcd_client *c)
{
	size_t count = 0;

	for (size_t i = c->first_point; i < u->model.point_count; i++) {
		struct reader reader = reader_of(blob_bytes(u->model.points[i].entry));
		struct reader result_reader = reader_of(blob_bytes(u->model.points[i].result));
		struct kv_command command;
		struct kv_result result;
		uint32_t number;

		if (!kv_result_get(&result_reader, &result) || access_is_refusal(result.error))
			continue;
		count += kv_command_get(&reader, &command) && !txns_number(command.txn, &number) &&
			 memmem(command.txn.data, command.txn.size, c->value, strlen(c->value)) != NULL;
	}
	return count;
}

static bool is_possible_failure(
    struct universe *u, struct etcd_client *c, enum grpc_code code, const char *why)
{
	uint64_t asked = (uint64_t)(c->method == COMPACT ? c->compaction.revision : c->range.revision);

	switch (code) {
	case GRPC_UNAVAILABLE:
	case GRPC_DEADLINE_EXCEEDED:
		return true;
	case GRPC_RESOURCE_EXHAUSTED:
		if (strstr(why, "database space exceeded") != NULL)
			return u->drawn.faults[FAULT_FULL] || quota_laws_may_refuse(u);
		return strstr(why, "too many requests") != NULL ||
		       (u->plan.small_delete_keys > 0 && (c->method == DELETE || c->method == TXN));
	case GRPC_OUT_OF_RANGE:
		if (strstr(why, "future") != NULL)
			return asked > c->known;
		return asked > 0 && asked <= model_last(&u->model)->revision;
	case GRPC_NOT_FOUND:
		return c->lease != 0 && model_live_lease(model_last(&u->model), c->lease) == NULL;
	default:
		return false;
	}
}

static void on_etcd_call_end(struct universe *u, struct sim_call *call, enum grpc_code code, const char *why)
{
	struct etcd_client *c = &u->etcd_clients[call->owner];

	etcd_law(u, code == GRPC_OK ? c->answered : is_possible_failure(u, c, code, why),
	    "a call ends without a response, and without a reason");
	etcd_law(u, count_entries_with_value(u, c) <= 1, "a write is in the log twice");
	u->deeds.acked += code == GRPC_OK && (c->method == PUT || c->method == DELETE);
	if (code == GRPC_NOT_FOUND)
		c->lease = 0;
	c->served = u->healed && code == GRPC_OK;
	if (!c->served)
		think_a_while(u, c);
}

/* ---- beginning and end ---- */

void etcd_clients_start(struct universe *u)
{
	static const struct sim_call_handlers handlers = { on_etcd_response, on_etcd_call_end };

	/* A sabotage is there to try other laws. */
	if (!u->plan.etcd || u->sabotage != SABOTAGE_NONE)
		return;
	sim_http_start(u);
	u->etcd_clients = xcalloc(ETCD_CLIENTS, sizeof(*u->etcd_clients));
	for (size_t i = 0; i < ETCD_CLIENTS; i++) {
		struct etcd_client *c = &u->etcd_clients[i];

		c->call = grpc_calls_new(u, &handlers, i);
		c->dice = dice_fork(&c->call->dice);
		think_a_while(u, c);
	}
	etcd_watchers_start(u);
}

bool etcd_clients_have_extension(const struct universe *u)
{
	for (size_t i = 0; u->etcd_clients != NULL && i < ETCD_CLIENTS; i++) {
		const struct etcd_client *c = &u->etcd_clients[i];

		if (c->call->node != NULL && !c->began_healed &&
		    sim_http_was_slow_since(c->call->node, c->began) &&
		    !instant_passed(instant_add(c->began, span_ms(DEADLINE_EXTENDED_MS_MAX)), u->now))
			return true;
	}
	return false;
}

bool etcd_clients_are_served(struct universe *u)
{
	for (size_t i = 0; u->etcd_clients != NULL && i < ETCD_CLIENTS; i++)
		if (!u->etcd_clients[i].served && !users_await_admin(u))
			return false;
	return true;
}

void etcd_clients_fini(struct universe *u)
{
	sim_http_fini(u);
	grpc_calls_fini(u);
	etcd_watchers_fini(u);
	free(u->etcd_clients);
}
