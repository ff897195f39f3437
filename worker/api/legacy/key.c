#include "worker/api/legacy/key.h"

#include "worker/api/legacy/key_common.h"
#include "common/text/text.h"

/* The routes that hraft, raftdb and raft-kv-demo share. The form of a request decides which of the three is meant. */

#define MAPS (DIALECT_HRAFT | DIALECT_RAFTDB)
#define PAIRS DIALECT_RAFT_KV_DEMO
#define ALL (MAPS | PAIRS)

/* {"key":K,"value":V} is one pair in raft-kv-demo. If that dialect is switched off, it is a map with two keys. */
static enum err take_object(json_t *object, struct operation *op)
{
	bool pair = raft_kv_demo_is_pair(object);

	if (pair && (op->spoken & PAIRS) != 0)
		return raft_kv_demo_take_pair(object, op);
	if ((op->spoken & MAPS) != 0)
		return hraft_take_map(object, op);
	return dialect_refuse_silent(op, MAPS);
}

static enum err parse_key_post(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)rest;
	op->leader_only = true;
	return plain_take_object(q, op, take_object);
}

/* Without `level`, any node answers with the latest value. With it, any node answers a stale read, and other reads
 * are redirected to the leader. */
static void take_read_level(const struct request *q, struct operation *op)
{
	struct buf text = { 0 };
	struct bytes level;

	op->level = LEVEL_LINEARIZABLE;
	if (plain_parameter(q->query, "level", &text)) {
		level = text_trim(buf_bytes(&text));
		op->note.stale = text_is(level, "stale");
		op->leader_only = !op->note.stale;
		if (op->note.stale)
			op->level = LEVEL_STALE;
		else if (!text_is(level, "consistent"))
			op->level = LEVEL_LEADER;
	}
	buf_free(&text);
}

static enum err parse_key_get(const struct request *q, struct bytes rest, struct operation *op)
{
	if ((op->spoken & (rest.size > 0 ? MAPS : PAIRS)) == 0)
		return dialect_refuse_silent(op, rest.size > 0 ? MAPS : PAIRS);
	take_read_level(q, op);
	return rest.size > 0 ? hraft_parse_get(rest, op) : raft_kv_demo_parse_get(q, op);
}

static void render_key_get(const struct answer *a, struct response *out)
{
	if (a->note->list != NULL)
		hraft_render_get(a, out);
	else
		raft_kv_demo_render_get(a, out);
}

static enum err parse_key_delete(const struct request *q, struct bytes rest, struct operation *op)
{
	unsigned owner = rest.size > 0 ? DIALECT_RAFTDB : PAIRS;

	if ((op->spoken & owner) == 0)
		return dialect_refuse_silent(op, owner);
	op->leader_only = true;
	return rest.size > 0 ? raftdb_parse_delete(rest, op) : raft_kv_demo_parse_delete(q, op);
}

static enum err take_join(json_t *object, struct operation *op)
{
	unsigned owner = hraft_is_join(object) ? DIALECT_HRAFT : raftdb_is_join(object) ? DIALECT_RAFTDB : 0;

	if (owner == 0)
		return ERR_BAD_REQUEST;
	if ((op->spoken & owner) == 0)
		return dialect_refuse_silent(op, owner);
	return owner == DIALECT_HRAFT ? hraft_take_join(object, op) : raftdb_take_join(object, op);
}

static enum err parse_key_join(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)rest;
	op->leader_only = true;
	if (q->body.size == 0)
		return (op->spoken & PAIRS) != 0 ? raft_kv_demo_parse_join(q, op)
						 : dialect_refuse_silent(op, PAIRS);
	return plain_take_object(q, op, take_join);
}

static const struct route routes[] = {
	{ METHOD_POST, "/key", "Put all pairs of a map, or the one of {\"key\":K,\"value\":V}.",
	    ROUTE_WRITE | ROUTE_BODY, PLAIN_WRITES, 0, .parse = parse_key_post, .render = plain_render_empty,
	    .dialects = ALL },
	{ METHOD_POST, "/key/", "The same.", ROUTE_WRITE | ROUTE_BODY, PLAIN_WRITES, 0,
	    .parse = parse_key_post, .render = plain_render_empty, .dialects = ALL },
	{ METHOD_GET, "/key", "Get the value of a key: ?key=K", 0, 0, 0, .parse = parse_key_get,
	    .render = render_key_get, .dialects = DIALECT_RAFT_KV_DEMO },
	{ METHOD_GET, "/key/*", "Get a key and its value as an object; ?key=K: the value.", 0, 0, 0,
	    .parse = parse_key_get, .render = render_key_get, .dialects = ALL },
	{ METHOD_DELETE, "/key", "Delete a key: ?key=K", ROUTE_WRITE, PLAIN_WRITES, 0,
	    .parse = parse_key_delete, .render = plain_render_empty, .dialects = PAIRS },
	{ METHOD_DELETE, "/key/*", "Delete a key.", ROUTE_WRITE, PLAIN_WRITES, 0, .parse = parse_key_delete,
	    .render = plain_render_empty, .dialects = ALL },
	{ METHOD_ANY, "/join",
	    "Add a member: {\"id\",\"addr\"}, {\"id\",\"raftAddr\",\"httpAddr\"} or "
	    "?id=&addr=",
	    ROUTE_WRITE | ROUTE_BODY, 0, 0, .parse = parse_key_join, .render = plain_render_empty,
	    .dialects = ALL },
	{ METHOD_ANY, "/remove", "Remove a member: ?id=N", ROUTE_WRITE, 0, 0,
	    .parse = raft_kv_demo_parse_remove, .render = plain_render_empty,
	    .dialects = DIALECT_RAFT_KV_DEMO },
	{ .pattern = NULL },
};

const struct dialect shared_key = {
	.name = "key", .routes = routes, .error = key_error, .open = true, .follows = true
};
