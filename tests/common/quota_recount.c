#include "tests/common/quota_recount.h"

#include "worker/kv/quota/quotas.h"
#include "worker/kv/state.h"

struct recount {
	const struct quota *quota;
	uint64_t bytes, keys;
};

static bool on_recounted_key(void *arg, struct bytes key, struct bytes row)
{
	struct recount *sum = arg;
	const struct bytes end = sum->quota->record.uncounted;
	struct record record;

	if (!bytes_begins(key, sum->quota->prefix) || (end.size > 0 && bytes_compare(key, end) >= 0))
		return false;
	record_get(row, &record);
	sum->bytes += key.size + record.content_type.size + record.value_size;
	sum->keys++;
	return true;
}

bool quota_use_is_recounted(struct kv *kv)
{
	for (size_t i = 0; i < kv->meta.quotas.count; i++) {
		struct recount sum = { .quota = quota_at(kv->quotas, i) };

		if (table_scan(kv->table, TABLE_KEYS, sum.quota->prefix, on_recounted_key, &sum) != ERR_OK ||
		    sum.bytes != sum.quota->record.used_bytes || sum.keys != sum.quota->record.used_keys)
			return false;
	}
	return true;
}
