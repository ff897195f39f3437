#include "ctl/etcd/leases.h"

#include <sys/param.h>

#include "common/wire.h"
#include "ctl/etcd/keyspace.h"

/* etcd tells the time to live of one lease in each call. */
#define CALLS_AT_ONCE 64
#define ENDED_TTL_S 2
#define ID_BYTES sizeof(uint64_t)

static enum err list_etcd_leases(struct etcd_client *client, struct copy *c, struct buf *ids)
{
	Etcd__Empty request = ETCD__EMPTY__INIT;
	enum call_result outcome = CALL_FAILURE;
	enum err e = ERR_OK;

	while (outcome == CALL_FAILURE) {
		struct etcd_call *call = etcd_call_start(client, METHOD_LEASES, &request.base);
		struct response_piece piece;

		buf_clear(ids);
		while (e == ERR_OK && (outcome = etcd_call_receive(call, &piece)) == CALL_PIECE) {
			const Etcd__LeaseLeasesResponse *response = piece.message;

			for (size_t i = 0; e == ERR_OK && i < response->n_leases; i++) {
				wire_put_u64(ids, (uint64_t)response->leases[i]->id);
				e = copy_check_lease(c, response->leases[i]->id, ids->size / ID_BYTES);
			}
		}
		etcd_call_end(call);
	}
	return e;
}

enum err etcd_leases_check(struct etcd_client *client, struct copy *c)
{
	SCOPED_BUF ids = { 0 };

	return list_etcd_leases(client, c, &ids);
}

/* False after a failure. *ttl_s is 0 for a lease that has ended. */
static bool receive_granted_ttl(struct etcd_call *call, int64_t *ttl_s)
{
	struct response_piece piece;
	enum call_result outcome;

	*ttl_s = 0;
	while ((outcome = etcd_call_receive(call, &piece)) == CALL_PIECE)
		*ttl_s = ((const Etcd__LeaseTimeToLiveResponse *)piece.message)->granted_ttl;
	return outcome == CALL_END;
}

/* Asks for the first few leases, and removes those from *ids that were answered. */
static enum err copy_some_leases(struct etcd_client *client, struct copy *c, struct bytes *ids)
{
	size_t count = MIN(ids->size / ID_BYTES, CALLS_AT_ONCE);
	struct etcd_call *calls[CALLS_AT_ONCE];
	enum err e = ERR_OK;
	int64_t ttl_s;

	for (size_t i = 0; i < count; i++) {
		Etcd__LeaseTimeToLiveRequest request = ETCD__LEASE_TIME_TO_LIVE_REQUEST__INIT;

		request.id = (int64_t)wire_load_u64(ids->data + i * ID_BYTES);
		calls[i] = etcd_call_start(client, METHOD_TIME_TO_LIVE, &request.base);
	}
	for (size_t i = 0; e == ERR_OK && i < count && receive_granted_ttl(calls[i], &ttl_s); i++) {
		if (ttl_s != 0)
			e = copy_lease(c, (int64_t)wire_load_u64(ids->data), ttl_s);
		*ids = bytes_from(*ids, ID_BYTES);
	}
	for (size_t i = 0; i < count; i++)
		etcd_call_end(calls[i]);
	return e;
}

/* A lease that etcd lacks is left out. */
static enum err copy_listed_leases(struct etcd_client *client, struct copy *c, struct bytes ids)
{
	enum err e = ERR_OK;

	while (e == ERR_OK && ids.size > 0)
		e = copy_some_leases(client, c, &ids);
	return e;
}

static enum err list_missing_leases(struct copy *c, struct buf *ids)
{
	uint64_t id = 0;
	enum err e;

	buf_clear(ids);
	while ((e = builder_next_missing_lease(c->builder, &id)) == ERR_OK && id != 0)
		wire_put_u64(ids, id);
	return e;
}

/* The end of a lease deletes all its keys. So if one is left, etcd has lost the lease, and keeps them for ever. */
static enum err settle_missing_lease(struct etcd_client *client, struct copy *c, uint64_t id)
{
	struct buf keys = { 0 };
	const enum err e = builder_list(c->builder, id, (struct range){ 0 }, &keys);
	bool is_lost = false;

	for (struct reader r = reader_of(buf_bytes(&keys)); !is_lost && r.left > 0;)
		is_lost = keyspace_still_has(client, wire_get_bytes(&r), c->revision);
	buf_free(&keys);
	if (e != ERR_OK)
		return e;
	return is_lost ? builder_detach(c->builder, id, &c->orphans)
		       : copy_lease(c, (int64_t)id, ENDED_TTL_S);
}

enum err etcd_leases_copy(struct etcd_client *client, struct copy *c)
{
	SCOPED_BUF ids = { 0 };
	enum err e;

	/* The list is that of one member, which may lag. The time to live comes from the leader. */
	if ((e = list_etcd_leases(client, c, &ids)) == ERR_OK &&
	    (e = copy_listed_leases(client, c, buf_bytes(&ids))) == ERR_OK &&
	    (e = list_missing_leases(c, &ids)) == ERR_OK)
		e = copy_listed_leases(client, c, buf_bytes(&ids));
	for (uint64_t id = 0;
	    e == ERR_OK && (e = builder_next_missing_lease(c->builder, &id)) == ERR_OK && id != 0;)
		e = settle_missing_lease(client, c, id);
	return e;
}
