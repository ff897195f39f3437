#include "worker/kv/access/issuers.h"

#include "worker/kv/access/principals.h"
#include "worker/kv/record.h"

/* --- the list --- */

/* Returns the place that has the name, or would have it. */
static size_t find_issuer_place(const struct issuers *all, struct bytes name)
{
	size_t at = 0;

	while (at < all->count && bytes_compare(all->list[at].is.name, name) < 0)
		at++;
	return at;
}

const struct issuer *issuers_find(const struct issuers *all, struct bytes name)
{
	const size_t at = find_issuer_place(all, name);

	return at < all->count && bytes_equal(all->list[at].is.name, name) ? &all->list[at] : NULL;
}

static enum err decode_issuer(struct issuer *one, struct bytes name)
{
	struct mark_record mark;
	const enum err e = mark_record_get(blob_bytes(one->record), &mark);
	struct reader r = reader_of(mark.text);

	one->written = mark.index;
	if (e != ERR_OK)
		return e;
	kv_issuer_get(&r, &one->is);
	return reader_done(&r) && bytes_equal(one->is.name, name) ? ERR_OK : ERR_DAMAGED;
}

enum err issuers_set(struct issuers *all, struct bytes name, struct bytes record)
{
	const size_t at = find_issuer_place(all, name);
	struct issuer one = { 0 };
	enum err e;

	if (issuers_find(all, name) != NULL) {
		blob_unref(all->list[at].record);
		memmove(all->list + at, all->list + at + 1, (--all->count - at) * sizeof(one));
	}
	if (record.size == 0)
		return ERR_OK;
	one.record = blob_new(record);
	if ((e = decode_issuer(&one, name)) != ERR_OK) {
		blob_unref(one.record);
		return e;
	}
	all->list = xreallocarray(all->list, all->count + 1, sizeof(one));
	memmove(all->list + at + 1, all->list + at, (all->count++ - at) * sizeof(one));
	all->list[at] = one;
	return ERR_OK;
}

void issuers_copy(struct issuers *to, const struct issuers *from)
{
	/* These records were decoded before. */
	for (size_t i = 0; i < from->count; i++)
		(void)issuers_set(to, from->list[i].is.name, blob_bytes(from->list[i].record));
}

void issuers_fini(struct issuers *all)
{
	for (size_t i = 0; i < all->count; i++)
		blob_unref(all->list[i].record);
	free(all->list);
	*all = (struct issuers){ 0 };
}

/* --- rows --- */

void issuers_put_row(struct buf *rows, struct bytes name, const struct kv_issuer *is, uint64_t index)
{
	struct buf encoded = { 0 }, record = { 0 };

	wire_put_u32(rows, (uint32_t)(strlen(ACCESS_ISSUER_PREFIX) + name.size));
	buf_append_text(rows, ACCESS_ISSUER_PREFIX);
	buf_append(rows, name);
	if (is != NULL) {
		kv_issuer_put(&encoded, is);
		mark_record_put(&record, &(struct mark_record){ index, buf_bytes(&encoded) });
	}
	wire_put_bytes(rows, buf_bytes(&record));
	buf_free(&encoded);
	buf_free(&record);
}

void issuers_void_rules(
    const struct issuers *all, uint64_t principal, enum principal_fate fate, uint64_t index, struct buf *rows)
{
	struct buf rules = { 0 };
	struct kv_rule rule;

	for (size_t i = 0; i < all->count; i++) {
		struct kv_issuer next = all->list[i].is;

		buf_clear(&rules);
		for (struct reader r = reader_of(next.rules); r.left > 0 && kv_rule_get(&r, &rule);)
			kv_rule_put(&rules,
			    rule.number != principal ? &rule : &(struct kv_rule){ .claims = rule.claims });
		if (bytes_equal(buf_bytes(&rules), next.rules))
			continue;
		next.rules = buf_bytes(&rules);
		/* Verdicts name a principal by its number. A deleted one takes that along, and other people's watches go on. */
		if (fate == PRINCIPAL_PROMOTED)
			next.stamp = index;
		issuers_put_row(rows, next.name, &next, index);
	}
	buf_free(&rules);
}
