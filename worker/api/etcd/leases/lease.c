#include <stdlib.h>

#include "worker/api/etcd/leases/grace.h"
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

	if (q->id == 0)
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

/* --- the methods that read in pages --- */

struct lease_read {
	struct pager pager;
	/* LeaseTimeToLive: */
	int64_t id;
	bool keys;
	size_t key_bytes; /* in the response so far */
	/* LeaseLeases: */
	struct buf ends; /* of struct kv_lease_end */
};

static void free_lease_read(void *state)
{
	struct lease_read *l = state;

	pager_fini(&l->pager);
	buf_free(&l->ends);
	free(l);
}

static struct lease_read *begin_lease_read(struct unary_call *c, const struct kv_step *step)
{
	struct lease_read *l = c->state = xcalloc(1, sizeof(*l));

	c->free_state = free_lease_read;
	pager_init(&l->pager, step, LEVEL_LINEARIZABLE);
	return l;
}

static enum grpc_code ask_lease_page(struct unary_call *c, const struct lease_read *l)
{
	pager_ask(&l->pager, NULL, c->op);
	if (l->pager.step.options == KV_IF_PUBLIC)
		c->op->login_rule = LOGIN_EVER;
	c->asks = true;
	return GRPC_OK;
}

/* --- LeaseTimeToLive --- */

static enum grpc_code parse_etcd_time_to_live(struct unary_call *c, const void *request)
{
	const Etcd__LeaseTimeToLiveRequest *q = request;
	struct kv_step step = make_lease_step(STEP_GET_LEASE, (uint64_t)q->id);
	struct lease_read *l;

	step.limit = q->keys ? 0 : 1;
	step.flags |= !q->keys ? KV_KEYS_ONLY : 0;
	step.options = !q->keys && grace_is_given(c->node) ? KV_IF_PUBLIC : 0;
	l = begin_lease_read(c, &step);
	l->id = q->id;
	l->keys = q->keys;
	if (q->id != 0)
		return ask_lease_page(c, l);
	/* No lease has such an id. A read without steps gives the revision for the header. */
	c->op->kind = REQUEST_READ;
	operation_begin_steps(c->op);
	operation_end(c->op);
	return GRPC_OK;
}

static void put_lease_keys(struct pager *pager, struct buf *out)
{
	struct kv_record record;

	while (pager_next_key(pager, &record)) {
		Etcd__LeaseTimeToLiveResponse part = ETCD__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
		ProtobufCBinaryData key = proto_data(record.key);

		part.n_keys = 1;
		part.keys = &key;
		proto_pack(out, &part.base);
	}
}

static enum grpc_code render_etcd_time_to_live(struct unary_call *c, const struct answer *a)
{
	Etcd__LeaseTimeToLiveResponse response = ETCD__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
	Etcd__Header header = unary_header(c, a->result.revision);
	struct lease_read *l = c->state;
	size_t start = c->out->size - l->key_bytes;
	struct kv_lease lease;

	response.header = &header;
	response.id = l->id;
	pager_receive(&l->pager, &a->result);
	/* Each page begins with the lease itself. */
	if (a->error != ERR_OK || !kv_lease_get(&l->pager.records, &lease)) {
		c->out->size = start;
		response.ttl = -1;
	} else {
		if (l->keys)
			put_lease_keys(&l->pager, c->out);
		l->key_bytes = c->out->size - start;
		if (l->keys && l->pager.page.more)
			return ask_lease_page(c, l);
		response.ttl = (int64_t)(lease.left_ms / 1000);
		response.granted_ttl = (int64_t)(lease.ttl_ms / 1000);
	}
	proto_pack(c->out, &response.base);
	return GRPC_OK;
}

const struct unary etcd_lease_time_to_live = { &etcd__lease_time_to_live_request__descriptor,
	parse_etcd_time_to_live, render_etcd_time_to_live, { ERR_NO_LEASE } };

/* --- LeaseLeases: the pages come in the order of ids, but etcd lists the lease first that ends first --- */

static enum grpc_code parse_etcd_leases(struct unary_call *c, const void *request)
{
	struct kv_step step = make_lease_step(STEP_LIST_LEASES, 0);

	(void)request;
	step.flags |= KV_KEYS_ONLY;
	return ask_lease_page(c, begin_lease_read(c, &step));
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

static enum grpc_code render_etcd_leases(struct unary_call *c, const struct answer *a)
{
	struct lease_read *l = c->state;
	struct kv_lease_end end;

	pager_receive(&l->pager, &a->result);
	while (pager_next_lease(&l->pager, &end))
		buf_append(&l->ends, bytes_of(&end, sizeof(end)));
	c->held = l->ends.size;
	if (l->pager.page.more)
		return ask_lease_page(c, l);
	put_leases_by_end(&l->ends, c->out);
	unary_put_header(c, a->result.revision);
	return GRPC_OK;
}

const struct unary etcd_lease_leases = { &etcd__empty__descriptor, parse_etcd_leases, render_etcd_leases,
	{ 0 } };
