#include "worker/kv/values/ledger.h"

#include <assert.h>
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "common/soft_assert.h"

/* The key of the head. That of a file continues with its number, the highest byte first. */
#define HEAD_KEY "values"
#define HEAD_KEY_BYTES (sizeof(HEAD_KEY) - 1)
#define NUMBER_BYTES 8

struct ledger_key {
	uint8_t data[HEAD_KEY_BYTES + NUMBER_BYTES];
};

static struct bytes key_of_ledger_file(uint64_t number, struct ledger_key *key)
{
	number = htobe64(number);
	memcpy(key->data, HEAD_KEY, HEAD_KEY_BYTES);
	memcpy(key->data + HEAD_KEY_BYTES, &number, NUMBER_BYTES);
	return bytes_of(key->data, sizeof(key->data));
}

static struct ledger_file *append_ledger_file(struct ledger *l, uint64_t number)
{
	l->files = xreallocarray(l->files, l->count + 1, sizeof(*l->files));
	l->files[l->count] = (struct ledger_file){ .number = number };
	return &l->files[l->count++];
}

struct ledger_scan {
	struct ledger *ledger;
	enum err error;
};

static enum err load_ledger_file(struct ledger *l, struct bytes key, struct bytes record)
{
	struct value_file_record now;
	struct ledger_file *f;
	uint64_t number;
	enum err e;

	if ((e = value_file_record_get(record, &now)) != ERR_OK)
		return e;
	if (key.size != sizeof(struct ledger_key))
		return ERR_DAMAGED;
	memcpy(&number, key.data + HEAD_KEY_BYTES, NUMBER_BYTES);
	number = be64toh(number);
	if (number == 0 || number > l->head.last || now.size == 0 || now.size > UINT32_MAX ||
	    now.live > now.size)
		return ERR_DAMAGED;
	f = append_ledger_file(l, number);
	f->now = now;
	f->stored_size = now.size;
	l->size += now.size;
	return ERR_OK;
}

static bool on_ledger_record(void *arg, struct bytes key, struct bytes record)
{
	struct ledger_scan *s = arg;

	if (!bytes_begins(key, bytes_text(HEAD_KEY)))
		return false;
	s->ledger->apart = true;
	s->error = key.size == HEAD_KEY_BYTES ? value_head_record_get(record, &s->ledger->head)
					      : load_ledger_file(s->ledger, key, record);
	return s->error == ERR_OK;
}

enum err ledger_load(struct ledger *l, struct table *t)
{
	struct ledger_scan s = { l, ERR_OK };
	enum err e = table_scan(t, TABLE_META, bytes_text(HEAD_KEY), on_ledger_record, &s);

	return e != ERR_OK ? e : s.error;
}

enum err ledger_store(struct ledger *l, struct table *t)
{
	struct buf record = { 0 };
	struct ledger_key key;
	enum err e = ERR_OK;

	if (l->changed) {
		value_head_record_put(&record, &l->head);
		e = table_put(t, TABLE_META, bytes_text(HEAD_KEY), buf_bytes(&record));
		l->changed = false;
	}
	for (size_t i = 0; e == ERR_OK && i < l->count; i++) {
		struct ledger_file *f = &l->files[i];

		if (!f->changed)
			continue;
		soft_assert(f->now.live <= f->now.size);
		buf_clear(&record);
		value_file_record_put(&record, &f->now);
		e = table_put(t, TABLE_META, key_of_ledger_file(f->number, &key), buf_bytes(&record));
		f->stored_size = f->now.size;
		f->changed = false;
	}
	buf_free(&record);
	return e;
}

void ledger_fini(struct ledger *l)
{
	free(l->files);
	*l = (struct ledger){ 0 };
}

void ledger_begin(struct ledger *l)
{
	l->apart = l->changed = true;
}

static int compare_ledger_file(const void *number, const void *file)
{
	uint64_t a = *(const uint64_t *)number, b = ((const struct ledger_file *)file)->number;

	return (a > b) - (a < b);
}

struct ledger_file *ledger_find(const struct ledger *l, uint64_t number)
{
	return l->count == 0 ? NULL
			     : bsearch(&number, l->files, l->count, sizeof(*l->files), compare_ledger_file);
}

struct ledger_file *ledger_add(struct ledger *l)
{
	l->changed = true;
	return append_ledger_file(l, ++l->head.last);
}

void ledger_raise_floor(struct ledger *l, uint64_t revision)
{
	if (revision > l->head.floor) {
		l->head.floor = revision;
		l->changed = true;
	}
}

enum err ledger_remove(struct ledger *l, struct table *t, struct ledger_file *f)
{
	struct ledger_key key;
	enum err e =
	    f->stored_size == 0 ? ERR_OK : table_remove(t, TABLE_META, key_of_ledger_file(f->number, &key));

	assert(f->now.live == 0);
	ledger_raise_floor(l, f->now.replaced);
	l->size -= f->now.size;
	l->count--;
	soft_assert(l->count > 0 || l->size == 0);
	memmove(f, f + 1, (size_t)(l->files + l->count - f) * sizeof(*f));
	return e;
}
