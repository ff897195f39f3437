#include "worker/kv/settings.h"

#include <sys/param.h>

#include "worker/kv/record.h"

static enum err decode_setting(struct bytes encoded, uint64_t *value)
{
	struct number_record record = { 0 };
	enum err e = encoded.size == 0 ? ERR_OK : number_record_get(encoded, &record);

	*value = record.value;
	return e;
}

enum err setting_read(struct table *t, struct buf *scratch, const char *name, uint64_t *value)
{
	enum err e;

	buf_clear(scratch);
	e = table_get(t, TABLE_SETTINGS, bytes_text(name), scratch);
	return e == ERR_OK || e == ERR_NOT_FOUND ? decode_setting(buf_bytes(scratch), value) : e;
}

enum err setting_raise(struct kv *kv, const char *name, uint64_t *value, struct kv_changes *changes)
{
	struct bytes old;
	uint64_t was;
	enum err e;

	if ((e = changes_begin(changes, kv->table, TABLE_SETTINGS, bytes_text(name), &old)) != ERR_OK ||
	    (e = decode_setting(old, &was)) != ERR_OK)
		return e;
	if (was >= *value) {
		*value = was;
		return ERR_OK;
	}
	number_record_put(&changes->bytes, &(struct number_record){ *value });
	changes_end(changes);
	return ERR_OK;
}

static void drop_compacted_past(struct kv *kv)
{
	window_drop_below(
	    kv->window, kv->spared != 0 ? MIN(kv->spared, kv->meta.compacted) : kv->meta.compacted);
}

void kv_spare(struct kv *kv, uint64_t revision)
{
	kv->spared = revision;
	drop_compacted_past(kv);
}

enum err settings_load(struct kv *kv)
{
	uint64_t level, forgotten_for;
	enum err e;

	if ((e = setting_read(kv->table, &kv->scratch, SETTING_LEVEL, &level)) != ERR_OK ||
	    (e = setting_read(kv->table, &kv->scratch, SETTING_MOVED, &kv->meta.moved)) != ERR_OK ||
	    (e = setting_read(kv->table, &kv->scratch, SETTING_COMPACTED_AT, &kv->compacted_at)) != ERR_OK ||
	    (e = setting_read(kv->table, &kv->scratch, SETTING_FORGOTTEN_FOR, &forgotten_for)) != ERR_OK ||
	    (e = setting_read(kv->table, &kv->scratch, SETTING_COMPACTED, &kv->meta.compacted)) != ERR_OK)
		return e;
	buf_clear(&kv->scratch);
	e = table_get(kv->table, TABLE_SETTINGS, bytes_text(SETTING_ORIGIN), &kv->scratch);
	if (e != ERR_OK && e != ERR_NOT_FOUND)
		return e;
	kv->meta.origin = kv_origin_of(buf_bytes(&kv->scratch));
	kv->meta.level = (unsigned)level;
	/* The last compaction may have come before the feature level. */
	kv->meta.forgets = level >= FEATURE_LEVEL_PURGE && kv->meta.compacted > 0 &&
			   (kv->compacted_at == 0 || forgotten_for < kv->compacted_at);
	kv->limits = kv_limits(kv->meta.level);
	kv->tokens_max = kv->limits->tokens;
	drop_compacted_past(kv);
	return ERR_OK;
}
