#include "ctl/import/settings_walk.h"

#include <assert.h>

#include "common/text/json_doc.h"
#include "common/text/json_scan.h"

/* FNV-1a, because it can go on from the hash of a key's folder. */
#define HASH_OF_NOTHING UINT64_C(0xcbf29ce484222325)
#define HASH_PRIME UINT64_C(0x100000001b3)

/* An object that the walk is in. Its members' keys begin with this much of the present key. */
struct settings_level {
	size_t key_size;
	uint64_t hash;
};

static void extend_setting_key(struct settings_walk *w, struct bytes more)
{
	buf_append(&w->key, more);
	for (size_t at = 0; at < more.size; at++)
		w->hash = (w->hash ^ more.data[at]) * HASH_PRIME;
}

static struct bytes take_settings_token(struct settings_walk *w)
{
	const struct bytes token = bytes_of(w->rest.data, json_token_size(w->rest));

	w->rest = json_skip_blanks(bytes_from(w->rest, token.size));
	return token;
}

static void name_setting(struct settings_walk *w, struct bytes name)
{
	struct settings_level level;
	json_t *unescaped =
	    memchr(name.data, '\\', name.size) == NULL
		? NULL
		: json_loadb((const char *)name.data, name.size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);

	assert(w->levels.data != NULL);
	memcpy(&level, w->levels.data + w->levels.size - sizeof(level), sizeof(level));
	w->key.size = level.key_size;
	w->hash = level.key_size > 0 ? level.hash : HASH_OF_NOTHING;
	if (w->key.size > 0 && w->key.data[w->key.size - 1] != '/')
		extend_setting_key(w, bytes_text("/"));
	extend_setting_key(w, unescaped != NULL
				  ? bytes_of(json_string_value(unescaped), json_string_length(unescaped))
				  : json_unquoted(name));
	json_decref(unescaped);
}

static bool begins_with_member(struct bytes value)
{
	return json_begins_with(value, '{') && json_begins_with(json_skip_blanks(bytes_from(value, 1)), '"');
}

bool settings_walk_next(struct settings_walk *w)
{
	while (w->rest.size > 0) {
		const struct bytes token = take_settings_token(w);

		if (token.data[0] == '{') {
			const struct settings_level level = { w->key.size, w->hash };

			buf_append(&w->levels, bytes_of(&level, sizeof(level)));
		} else if (token.data[0] == '}') {
			w->levels.size -= sizeof(struct settings_level);
		} else if (token.data[0] == '"') {
			name_setting(w, token);
			take_settings_token(w);
			if (!begins_with_member(w->rest)) {
				w->value = json_cut_value(&w->rest);
				return true;
			}
		}
	}
	return false;
}

void settings_walk_fini(struct settings_walk *w)
{
	buf_free(&w->key);
	buf_free(&w->levels);
}

static int compare_key_hashes(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static bool find_repeated_key_of_hash(struct bytes object, uint64_t hash, struct buf *key)
{
	struct settings_walk w = { .rest = object };
	json_t *seen = json_object();
	bool found = false;

	while (!found && settings_walk_next(&w)) {
		if (w.hash != hash)
			continue;
		found = json_object_getn(seen, buf_text(&w.key), w.key.size) != NULL;
		json_object_setn_new_nocheck(seen, buf_text(&w.key), w.key.size, json_null());
	}
	buf_clear(key);
	buf_move(key, &w.key);
	json_decref(seen);
	settings_walk_fini(&w);
	return found;
}

bool settings_find_repeated_key(struct bytes object, struct buf *key)
{
	struct settings_walk w = { .rest = object };
	SCOPED_BUF all = { 0 };
	uint64_t *hashes;
	size_t count = 0;
	bool found = false;

	for (; settings_walk_next(&w); count++)
		buf_append(&all, bytes_of(&w.hash, sizeof(w.hash)));
	settings_walk_fini(&w);
	hashes = (void *)all.data;
	if (count > 1)
		qsort(hashes, count, sizeof(*hashes), compare_key_hashes);
	for (size_t i = 1; !found && i < count; i++)
		found = hashes[i] == hashes[i - 1] && find_repeated_key_of_hash(object, hashes[i], key);
	return found;
}
