#include <stdlib.h>

#include "worker/api/etcd/served.h"

/* etcd raises a shorter time to live to this, with its default timeouts. */
#define TTL_S_LEAST 2

static struct kv_step make_lease_step(enum kv_step_kind kind, uint64_t id)
{
	return (struct kv_step){ .kind = (uint8_t)kind, .flags = KV_EXTENDED, .lease = id };
}

static enum grpc_code parse_etcd_grant(struct unary_call *c, const void *request)
{
	const Etcd__LeaseGrantRequest *q = request;
	struct kv_step step = make_lease_step(STEP_GRANT, (uint64_t)q->id);

	if (q->ttl > (int64_t)(KV_GRANT_TTL_MS_MAX / 1000))
		return etcd_fail(&c->op->why, ETCD_TTL_TOO_LARGE);
	if (q->id < 0)
		return etcd_fail_with(
		    &c->op->why, GRPC_INVALID_ARGUMENT, "the id of a lease must not be negative");
	step.ttl_ms = (uint64_t)(q->ttl > TTL_S_LEAST ? q->ttl : TTL_S_LEAST) * 1000;
	operation_of_step(c->op, REQUEST_WRITE, &step);
	return GRPC_OK;
}

static enum grpc_code render_etcd_grant(struct unary_call *c, const struct answer *a)
{
	Etcd__LeaseResponse response = ETCD__LEASE_RESPONSE__INIT;
	Etcd__Header header = unary_header(c, a->result.revision);
	struct reader r = reader_of(unary_first_step(a).records);
	struct kv_lease lease;

	kv_lease_get(&r, &lease);
	response.header = &header;
	response.id = (int64_t)lease.id;
	response.ttl = (int64_t)(lease.ttl_ms / 1000);
	proto_pack(c->out, &response.base);
	return GRPC_OK;
}

const struct unary etcd_lease_grant = { &etcd__lease_grant_request__descriptor, parse_etcd_grant,
	render_etcd_grant, { ERR_OK } };

static enum grpc_code parse_etcd_revoke(struct unary_call *c, const void *request)
{
	const Etcd__LeaseId *q = request;
	struct kv_step step = make_lease_step(STEP_REVOKE, (uint64_t)q->id);

	if (q->id <= 0)
		return etcd_fail(&c->op->why, ETCD_NO_LEASE);
	operation_of_step(c->op, REQUEST_WRITE, &step);
	return GRPC_OK;
}

static enum grpc_code render_etcd_revoke(struct unary_call *c, const struct answer *a)
{
	unary_put_header(c, a->result.revision);
	return GRPC_OK;
}

const struct unary etcd_lease_revoke = { &etcd__lease_id__descriptor, parse_etcd_revoke, render_etcd_revoke,
	{ ERR_OK } };

/* --- LeaseTimeToLive --- */

struct lease_query {
	int64_t id;
	bool keys;
	size_t key_bytes; /* in the response so far */
};

static void ask_lease_page(struct unary_call *c, const struct lease_query *query, struct bytes after)
{
	struct kv_step step = make_lease_step(STEP_GET_LEASE, (uint64_t)query->id);

	step.after = after;
	step.limit = query->keys ? 0 : 1;
	c->asks = true;
	c->op->kind = REQUEST_READ;
	operation_begin_steps(c->op);
	/* No lease has another id, but the header needs the revision. */
	if (query->id > 0)
		kv_step_put(&c->op->txn, &step);
	operation_end(c->op);
}

static enum grpc_code parse_etcd_time_to_live(struct unary_call *c, const void *request)
{
	const Etcd__LeaseTimeToLiveRequest *q = request;
	struct lease_query *query = xmalloc(sizeof(*query));

	*query = (struct lease_query){ .id = q->id, .keys = q->keys };
	c->state = query;
	c->free_state = free;
	ask_lease_page(c, query, (struct bytes){ NULL, 0 });
	return GRPC_OK;
}

/* Returns the last key. */
static struct bytes put_lease_keys(struct reader *records, struct buf *out)
{
	struct kv_record record = { 0 };

	while (records->left > 0 && kv_record_get(records, &record)) {
		Etcd__LeaseTimeToLiveResponse part = ETCD__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
		ProtobufCBinaryData key = proto_data(record.key);

		part.n_keys = 1;
		part.keys = &key;
		proto_pack(out, &part.base);
	}
	return record.key;
}

static enum grpc_code render_etcd_time_to_live(struct unary_call *c, const struct answer *a)
{
	Etcd__LeaseTimeToLiveResponse response = ETCD__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
	Etcd__Header header = unary_header(c, a->result.revision);
	struct kv_step_result step = unary_first_step(a);
	struct reader r = reader_of(step.records);
	struct lease_query *query = c->state;
	size_t start = c->out->size - query->key_bytes;
	struct kv_lease lease;

	response.header = &header;
	response.id = query->id;
	if (a->error == ERR_NO_LEASE || !kv_lease_get(&r, &lease)) {
		c->out->size = start;
		response.ttl = -1;
	} else {
		struct bytes last = query->keys ? put_lease_keys(&r, c->out) : (struct bytes){ NULL, 0 };

		query->key_bytes = c->out->size - start;
		if (query->keys && step.more) {
			ask_lease_page(c, query, last);
			return GRPC_OK;
		}
		response.ttl = (int64_t)(lease.left_ms / 1000);
		response.granted_ttl = (int64_t)(lease.ttl_ms / 1000);
	}
	proto_pack(c->out, &response.base);
	return GRPC_OK;
}

const struct unary etcd_lease_time_to_live = { &etcd__lease_time_to_live_request__descriptor,
	parse_etcd_time_to_live, render_etcd_time_to_live, { ERR_NO_LEASE } };

/* --- LeaseLeases: the pages come in the order of ids, but etcd lists the lease first that ends first --- */

struct lease_listing {
	struct buf ends; /* of struct kv_lease_end */
	bool
	    exact; /* the pages have kv_lease_end. Below feature level 9 they tell only the time that is left */
};

static void free_lease_listing(void *state)
{
	struct lease_listing *l = state;

	buf_free(&l->ends);
	free(l);
}

static enum grpc_code ask_leases_above(struct unary_call *c, uint64_t id)
{
	const struct lease_listing *l = c->state;
	struct kv_step step = make_lease_step(STEP_LIST_LEASES, id);

	if (l->exact)
		step.flags |= KV_KEYS_ONLY;
	c->asks = true;
	operation_of_step(c->op, REQUEST_READ, &step);
	return GRPC_OK;
}

static enum grpc_code parse_etcd_leases(struct unary_call *c, const void *request)
{
	struct lease_listing *l = xmalloc(sizeof(*l));

	(void)request;
	*l = (struct lease_listing){ .exact = true };
	c->state = l;
	c->free_state = free_lease_listing;
	return ask_leases_above(c, 0);
}

/* etcd's clock is finer, so there the leases of one millisecond end in the order of their grants. */
static int compare_lease_ends(const void *first, const void *second)
{
	const struct kv_lease_end *a = first, *b = second;

	if (a->deadline_ms != b->deadline_ms)
		return a->deadline_ms < b->deadline_ms ? -1 : 1;
	if (a->written != b->written)
		return a->written < b->written ? -1 : 1;
	return (a->id > b->id) - (a->id < b->id);
}

static void put_leases_by_end(struct buf *listed, struct buf *out)
{
	struct kv_lease_end *all = (struct kv_lease_end *)listed->data;
	size_t count = listed->size / sizeof(*all);

	if (count > 0)
		qsort(all, count, sizeof(*all), compare_lease_ends);
	for (size_t i = 0; i < count; i++) {
		Etcd__LeaseLeasesResponse part = ETCD__LEASE_LEASES_RESPONSE__INIT;
		Etcd__LeaseId item = ETCD__LEASE_ID__INIT, *list = &item;

		item.id = (int64_t)all[i].id;
		part.n_leases = 1;
		part.leases = &list;
		proto_pack(out, &part.base);
	}
}

static bool get_lease_end(struct reader *r, bool exact, struct kv_lease_end *out)
{
	struct kv_lease lease;

	if (exact)
		return kv_lease_end_get(r, out);
	if (!kv_lease_get(r, &lease))
		return false;
	*out = (struct kv_lease_end){ .id = lease.id, .deadline_ms = lease.left_ms };
	return true;
}

static enum grpc_code render_etcd_leases(struct unary_call *c, const struct answer *a)
{
	struct kv_step_result step = unary_first_step(a);
	struct reader r = reader_of(step.records);
	struct lease_listing *l = c->state;
	struct kv_lease_end end = { 0 };

	if (a->error == ERR_VERSION && l->exact) {
		l->exact = false;
		buf_clear(&l->ends);
		return ask_leases_above(c, 0);
	}
	if (a->error != ERR_OK)
		return etcd_fail_for(&c->op->why, a);
	/* One behind `count` only tells where the page ends. */
	for (uint64_t i = 0; r.left > 0 && get_lease_end(&r, l->exact, &end) && i < step.count; i++)
		buf_append(&l->ends, bytes_of(&end, sizeof(end)));
	c->held = l->ends.size;
	if (step.more)
		return ask_leases_above(c, end.id);
	put_leases_by_end(&l->ends, c->out);
	unary_put_header(c, a->result.revision);
	return GRPC_OK;
}

const struct unary etcd_lease_leases = { &etcd__empty__descriptor, parse_etcd_leases, render_etcd_leases,
	{ ERR_VERSION } };
