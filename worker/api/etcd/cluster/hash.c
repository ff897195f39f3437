#include <stdlib.h>

#include "common/crc.h"
#include "worker/api/etcd/served.h"

/* HashKV. The state hash will not do: it also covers leases, which change without a revision. So this reads the node's own
 * keys at the revision, after its status. */
struct hashing {
	struct pager pager;
	bool has_status;
	uint64_t compacted;
	uint32_t hash;
};

static void free_hashing(void *state)
{
	struct hashing *h = state;

	pager_fini(&h->pager);
	free(h);
}

static enum grpc_code parse_etcd_hash(struct unary_call *c, const void *request)
{
	const Etcd__HashKvRequest *q = request;
	struct hashing *h = xcalloc(1, sizeof(*h));
	struct kv_step all = { .kind = STEP_RANGE };

	if (q->revision > 0) {
		all.flags = KV_REVISION;
		all.revision = (uint64_t)q->revision;
	}
	pager_init(&h->pager, &all, LEVEL_STALE);
	c->state = h;
	c->free_state = free_hashing;
	c->op->kind = REQUEST_STATUS;
	return GRPC_OK;
}

static enum grpc_code hash_page(struct hashing *h, struct unary_call *c, const struct answer *a)
{
	struct buf encoded = { 0 };
	struct kv_record record;
	struct kv_step_result none;
	enum grpc_code code = unary_receive_keys(c, &h->pager, a, &none);

	while (code == GRPC_OK && pager_next_key(&h->pager, &record)) {
		/* The hash is of what etcd has too, and must not confirm a guess of an author. */
		record.byline.size = 0;
		buf_clear(&encoded);
		kv_record_put(&encoded, &record);
		h->hash = crc32c(h->hash, buf_bytes(&encoded));
	}
	buf_free(&encoded);
	return code;
}

static enum grpc_code render_etcd_hash(struct unary_call *c, const struct answer *a)
{
	Etcd__HashKvResponse response = ETCD__HASH_KV_RESPONSE__INIT;
	struct hashing *h = c->state;
	Etcd__Header header;
	enum grpc_code code;

	if (h->has_status && (code = hash_page(h, c, a)) != GRPC_OK)
		return code;
	/* At the revision of a compaction, etcd answers with what that compaction has left in its memory. */
	if (!h->has_status)
		h->compacted = h->pager.step.revision == a->status.compacted ? a->status.compacted_before
									     : a->status.compacted;
	if (!h->has_status || h->pager.page.more) {
		h->has_status = true;
		unary_ask_keys(c, &h->pager, NULL);
		return GRPC_OK;
	}
	header = unary_header(c, h->pager.revision);
	response.header = &header;
	/* JSON would leave a 0 out. Without keys, etcd hashes the name of their bucket. */
	response.hash = h->hash != 0 ? h->hash : crc32c(0, bytes_text("key"));
	response.compact_revision = h->compacted != 0 ? (int64_t)h->compacted : -1;
	response.hash_revision =
	    (int64_t)(h->pager.step.revision != 0 ? h->pager.step.revision : h->pager.revision);
	proto_pack(c->out, &response.base);
	return GRPC_OK;
}

const struct unary etcd_hash_kv = { &etcd__hash_kv_request__descriptor, parse_etcd_hash, render_etcd_hash,
	{ ERR_COMPACTED } };
