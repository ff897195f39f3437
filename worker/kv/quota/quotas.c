#include "worker/kv/quota/quotas.h"

#include <stdlib.h>
#include <string.h>

#include "common/soft_assert.h"
#include "worker/kv/state.h"

struct quotas {
	struct quota *state;
	struct quota **sorted; /* the others, by prefix */
	size_t count, prefix_bytes;
	size_t counting; /* quotas with uncounted keys, the state quota included */
	bool is_linked; /* every `outer` is right */
	bool has_alarm;
	struct alarm_record alarm;
};

/* --- questions --- */

bool quota_is_row(struct bytes key)
{
	return bytes_begins(key, bytes_text(QUOTA_ROW_STATE));
}

/* Returns how many prefixes sort at or before the key. */
static size_t count_prefixes_up_to(const struct quotas *all, struct bytes key)
{
	size_t low = 0;
	size_t high = all->count;

	while (low < high) {
		const size_t middle = low + ((high - low) / 2);

		if (bytes_compare(all->sorted[middle]->prefix, key) <= 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* A prefix of the key also begins every text that sorts between the two. So it is among the quotas around the last such text. */
static struct quota *find_enclosing_quota(const struct quotas *all, size_t earlier, struct bytes key)
{
	struct quota *quota = earlier > 0 ? all->sorted[earlier - 1] : all->state;

	while (quota != NULL && !bytes_begins(key, quota->prefix))
		quota = quota->outer;
	return quota;
}

struct quota *quota_around(const struct quotas *all, struct bytes key)
{
	return find_enclosing_quota(all, count_prefixes_up_to(all, key), key);
}

struct quota *quota_of_state(const struct quotas *all)
{
	return all->state;
}

struct quota *quota_of_prefix(const struct quotas *all, struct bytes prefix)
{
	const size_t end = count_prefixes_up_to(all, prefix);

	return end > 0 && bytes_equal(all->sorted[end - 1]->prefix, prefix) ? all->sorted[end - 1] : NULL;
}

struct quota *quota_at(const struct quotas *all, size_t position)
{
	if (all->state != NULL && position-- == 0)
		return all->state;
	return position < all->count ? all->sorted[position] : NULL;
}

const struct alarm_record *quotas_alarm(const struct quotas *all)
{
	return all->has_alarm ? &all->alarm : NULL;
}

bool quota_encloses(const struct quota *quota, const struct quota *inner)
{
	return inner != NULL && bytes_begins(inner->prefix, quota->prefix);
}

bool quotas_have_room(const struct quotas *all, struct bytes prefix)
{
	return all->count < KV_QUOTAS_MAX && all->prefix_bytes + prefix.size <= KV_QUOTA_PREFIX_BYTES_MAX;
}

struct kv_quota quota_to_message(struct bytes prefix, const struct quota_record *record)
{
	return (struct kv_quota){
		.prefix = prefix,
		.number = record->number,
		.max_bytes = record->max_bytes,
		.max_keys = record->max_keys,
		.used_bytes = record->used_bytes,
		.used_keys = record->used_keys,
		.counting = record->uncounted.size > 0,
	};
}

/* --- changes --- */

static struct quota *add_quota(struct quotas *all, struct bytes row_key, struct bytes prefix, bool is_state)
{
	struct quota *quota = xcalloc(1, sizeof(*quota) + row_key.size);
	const size_t position = count_prefixes_up_to(all, prefix);

	memcpy(quota->text, row_key.data, row_key.size);
	quota->row_key = bytes_of(quota->text, row_key.size);
	quota->prefix = bytes_of(quota->text + row_key.size - prefix.size, prefix.size);
	all->is_linked = false;
	if (is_state)
		return all->state = quota;
	all->sorted = xreallocarray(all->sorted, all->count + 1, sizeof(struct quota *));
	for (size_t i = all->count++; i > position; i--)
		all->sorted[i] = all->sorted[i - 1];
	all->prefix_bytes += prefix.size;
	return all->sorted[position] = quota;
}

static void remove_quota(struct quotas *all, struct quota *quota)
{
	if (quota == all->state) {
		all->state = NULL;
	} else {
		for (size_t i = count_prefixes_up_to(all, quota->prefix); i < all->count; i++)
			all->sorted[i - 1] = all->sorted[i];
		all->count--;
		all->prefix_bytes -= quota->prefix.size;
	}
	all->is_linked = false;
	buf_free(&quota->encoded);
	free(quota);
}

static enum err set_quota_row(struct quotas *all, struct bytes key, struct bytes record)
{
	const bool is_state = bytes_equal(key, bytes_text(QUOTA_ROW_STATE));
	const size_t head = is_state ? key.size : strlen(QUOTA_ROW_PREFIX);
	struct bytes prefix;
	struct quota *quota;
	enum err e;

	if (bytes_equal(key, bytes_text(QUOTA_ROW_ALARM))) {
		all->has_alarm = record.size > 0;
		return all->has_alarm ? alarm_record_get(record, &all->alarm) : ERR_OK;
	}
	if (!is_state && !bytes_begins(key, bytes_text(QUOTA_ROW_PREFIX)))
		return ERR_DAMAGED;
	prefix = bytes_from(key, head);
	quota = is_state ? all->state : quota_of_prefix(all, prefix);
	if (quota == NULL)
		quota = add_quota(all, key, prefix, is_state);
	all->counting -= quota->record.uncounted.size > 0;
	if (record.size == 0) {
		remove_quota(all, quota);
		return ERR_OK;
	}
	buf_clear(&quota->encoded);
	buf_append(&quota->encoded, record);
	e = quota_record_get(buf_bytes(&quota->encoded), &quota->record);
	all->counting += quota->record.uncounted.size > 0;
	return e;
}

static void finish_quota_changes(struct kv *kv)
{
	struct quotas *all = kv->quotas;

	soft_assert(all->counting <= all->count + (all->state != NULL));
	soft_assert(all->count > 0 || all->prefix_bytes == 0);
	for (size_t i = 0; !all->is_linked && i < all->count; i++)
		all->sorted[i]->outer = find_enclosing_quota(all, i, all->sorted[i]->prefix);
	all->is_linked = true;
	kv->meta.quotas = (struct kv_quota_facts){
		.count = all->count + (all->state != NULL),
		.counting = all->counting,
		.state_bytes = all->state != NULL ? all->state->record.max_bytes : 0,
		.alarm = all->has_alarm,
		.alarm_member = all->has_alarm ? all->alarm.member : 0,
	};
}

enum err quotas_note_change(struct kv *kv, const struct kv_change *change)
{
	const enum err e = set_quota_row(kv->quotas, change->key, change->new_record);

	finish_quota_changes(kv);
	return e;
}

struct quotas_loading {
	struct quotas *all;
	enum err error;
};

static bool on_quota_row(void *arg, struct bytes key, struct bytes record)
{
	struct quotas_loading *loading = arg;

	if (!quota_is_row(key))
		return false;
	loading->error = set_quota_row(loading->all, key, record);
	return loading->error == ERR_OK;
}

enum err quotas_load(struct kv *kv)
{
	struct quotas_loading loading = { kv->quotas, ERR_OK };
	const enum err e =
	    table_scan(kv->table, TABLE_SETTINGS, bytes_text(QUOTA_ROW_STATE), on_quota_row, &loading);

	finish_quota_changes(kv);
	return e != ERR_OK ? e : loading.error;
}

struct quotas *quotas_new(void)
{
	return xcalloc(1, sizeof(struct quotas));
}

void quotas_free(struct quotas *all)
{
	while (all->count > 0)
		remove_quota(all, all->sorted[all->count - 1]);
	if (all->state != NULL)
		remove_quota(all, all->state);
	free((void *)all->sorted);
	free(all);
}
