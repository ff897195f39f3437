#include "worker/api/etcd/keys/paged_txn.h"

#include <stdlib.h>

#include "worker/api/etcd/keys/range_read.h"
#include "worker/api/etcd/keys/steps.h"
#include "worker/api/etcd/keys/txn_encode.h"

/* The numbers of fields in TxnResponse and ResponseOp. */
enum { FIELD_RESPONSES = 3, FIELD_RANGE = 1, FIELD_TXN = 4 };

/* A range or a txn in the branches that were taken. */
struct txn_item {
	struct range_read *range; /* owned; NULL: it is a txn */
	bool names_revision; /* the client has given the range one */
	bool succeeded; /* of a txn */
	size_t outer; /* the place of the txn around it */
	uint64_t bytes; /* of its response, once all ranges are measured */
};

struct paged_txn {
	struct buf request; /* the encoded Txn */
	enum read_level level;
	struct proto_memory memory; /* holds `decoded` from the outline's read to its answer */
	const Etcd__TxnRequest *decoded;
	bool is_paged; /* the Txn has turned out too large */
	Etcd__Header header; /* with the revision of the outline */
	struct buf items; /* of struct txn_item, in the order of the response; the first is the whole Txn */
	size_t next; /* the item that is being measured or sent */
	size_t measured_held; /* the memory of the ranges that are measured */
	bool is_measured;
};

static size_t count_txn_items(const struct paged_txn *t)
{
	return t->items.size / sizeof(struct txn_item);
}

static struct txn_item *txn_item_at(const struct paged_txn *t, size_t place)
{
	return (struct txn_item *)t->items.data + place;
}

static void free_paged_txn(void *state)
{
	struct paged_txn *t = state;

	for (size_t i = 0; i < count_txn_items(t); i++)
		range_read_free(txn_item_at(t, i)->range);
	proto_memory_free(&t->memory);
	buf_free(&t->request);
	buf_free(&t->items);
	free(t);
}

void paged_txn_keep(struct unary_call *c, const Etcd__TxnRequest *q)
{
	struct paged_txn *t = xcalloc(1, sizeof(*t));

	proto_pack(&t->request, &q->base);
	t->level = c->op->level;
	c->state = t;
	c->free_state = free_paged_txn;
	c->held = t->request.size;
}

bool paged_txn_applies(const struct unary_call *c, const struct answer *a)
{
	const struct paged_txn *t = c->state;

	return t != NULL && (t->is_paged || a->result.error == ERR_TOO_LARGE);
}

/* --- the outline --- */

/* Returns NULL if the txns that were decoded so far need too much memory together. */
static const Etcd__TxnRequest *decode_kept_txn(struct paged_txn *t, struct bytes encoded)
{
	return proto_unpack(&t->memory, &etcd__txn_request__descriptor, encoded);
}

static enum grpc_code ask_for_outline(struct paged_txn *t, struct unary_call *c)
{
	struct txn_tally tally;

	t->is_paged = true;
	if ((t->decoded = decode_kept_txn(t, buf_bytes(&t->request))) == NULL)
		return etcd_fail(&c->op->why, ETCD_TOO_LARGE);
	c->op->kind = REQUEST_READ;
	c->op->level = t->level;
	c->asks = true;
	return etcd_encode_txn(c, t->decoded, TXN_OUTLINE, &tally);
}

/* The request was checked when the whole Txn was encoded. */
static void plan_range(struct paged_txn *t, struct operation *op, Etcd__RangeRequest q, size_t outer)
{
	struct txn_item item = { .names_revision = q.revision > 0, .outer = outer };
	struct kv_selection selection;
	struct kv_step step;

	/* The past is the same on every node, so it needs no round with the leader. */
	q.serializable = true;
	if (!item.names_revision)
		q.revision = t->header.revision;
	etcd_range_step(op, &q, &step, &selection);
	item.range = range_read_new(&q, &step, &selection, true);
	buf_append(&t->items, bytes_of(&item, sizeof(item)));
}

/* Adds the txn and all that its branch has. Returns false if decoding that needs too much memory. */
static bool plan_branch(struct paged_txn *t, struct operation *op, const Etcd__TxnRequest *q,
    const struct kv_result *outline, size_t outer)
{
	struct txn_item item = { .succeeded = outline->error == ERR_OK && !outline->otherwise,
		.outer = outer };
	Etcd__RequestOp **ops = item.succeeded ? q->success : q->failure;
	size_t count = item.succeeded ? q->n_success : q->n_failure, place = count_txn_items(t);
	struct reader nested_outlines = reader_of(outline->steps);

	buf_append(&t->items, bytes_of(&item, sizeof(item)));
	for (size_t i = 0; i < count; i++) {
		const Etcd__TxnRequest *nested;
		struct kv_step_result step = { 0 };
		struct kv_result result;
		struct reader r;

		if (ops[i]->request_case != ETCD__REQUEST_OP__REQUEST_TXN) {
			plan_range(t, op, *ops[i]->range, place);
			continue;
		}
		nested = decode_kept_txn(t, proto_bytes(ops[i]->txn));
		proto_memory_release(&t->memory, ops[i]->txn);
		kv_step_result_get(&nested_outlines, &step);
		r = reader_of(step.records);
		kv_result_get(&r, &result);
		if (nested == NULL || !plan_branch(t, op, nested, &result, place))
			return false;
	}
	return true;
}

/* --- the response --- */

/* Returns the fields that precede the records or the responses. As in etcd, the header of a nested txn is empty. A range's header
 * has the same number as a txn's. */
static Etcd__TxnResponse make_item_head(struct paged_txn *t, size_t place)
{
	static Etcd__Header empty = ETCD__HEADER__INIT;
	const struct txn_item *item = txn_item_at(t, place);
	Etcd__TxnResponse head = ETCD__TXN_RESPONSE__INIT;

	head.header = place == 0 || item->range != NULL ? &t->header : &empty;
	head.succeeded = item->succeeded;
	return head;
}

/* Inner items follow their txn, so going backwards finds each size before it is needed. */
static void add_up_txn_items(struct paged_txn *t)
{
	for (size_t i = count_txn_items(t); i-- > 0;) {
		struct txn_item *item = txn_item_at(t, i);
		Etcd__TxnResponse head = make_item_head(t, i);

		item->bytes += protobuf_c_message_get_packed_size(&head.base);
		if (item->range != NULL)
			item->bytes += range_read_rest(item->range);
		if (i > 0)
			txn_item_at(t, item->outer)->bytes +=
			    proto_field_bytes(proto_field_bytes(item->bytes));
	}
}

/* Goes on to the next range that needs a read, or to the end. */
static void send_txn_items(struct paged_txn *t, struct unary_call *c)
{
	for (; t->next < count_txn_items(t); t->next++) {
		const struct txn_item *item = txn_item_at(t, t->next);
		Etcd__TxnResponse head = make_item_head(t, t->next);

		if (t->next > 0) {
			proto_begin_field(c->out, FIELD_RESPONSES, proto_field_bytes(item->bytes));
			proto_begin_field(c->out, item->range != NULL ? FIELD_RANGE : FIELD_TXN, item->bytes);
		}
		proto_pack(c->out, &head.base);
		if (item->range != NULL)
			range_read_send(item->range, c);
		if (c->asks)
			return;
	}
}

static enum grpc_code measure_txn_items(struct paged_txn *t, struct unary_call *c)
{
	enum grpc_code code;

	for (; t->next < count_txn_items(t); t->next++)
		if (txn_item_at(t, t->next)->range != NULL) {
			range_read_ask(txn_item_at(t, t->next)->range, c);
			return GRPC_OK;
		}
	add_up_txn_items(t);
	if ((code = unary_announce(c, txn_item_at(t, 0)->bytes)) != GRPC_OK)
		return code;
	t->is_measured = true;
	t->next = 0;
	send_txn_items(t, c);
	return GRPC_OK;
}

static enum grpc_code on_outline(struct paged_txn *t, struct unary_call *c, const struct answer *a)
{
	if (a->error != ERR_OK && a->error != ERR_CONDITION)
		return etcd_fail_for(&c->op->why, a);
	t->header = unary_header(c, a->result.revision);
	c->spared = a->result.revision;
	if (!plan_branch(t, c->op, t->decoded, &a->result, 0))
		return etcd_fail(&c->op->why, ETCD_TOO_LARGE);
	proto_memory_free(&t->memory);
	buf_free(&t->request);
	t->decoded = NULL;
	return measure_txn_items(t, c);
}

static enum grpc_code on_paged_range(struct paged_txn *t, struct unary_call *c, const struct answer *a)
{
	const struct txn_item *item = txn_item_at(t, t->next);
	enum grpc_code code = range_read_receive(item->range, c, a);

	if (code == GRPC_OUT_OF_RANGE && !item->names_revision)
		return etcd_fail_with(&c->op->why, GRPC_UNAVAILABLE,
		    "the revision of this txn was dropped while it was read ([window]); repeat it");
	if (code != GRPC_OK)
		return code;
	c->held = t->items.size + t->measured_held + (t->is_measured ? 0 : range_read_held(item->range));
	if (c->asks)
		return GRPC_OK;
	t->next++;
	if (t->is_measured) {
		send_txn_items(t, c);
		return GRPC_OK;
	}
	t->measured_held += range_read_held(item->range);
	return measure_txn_items(t, c);
}

enum grpc_code paged_txn_render(struct unary_call *c, const struct answer *a)
{
	struct paged_txn *t = c->state;

	if (!t->is_paged)
		return ask_for_outline(t, c);
	return t->decoded != NULL ? on_outline(t, c, a) : on_paged_range(t, c, a);
}
