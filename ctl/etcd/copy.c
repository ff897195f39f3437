#include "ctl/etcd/copy.h"

#include <inttypes.h>
#include <sys/param.h>

#define KEY_BYTES_SHOWN 200

static enum err refuse_copied_key(
    struct copy *c, struct bytes key, const char *part, size_t size, size_t most)
{
	buf_append_text(&c->why, "the key \"");
	for (size_t i = 0; i < MIN(key.size, KEY_BYTES_SHOWN); i++)
		*buf_extend(&c->why, 1) = key.data[i] != 0 ? key.data[i] : '?';
	buf_printf(&c->why,
	    "%s\" has %s%zu bytes, but Holdfast's limit is %zu; change it in etcd, or delete it",
	    key.size > KEY_BYTES_SHOWN ? "..." : "", part, size, most);
	return ERR_BAD_REQUEST;
}

static enum err refuse_malformed(struct copy *c, const char *what)
{
	buf_printf(&c->why, "etcd sent an invalid %s", what);
	return ERR_BAD_REQUEST;
}

enum err copy_check_lease(struct copy *c, int64_t id, uint64_t count)
{
	if (id == 0)
		return refuse_malformed(c, "lease");
	if (count <= KV_LEASES_MAX)
		return ERR_OK;
	buf_printf(&c->why, "etcd has more leases than Holdfast's limit of %d", KV_LEASES_MAX);
	return ERR_BAD_REQUEST;
}

enum err copy_lease(struct copy *c, int64_t id, int64_t ttl_s)
{
	enum err e = copy_check_lease(c, id, builder_leases(c->builder) + 1);

	if (e != ERR_OK)
		return e;
	if (ttl_s <= 0 || ttl_s > (int64_t)(KV_GRANT_TTL_MS_MAX / 1000))
		return refuse_malformed(c, "time to live");
	return builder_grant(c->builder, (uint64_t)id, (uint64_t)ttl_s * 1000);
}

enum err copy_record(struct copy *c, const Etcd__KeyValue *record)
{
	const struct kv_record r = { .key = bytes_of(record->key.data, record->key.len),
		.create = (uint64_t)record->create_revision,
		.modify = (uint64_t)record->mod_revision,
		.version = (uint64_t)record->version,
		.value = bytes_of(record->value.data, record->value.len),
		.lease = (uint64_t)record->lease };

	if (r.key.size == 0 || record->create_revision <= 0 ||
	    record->mod_revision < record->create_revision || record->version <= 0)
		return refuse_malformed(c, "record");
	if (r.key.size > KV_KEY_BYTES_MAX)
		return refuse_copied_key(c, r.key, "", r.key.size, KV_KEY_BYTES_MAX);
	if (r.value.size > KV_LARGE_VALUE_BYTES_MAX)
		return refuse_copied_key(c, r.key, "a value of ", r.value.size, KV_LARGE_VALUE_BYTES_MAX);
	c->needed = MAX(c->needed, record->mod_revision);
	c->bytes += r.key.size + r.value.size;
	return builder_put(c->builder, &r);
}

static enum err copy_event(struct copy *c, const Etcd__Event *event)
{
	const Etcd__KeyValue *record = event->kv;

	if (record == NULL || record->mod_revision <= c->revision ||
	    (event->type != ETCD__EVENT_TYPE__PUT && event->type != ETCD__EVENT_TYPE__DELETE))
		return refuse_malformed(c, "event");
	if (c->amid && record->mod_revision - 2 == c->revision)
		c->revision++;
	/* Each revision of etcd changes a key. But a compaction drops the deletions of its own revision without a word. */
	if (record->mod_revision - 1 != c->revision)
		return ERR_COMPACTED;
	c->amid = true;
	c->needed = MAX(c->needed, record->mod_revision);
	if (event->type == ETCD__EVENT_TYPE__PUT)
		return copy_record(c, record);
	return builder_delete(c->builder, bytes_of(record->key.data, record->key.len));
}

enum err copy_events(struct copy *c, const Etcd__WatchResponse *response, bool last)
{
	enum err e = response->compact_revision != 0 ? ERR_COMPACTED : ERR_OK;

	for (size_t i = 0; e == ERR_OK && i < response->n_events; i++)
		e = copy_event(c, response->events[i]);
	/* A response has whole revisions. */
	if (e == ERR_OK && last && c->amid) {
		c->revision++;
		c->amid = false;
	}
	return e;
}
