#include <endian.h>
#include <string.h>

#include "worker/kv/format/redact.h"
#include "worker/kv/record.h"
#include "worker/kv/settings.h"
#include "worker/kv/tokens.h"

_Static_assert(KV_TOKENS_MAX == 1000000 && KV_TOKEN_LIFE_MS == 10 * 60 * 1000, "common/err.def says so");

/*
 * TABLE_TOKENS remembers for which operation a client used a token, and the first answer. It has two kinds of keys: the
 * tokens themselves, and their ages in log order, which find the oldest tokens without a full scan. Only log time
 * decides when a token expires, so all nodes agree. No token is dropped early to make room.
 */
enum { KEY_TOKEN = 1, KEY_AGE = 2 };

/* The most expired tokens that one command removes. If it were one, the tokens of a busy time would never become
 * fewer. */
#define SWEEP_MAX 4
/* What one entry looks at, to take compacted values out of answers. The last answer may exceed the bytes. */
#define FORGET_TOKENS_MAX 1024
#define FORGET_BYTES_MAX ((size_t)1024 * 1024)

struct token_key {
	uint8_t bytes[1 + 8 + KV_TOKEN_BYTES_MAX];
};
struct age_key {
	uint8_t bytes[1 + 8];
};

/* Keys are compared byte by byte, so big-endian numbers sort by value. */
static void store_big_endian(uint8_t *at, uint64_t v)
{
	v = htobe64(v);
	memcpy(at, &v, sizeof(v));
}

static struct bytes make_token_key(struct token_key *k, const struct token_use *use)
{
	k->bytes[0] = KEY_TOKEN;
	store_big_endian(k->bytes + 1, use->principal);
	memcpy(k->bytes + 9, use->token.data, use->token.size);
	return bytes_of(k->bytes, 9 + use->token.size);
}

static struct bytes make_age_key(struct age_key *k, uint64_t index)
{
	k->bytes[0] = KEY_AGE;
	store_big_endian(k->bytes + 1, index);
	return bytes_of(k->bytes, sizeof(k->bytes));
}

static bool is_expired(const struct kv *kv, uint64_t since_ms, uint64_t now_ms)
{
	return now_ms >= since_ms && now_ms - since_ms >= kv->limits->token_life_ms;
}

static enum err drop_token(struct kv *kv, struct bytes key, struct kv_changes *changes)
{
	struct bytes old;
	enum err e = changes_begin(changes, kv->table, TABLE_TOKENS, key, &old);

	if (e == ERR_OK)
		changes_end(changes);
	return e;
}

struct sweep {
	struct kv *kv;
	uint64_t time_ms;
	struct kv_changes *changes;
	struct buf *token_keys; /* of the expired ones, each as wire bytes */
	unsigned count;
	enum err e;
};

static bool on_age(void *arg, struct bytes key, struct bytes record)
{
	struct sweep *s = arg;
	struct age_record age;

	if ((s->e = age_record_get(record, &age)) != ERR_OK)
		return false;
	if (!is_expired(s->kv, age.time_ms, s->time_ms)) {
		if (s->count == 0) {
			s->kv->oldest_known = true;
			s->kv->oldest_ms = age.time_ms;
		}
		return false;
	}
	changes_begin_known(s->changes, TABLE_TOKENS, key, record);
	changes_end(s->changes);
	wire_put_bytes(s->token_keys, age.token_key);
	return ++s->count < SWEEP_MAX;
}

/* Removes the tokens after the scan of their ages, because the table must not be used during a scan. */
static enum err sweep_expired(struct sweep *s)
{
	const uint8_t first = KEY_AGE;
	struct reader r;
	enum err e;

	s->kv->oldest_known = true;
	s->kv->oldest_ms = UINT64_MAX;
	buf_clear(s->token_keys);
	if ((e = table_scan(s->kv->table, TABLE_TOKENS, bytes_of(&first, 1), on_age, s)) != ERR_OK)
		return e;
	/* Look for the oldest token again next time: these removals are dropped if the command is refused. */
	if (s->count > 0)
		s->kv->oldest_known = false;
	r = reader_of(buf_bytes(s->token_keys));
	for (e = s->e; e == ERR_OK && r.left > 0;)
		e = drop_token(s->kv, wire_get_bytes(&r), s->changes);
	return e;
}

enum err tokens_sweep(struct kv *kv, uint64_t time_ms, struct kv_changes *changes, uint64_t *alive)
{
	struct sweep s = { kv, time_ms, changes, &kv->scratch, 0, ERR_OK };
	enum err e = ERR_OK;

	if (!kv->oldest_known || is_expired(kv, kv->oldest_ms, time_ms))
		e = sweep_expired(&s);
	*alive = kv->meta.tokens - s.count;
	return e;
}

/* A compaction, as remembered answers see it. */
struct compaction_mark {
	uint64_t index, revision;
};

/* An answer that was made later has only values that could still be read then. Revisions rise with the index, so the outdated
 * answers are the oldest ones. */
static bool is_answer_outdated(const struct token_record *t, struct compaction_mark c)
{
	struct reader r = reader_of(t->result);
	struct kv_result result;

	return t->index < c.index && kv_result_get(&r, &result) && result.revision <= c.revision;
}

enum err tokens_find(struct kv *kv, struct token_use *use, struct kv_changes *changes, struct bytes *first)
{
	struct token_key key;
	struct token_record found;
	struct bytes record;
	enum err e;

	view_present(&kv->view, changes);
	e = view_get(&kv->view, TABLE_TOKENS, make_token_key(&key, use), &record);
	use->absent = e == ERR_NOT_FOUND;
	if (e != ERR_OK || (e = token_record_get(record, &found)) != ERR_OK)
		return e;
	if (is_expired(kv, found.time_ms, use->time_ms))
		return ERR_NOT_FOUND;
	if (found.operation.high != use->operation.high || found.operation.low != use->operation.low)
		return ERR_TOKEN_REUSED;
	*first = found.result;
	buf_clear(&kv->replayed);
	if (is_answer_outdated(&found, (struct compaction_mark){ kv->compacted_at, kv->meta.compacted }) &&
	    redact_result(found.result, REDACT_VALUES, &kv->replayed))
		*first = buf_bytes(&kv->replayed);
	use->first_index = found.index;
	return ERR_OK;
}

/* An expired record of the same token may still exist. Its age record must go too, or a later sweep would remove the
 * new token. */
static enum err forget_expired(struct kv *kv, struct bytes token_key, struct kv_changes *changes)
{
	struct token_record before;
	struct age_key age;
	struct bytes old;
	enum err e;

	if ((e = changes_begin(changes, kv->table, TABLE_TOKENS, token_key, &old)) != ERR_OK ||
	    (e = token_record_get(old, &before)) != ERR_OK)
		return e;
	changes_end(changes);
	return drop_token(kv, make_age_key(&age, before.index), changes);
}

/* Once an expired record is removed, neither key has one. So the changes begin without reading the table. */
enum err tokens_remember(
    struct kv *kv, const struct token_use *use, struct bytes result, struct kv_changes *changes)
{
	const struct bytes nothing = { NULL, 0 };
	struct token_key key;
	struct age_key age;
	struct bytes token_key = make_token_key(&key, use);
	enum err e;

	if (!use->absent && (e = forget_expired(kv, token_key, changes)) != ERR_OK)
		return e;
	changes_begin_known(changes, TABLE_TOKENS, token_key, nothing);
	token_record_put(
	    &changes->bytes, &(struct token_record){ use->time_ms, use->index, use->operation, result });
	changes_end(changes);
	changes_begin_known(changes, TABLE_TOKENS, make_age_key(&age, use->index), nothing);
	age_record_put(&changes->bytes, &(struct age_record){ use->time_ms, token_key });
	changes_end(changes);
	return ERR_OK;
}

/* One entry's share of the outdated answers. */
struct forgetting {
	struct compaction_mark compaction;
	struct buf token_keys; /* from the oldest on, each as wire bytes */
	unsigned count;
	size_t bytes; /* read so far */
	uint64_t below; /* SETTING_FORGOTTEN_BELOW */
	bool done; /* it has met an answer that is not outdated */
	enum err e;
};

static bool on_age_to_forget(void *arg, struct bytes key, struct bytes record)
{
	struct forgetting *f = arg;
	struct age_record age;

	(void)key;
	if ((f->e = age_record_get(record, &age)) != ERR_OK)
		return false;
	wire_put_bytes(&f->token_keys, age.token_key);
	return ++f->count < FORGET_TOKENS_MAX;
}

static enum err forget_values_of(
    struct kv *kv, struct forgetting *f, struct bytes key, struct kv_changes *changes)
{
	struct token_record t;
	struct bytes old;
	enum err e = changes_begin(changes, kv->table, TABLE_TOKENS, key, &old);

	/* Without a record, this entry's sweep has removed the token. */
	if (e != ERR_OK || old.size == 0 || (e = token_record_get(old, &t)) != ERR_OK)
		return e;
	f->bytes += old.size;
	f->done = !is_answer_outdated(&t, f->compaction);
	if (f->done)
		return ERR_OK;
	f->below = t.index + 1;
	buf_clear(&kv->scratch);
	if (redact_result(t.result, REDACT_VALUES, &kv->scratch)) {
		t.result = buf_bytes(&kv->scratch);
		token_record_put(&changes->bytes, &t);
		changes_end(changes);
	}
	return ERR_OK;
}

/* Sets f->done if no outdated answer is left. */
static enum err forget_next_values(struct kv *kv, struct forgetting *f, struct kv_changes *changes)
{
	struct age_key from;
	struct reader keys;
	enum err e = table_scan(kv->table, TABLE_TOKENS, make_age_key(&from, f->below), on_age_to_forget, f);

	if (e != ERR_OK || (e = f->e) != ERR_OK)
		return e;
	keys = reader_of(buf_bytes(&f->token_keys));
	while (e == ERR_OK && !f->done && keys.left > 0 && f->bytes < FORGET_BYTES_MAX)
		e = forget_values_of(kv, f, wire_get_bytes(&keys), changes);
	f->done |= keys.left == 0 && f->count < FORGET_TOKENS_MAX;
	return e;
}

enum err tokens_forget_values(struct kv *kv, uint64_t index, uint64_t revision, struct kv_changes *changes)
{
	struct forgetting f = { .compaction = { index, revision } };
	enum err e;

	/* A lower revision only continues the last compaction. The first at this feature level stands for the earlier ones. */
	if (revision < kv->meta.compacted)
		f.compaction = (struct compaction_mark){ kv->compacted_at != 0 ? kv->compacted_at : index,
			kv->meta.compacted };
	if ((e = setting_read(kv->table, &kv->scratch, SETTING_FORGOTTEN_BELOW, &f.below)) == ERR_OK &&
	    (e = forget_next_values(kv, &f, changes)) == ERR_OK &&
	    (e = setting_raise(kv, SETTING_FORGOTTEN_BELOW, &f.below, changes)) == ERR_OK &&
	    (e = setting_raise(kv, SETTING_COMPACTED_AT, &f.compaction.index, changes)) == ERR_OK && f.done)
		e = setting_raise(kv, SETTING_FORGOTTEN_FOR, &f.compaction.index, changes);
	buf_free(&f.token_keys);
	return e;
}

bool tokens_counts(struct bytes key)
{
	return key.size > 0 && key.data[0] == KEY_TOKEN;
}

enum err tokens_note_change(struct kv *kv, const struct kv_change *change)
{
	bool was = change->old_record.size > 0, is = change->new_record.size > 0;
	struct age_record age;
	enum err e;

	kv->token_growth += (is - was) * (int64_t)change->key.size + (int64_t)change->new_record.size -
			    (int64_t)change->old_record.size;
	if (tokens_counts(change->key)) {
		kv->meta.tokens += is;
		kv->meta.tokens -= was;
		return ERR_OK;
	}
	if (!is) {
		kv->oldest_known = false;
		return ERR_OK;
	}
	if ((e = age_record_get(change->new_record, &age)) == ERR_OK && kv->oldest_ms == UINT64_MAX)
		kv->oldest_ms = age.time_ms;
	return e;
}
