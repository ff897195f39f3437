/*
 * The requests of etcd's unary methods, one after the other on one state. Each is a method (u8) and a message.
 *
 * Each operation passes the consensus worker's check. A failure has a text, and changes nothing.
 */
#include <assert.h>

#include "tests/common/etcd_drive.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/kv/kv.h"

static const struct {
	const struct unary *method;
	const ProtobufCMessageDescriptor *response;
} methods[] = {
	{ &etcd_range, &etcd__range_response__descriptor },
	{ &etcd_put, &etcd__put_response__descriptor },
	{ &etcd_delete_range, &etcd__delete_range_response__descriptor },
	{ &etcd_txn, &etcd__txn_response__descriptor },
	{ &etcd_compact, &etcd__header_response__descriptor },
	{ &etcd_lease_grant, &etcd__lease_response__descriptor },
	{ &etcd_lease_revoke, &etcd__header_response__descriptor },
	{ &etcd_lease_time_to_live, &etcd__lease_time_to_live_response__descriptor },
	{ &etcd_lease_leases, &etcd__lease_leases_response__descriptor },
	{ &etcd_hash_kv, &etcd__hash_kv_response__descriptor },
	{ &etcd_alarm, &etcd__alarm_response__descriptor },
	{ &etcd_member_list, &etcd__member_list_response__descriptor },
	{ &etcd_move_leader, &etcd__header_response__descriptor },
	{ &etcd_unlock, &etcd__header_response__descriptor },
	{ &etcd_proclaim, &etcd__header_response__descriptor },
	{ &etcd_resign, &etcd__header_response__descriptor },
	{ &etcd_leader, &etcd__leader_response__descriptor },
	{ &etcd_member_remove, &etcd__member_list_response__descriptor },
};

static void try_etcd_request(struct etcd_drive *d, size_t which, struct bytes message)
{
	struct kv_hash before = kv_state_hash(kv_meta(d->kv)), after;
	struct proto_memory memory = { 0 };
	enum grpc_code code;

	d->authority = message;
	code = etcd_drive_call(d, methods[which].method, message);
	after = kv_state_hash(kv_meta(d->kv));
	if (code == GRPC_OK) {
		const void *response = proto_unpack(&memory, methods[which].response, buf_bytes(&d->out));

		assert(response != NULL);
	} else {
		assert(d->op.why.size > 0 && before.high == after.high && before.low == after.low);
	}
	proto_memory_free(&memory);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes input = bytes_of(data, size);
	struct etcd_drive d;

	etcd_drive_start(&d);
	while (input.size > 0) {
		size_t which = fuzz_byte(&input) % countof(methods);

		try_etcd_request(&d, which, fuzz_next(&input));
	}
	etcd_drive_stop(&d);
	return 0;
}
