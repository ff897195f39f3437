#include "ctl/keys/slash_hint.h"

#include "ctl/client/failover.h"

bool slash_hint_choose(struct bytes prefix, struct buf *similar)
{
	buf_clear(similar);
	if (prefix.size == 0)
		return false;
	if (prefix.data[0] == '/') {
		buf_append(similar, bytes_from(prefix, 1));
	} else {
		buf_append_text(similar, "/");
		buf_append(similar, prefix);
	}
	return similar->size > 0;
}

struct query slash_hint_query(struct bytes similar)
{
	struct query q = query_new("GET", "/v1/kv");

	query_parameter(&q, "prefix", similar);
	query_number(&q, "count", 1);
	query_number(&q, "keys", 1);
	query_number(&q, "limit", 1);
	return q;
}

static long long count_similar_keys(struct bytes similar)
{
	struct query q = slash_hint_query(similar);
	struct verdict v;
	long long keys;

	query_option(&q, OPT_LEVEL);
	v = failover_try(&q);
	keys = v.status == EXIT_OK ? doc_number(trip_json(v.trip), "count") : 0;
	verdict_free(&v);
	return keys;
}

static bool is_access_control_off(void)
{
	struct query q = query_new("GET", "/v1/status");
	struct verdict v = failover_try(&q);
	const bool is_off = v.status == EXIT_OK && !doc_is(trip_json(v.trip), "access");

	verdict_free(&v);
	return is_off;
}

void slash_hint_give(struct bytes prefix)
{
	SCOPED_BUF similar = { 0 };
	long long keys = 0;

	if (slash_hint_choose(prefix, &similar) && (output_is_for_person(stderr) || is_access_control_off()))
		keys = count_similar_keys(buf_bytes(&similar));
	if (keys > 0)
		remark(
		    "did you mean \"%s\"? It has %lld key%s", buf_text(&similar), keys, keys == 1 ? "" : "s");
}

void slash_hint_give_on_terminal(struct bytes prefix)
{
	if (output_is_for_person(stderr))
		slash_hint_give(prefix);
}
