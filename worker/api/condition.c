#include "worker/api/condition.h"

#include "common/text/text.h"

#define REVISION_BYTES sizeof(uint64_t)
#define NO_REVISION UINT64_MAX /* a revision that no key ever has */

/* One of the two headers, with all its lines. */
struct tags {
	size_t count; /* of its elements; 0: the request lacks the header */
	bool any; /* it is "*" */
	struct buf revisions; /* the revisions that it names, each as a u64 */
};

static struct bytes skip_tag_bytes(struct bytes text, size_t size)
{
	return text_trim(bytes_from(text, size));
}

/* Removes one element from the front of the list. A tag may contain commas. */
static bool parse_entity_tag(struct bytes *list, bool weak_matches, struct tags *to)
{
	bool weak = bytes_begins(*list, bytes_text("W/"));
	size_t open = weak ? 2 : 0, close = open + 1;
	uint64_t revision;

	to->count++;
	if (list->data[0] == '*') {
		to->any = true;
		*list = skip_tag_bytes(*list, 1);
		return true;
	}
	while (close < list->size && list->data[close] > ' ' && list->data[close] != '"')
		close++;
	if (close >= list->size || list->data[open] != '"' || list->data[close] != '"')
		return false;
	if ((!weak || weak_matches) && text_number(bytes_between(*list, open + 1, close), &revision) &&
	    revision > 0)
		wire_put_u64(&to->revisions, revision);
	*list = skip_tag_bytes(*list, close + 1);
	return true;
}

/* Empty elements are allowed (RFC 9110 §5.6.1.2). */
static bool parse_tag_list(struct bytes list, bool weak_matches, struct tags *to)
{
	while (list.size > 0) {
		if (list.data[0] == ',')
			list = skip_tag_bytes(list, 1);
		else if (!parse_entity_tag(&list, weak_matches, to) || (list.size > 0 && list.data[0] != ','))
			return false;
	}
	return true;
}

static enum err parse_tag_header(
    struct operation *op, const struct request *q, const char *name, bool weak_matches, struct tags *to)
{
	bool given = false, good = true;

	for (size_t i = 0; i < q->header_count && good; i++)
		if (text_is(q->headers[i].name, name)) {
			given = true;
			good = parse_tag_list(q->headers[i].value, weak_matches, to);
		}
	/* A header without any tag comes from a script whose variable is not set. */
	if (good && given == (to->count > 0) && (!to->any || to->count == 1))
		return ERR_OK;
	return operation_refuse(op, ERR_BAD_REQUEST,
	    "%s must be * or a list of ETags, each in quotation marks as in an answer: \"7\", \"9\"", name);
}

/* Only If-None-Match compares weakly, which lets a compressing proxy turn "N" into W/"N". */
static enum err parse_both_tag_headers(
    struct operation *op, const struct request *q, struct tags *match, struct tags *none_match)
{
	enum err e = parse_tag_header(op, q, "If-Match", false, match);

	return e != ERR_OK ? e : parse_tag_header(op, q, "If-None-Match", true, none_match);
}

static bool may_have_tags(const struct request *q)
{
	return request_may_have(q, "If-Match") || request_may_have(q, "If-None-Match");
}

/* --- writes --- */

static struct kv_guard compare_with_tags(const struct tags *t, enum kv_relation relation)
{
	return (struct kv_guard){ .kind = GUARD_COMPARE,
		.target = TARGET_MODIFY,
		.relation = (uint8_t)relation,
		.value = buf_bytes(&t->revisions) };
}

/* Only a set needs FEATURE_LEVEL_SETS, so the short forms are used where they can be. */
static struct kv_guard guard_of_match(const struct tags *t)
{
	if (t->any)
		return (struct kv_guard){ .kind = GUARD_EXISTS };
	if (t->revisions.size > REVISION_BYTES)
		return compare_with_tags(t, RELATION_IN);
	return (struct kv_guard){ .kind = GUARD_MODIFY,
		.number = t->revisions.size > 0 ? wire_load_u64(t->revisions.data) : NO_REVISION };
}

static struct kv_guard guard_of_none_match(const struct tags *t)
{
	return t->any ? (struct kv_guard){ .kind = GUARD_ABSENT } : compare_with_tags(t, RELATION_NOT_IN);
}

static enum err guard_only_step(struct operation *op, struct kv_guard guard)
{
	struct reader r = reader_of(buf_bytes(&op->txn));
	struct kv_step step;
	struct kv_txn txn;

	kv_txn_get(&r, &txn);
	r = reader_of(txn.steps);
	if (!kv_step_get(&r, &step) || !reader_done(&r))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "If-Match and If-None-Match are for a write of exactly one key");
	guard.key = step.key;
	operation_insert_guard(op, &guard);
	return ERR_OK;
}

enum err condition_add_guards(struct operation *op, const struct request *q)
{
	struct tags match = { 0 }, none_match = { 0 };
	enum err e;

	if (!may_have_tags(q))
		return ERR_OK;
	e = parse_both_tag_headers(op, q, &match, &none_match);
	if (e == ERR_OK && (none_match.any || none_match.revisions.size > 0))
		e = guard_only_step(op, guard_of_none_match(&none_match));
	if (e == ERR_OK && match.count > 0)
		e = guard_only_step(op, guard_of_match(&match));
	buf_free(&match.revisions);
	buf_free(&none_match.revisions);
	return e;
}

/* --- reads --- */

static void put_tags(struct buf *to, const struct tags *t, bool matches_all)
{
	wire_put_u8(to, matches_all);
	wire_put_bytes(to, buf_bytes(&t->revisions));
}

enum err condition_note(struct operation *op, const struct request *q)
{
	struct tags match = { 0 }, none_match = { 0 };
	struct buf both = { 0 };
	enum err e;

	if (!may_have_tags(q))
		return ERR_OK;
	e = parse_both_tag_headers(op, q, &match, &none_match);
	if (e == ERR_OK && match.count + none_match.count > 0) {
		put_tags(&both, &match, match.any || match.count == 0);
		put_tags(&both, &none_match, none_match.any);
		op->note.tags = blob_new(buf_bytes(&both));
	}
	buf_free(&both);
	buf_free(&match.revisions);
	buf_free(&none_match.revisions);
	return e;
}

/* Reads what put_tags() has written. */
static bool next_tags_match(struct reader *r, uint64_t modify)
{
	bool found = wire_get_u8(r) != 0;

	for (struct reader revisions = reader_of(wire_get_bytes(r)); revisions.left > 0;)
		found |= wire_get_u64(&revisions) == modify;
	return found;
}

int condition_status(const struct note *note, uint64_t modify)
{
	struct reader r = reader_of(blob_bytes(note->tags));

	if (note->tags == NULL)
		return 200;
	if (!next_tags_match(&r, modify))
		return 412;
	return next_tags_match(&r, modify) ? 304 : 200;
}
