#define _GNU_SOURCE /* strptime, timegm */
#include "worker/etcdfile/v2_keys.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <uthash.h>

#include "worker/kv/hash.h"

#define KEYS_PATH "/1" /* etcd's own data is under other numbers */
#define NS_PER_S 1000000000
#define DELETED INT64_MIN /* as the time at which a key has expired */

struct v2_key {
	UT_hash_handle hh;
	struct kv_hash value;
	int64_t expires_ns; /* 0: never */
	size_t path_bytes;
	uint8_t path[];
};

static struct v2_key *find_v2_key(const struct v2_keys *all, struct bytes path)
{
	struct v2_key *k;

	HASH_FIND(hh, all->by_path, path.data, (unsigned)path.size, k);
	return k;
}

static bool is_v2_key_alive(const struct v2_keys *all, const struct v2_key *k)
{
	return k != NULL && (k->expires_ns == 0 || k->expires_ns > all->now_ns);
}

static void set_v2_key(struct v2_keys *all, struct bytes path, struct kv_hash value, int64_t expires_ns)
{
	struct v2_key *k = find_v2_key(all, path);

	if (k == NULL) {
		k = xcalloc(1, sizeof(*k) + path.size);
		k->path_bytes = path.size;
		memcpy(k->path, path.data, path.size);
		HASH_ADD_KEYPTR(hh, all->by_path, k->path, (unsigned)path.size, k);
	}
	k->value = value;
	k->expires_ns = expires_ns;
}

static void remove_v2_directory(struct v2_keys *all, struct bytes path)
{
	for (struct v2_key *k = all->by_path; k != NULL; k = k->hh.next)
		if (k->path_bytes > path.size && k->path[path.size] == '/' &&
		    bytes_begins(bytes_of(k->path, k->path_bytes), path))
			k->expires_ns = DELETED;
}

/* Returns 0 for a time that is malformed or out of range. Parts of a second are dropped. */
static int64_t parse_v2_expiry(const char *text)
{
	struct tm time = { 0 }, zone = { 0 };
	const char *rest = strptime(text, "%Y-%m-%dT%H:%M:%S", &time);
	int64_t seconds;

	if (rest == NULL || strptime(rest + strspn(rest, ".0123456789"), "%z", &zone) == NULL)
		return 0;
	seconds = timegm(&time) - zone.tm_gmtoff;
	return seconds > 0 && seconds < INT64_MAX / NS_PER_S ? seconds * NS_PER_S : 0;
}

void v2_keys_load(struct v2_keys *all, struct bytes path, struct bytes value, const char *expires)
{
	if (path.size > 0)
		set_v2_key(all, path, hash_bytes(value), parse_v2_expiry(expires));
}

static bool holds_v2_condition(const Etcd__V2Request *q, const struct v2_key *old)
{
	if (q->existence_case != ETCD__V2_REQUEST__EXISTENCE__NOT_SET &&
	    (q->prev_exist != 0) != (old != NULL))
		return false;
	if (old == NULL)
		return !q->refresh && q->prev_index == 0 && q->prev_value.len == 0;
	return q->prev_value.len == 0 || hash_equal(old->value, hash_bytes(field_bytes(q->prev_value)));
}

static bool has_v2_method(const Etcd__V2Request *q, const char *method)
{
	return bytes_equal(field_bytes(q->method), bytes_text(method));
}

static void replay_v2_write(struct v2_keys *all, struct bytes path, const Etcd__V2Request *q)
{
	struct v2_key *old = find_v2_key(all, path);

	if (!is_v2_key_alive(all, old))
		old = NULL;
	if (!holds_v2_condition(q, old))
		return;
	if (has_v2_method(q, "DELETE") && old == NULL && q->recursive)
		remove_v2_directory(all, path);
	else if (old != NULL && (has_v2_method(q, "DELETE") || q->dir))
		old->expires_ns = DELETED;
	else if (!has_v2_method(q, "DELETE") && !q->dir)
		set_v2_key(all, path,
		    old != NULL && q->refresh ? old->value : hash_bytes(field_bytes(q->value)),
		    q->expiration);
}

void v2_keys_replay(struct v2_keys *all, uint64_t index, const Etcd__V2Request *q)
{
	struct buf path = { 0 };

	if (has_v2_method(q, "SYNC"))
		all->now_ns = q->time;
	buf_append(&path, field_bytes(q->path));
	/* etcd names such a key by a counter of its own. Any new name gives the same count. */
	if (has_v2_method(q, "POST"))
		buf_printf(&path, "/%020" PRIu64, index);
	if (bytes_begins(buf_bytes(&path), bytes_text(KEYS_PATH "/")) &&
	    (has_v2_method(q, "PUT") || has_v2_method(q, "POST") || has_v2_method(q, "DELETE")))
		replay_v2_write(all, buf_bytes(&path), q);
	buf_free(&path);
}

uint64_t v2_keys_count(const struct v2_keys *all)
{
	uint64_t count = 0;

	for (const struct v2_key *k = all->by_path; k != NULL; k = k->hh.next)
		count += is_v2_key_alive(all, k);
	return count;
}

void v2_keys_fini(struct v2_keys *all)
{
	struct v2_key *k = all->by_path;

	HASH_CLEAR(hh, all->by_path);
	while (k != NULL) {
		struct v2_key *next = k->hh.next;

		free(k);
		k = next;
	}
}
