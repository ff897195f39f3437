#include <assert.h>

#include "common/crc.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/etcdfile/members.h"

static void load_store(struct etcd_members *all, struct bytes json, struct v2_keys *keys)
{
	Etcd__RaftSnapshot inner = ETCD__RAFT_SNAPSHOT__INIT;
	Etcd__SnapFile outer = ETCD__SNAP_FILE__INIT;
	struct buf packed = { 0 }, file = { 0 };

	inner.data = field_of(json);
	outer.data = field_of(message_pack(&inner.base, &packed));
	outer.crc = crc32c(0, buf_bytes(&packed));
	etcd_members_load(all, message_pack(&outer.base, &file), keys);
	buf_free(&packed);
	buf_free(&file);
}

static void replay_v2_request(struct v2_keys *keys, struct bytes item)
{
	Etcd__V2Request *q = etcd__v2_request__unpack(NULL, item.size, item.data);
	const uint64_t before = v2_keys_count(keys);
	const int64_t now_ns = keys->now_ns;

	if (q != NULL)
		v2_keys_replay(keys, item.size, q);
	assert(keys->now_ns < now_ns || v2_keys_count(keys) <= before + 1);
	message_free(q);
}

static void take_item(struct etcd_members *all, struct bytes item, struct v2_keys *keys)
{
	const uint8_t kind = fuzz_byte(&item);
	Etcd__MemberEntry *entry = NULL;

	if (kind == 1)
		etcd_members_change(all, item);
	else if (kind == 2)
		load_store(all, item, keys);
	else if (kind == 3)
		etcd_members_load(all, item, keys);
	else if (kind == 4)
		replay_v2_request(keys, item);
	else if ((entry = message_unpack(all->work, &etcd__member_entry__descriptor, item)) != NULL)
		etcd_members_publish(all, entry);
	message_free(entry);
}

/* etcd's files .snap and its entries about members and keys of v2. Each member has an id of its own. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct file_work w = { 0 };
	struct etcd_members all = { .work = &w, .learners_max = 1 };
	struct v2_keys keys = { 0 };

	for (struct bytes input = bytes_of(data, size); input.size > 0 && w.error == ERR_OK;)
		take_item(&all, fuzz_next(&input), &keys);
	for (size_t i = 0; i < all.count; i++)
		assert(all.list[i].id != 0 && etcd_members_find(&all, all.list[i].id) == &all.list[i]);
	assert((w.error == ERR_OK) == (w.why.size == 0));
	etcd_members_fini(&all);
	v2_keys_fini(&keys);
	buf_free(&w.why);
	return 0;
}
