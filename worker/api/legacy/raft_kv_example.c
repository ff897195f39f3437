#include <string.h>

#include "common/text/json_string.h"
#include "common/text/url.h"
#include "worker/api/denial.h"
#include "worker/api/legacy/plain.h"

/*
 * The dialect of raft-kv-example: GET and POST /keys/K/, POST /cluster/join/. Any node serves any request. A path
 * without the slash at its end is redirected to the one with it, as the original server's router did.
 */

static void error(const struct answer *a, struct response *out)
{
	struct buf reason = { 0 };

	plain_error_headers(a, out);
	plain_put_reason(a, &reason);
	buf_printf(&out->own, "{\"code\":\"%s\",\"error\":", err_name(a->error));
	if (!text_put_json(&out->own, buf_bytes(&reason)))
		text_put_json(&out->own, bytes_text(err_text(a->error)));
	denial_put_needs(a->needs, &out->own);
	buf_append_text(&out->own, "}");
	buf_free(&reason);
	out->status = err_http(a->error);
	response_header(out, "Content-Type", PLAIN_JSON);
	response_own_body(out);
}

/* The key is one segment of the path. */
static enum err take_example_key(struct bytes rest, struct operation *op)
{
	if (bytes_has(rest, '/'))
		return operation_refuse(op, ERR_NOT_FOUND, "there is no such path");
	if (!text_percent_decode(rest, false, &op->key))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "in the key a %% is not followed by two hexadecimal digits");
	return ERR_OK;
}

/* --- keys --- */

/* Returns false and appends nothing if the value is not UTF-8. */
static bool put_value(struct buf *to, struct bytes value)
{
	size_t before = to->size;

	buf_append_text(to, "{\"value\":");
	if (!text_put_json(to, value)) {
		to->size = before;
		return false;
	}
	buf_append_text(to, "}");
	return true;
}

static enum err parse_example_get(const struct request *q, struct bytes rest, struct operation *op)
{
	enum err e = take_example_key(rest, op);

	(void)q;
	return e != ERR_OK ? e : plain_parse_get(op, true);
}

static void finish_example_json(struct response *out)
{
	out->status = 200;
	response_header(out, "Content-Type", PLAIN_JSON);
	response_own_body(out);
}

static void render_example_get(const struct answer *a, struct response *out)
{
	struct bytes value;
	struct answer unfit;
	bool found = plain_found(a, error, out, &value);

	if (out->status != 0)
		return;
	if (!put_value(&out->own, value)) {
		unfit = plain_unfit(a);
		error(&unfit, out);
		return;
	}
	finish_example_json(out);
	/* An absent key has an empty value in this dialect. The header tells it from a key whose value is empty. */
	if (!found)
		response_header(out, "Holdfast-Found", "false");
}

/* The answer repeats the value, so the note keeps the body of the answer. */
static enum err take_value(json_t *object, struct operation *op)
{
	struct bytes value = plain_member(object, "value");
	struct buf echo = { 0 };

	if (json_object_size(object) != 1 || json_object_get(object, "value") == NULL)
		return operation_refuse(op, ERR_BAD_REQUEST, "the body is {\"value\":\"V\"}");
	put_value(&echo, value);
	op->note.list = blob_new(buf_bytes(&echo));
	buf_free(&echo);
	return plain_parse_put(op, value);
}

static enum err parse_example_post(const struct request *q, struct bytes rest, struct operation *op)
{
	enum err e = take_example_key(rest, op);

	return e != ERR_OK ? e : plain_take_object(q, op, take_value);
}

static void render_post(const struct answer *a, struct response *out)
{
	buf_append(&out->own, blob_bytes(a->note->list));
	finish_example_json(out);
}

/* --- the slash --- */

static enum err parse_no_slash(const struct request *q, struct bytes rest, struct operation *op)
{
	struct buf location = { 0 };
	enum err e;

	if (rest.size == 0)
		return operation_refuse(op, ERR_NOT_FOUND, "there is no such path");
	if ((e = take_example_key(rest, op)) != ERR_OK)
		return e;
	operation_put_target(&location, q, "/");
	op->note.list = blob_new(buf_bytes(&location));
	buf_free(&location);
	return ERR_OK;
}

static void render_slash(const struct answer *a, int status, struct response *out)
{
	struct answer wrong = *a;

	wrong.error = ERR_BAD_REQUEST;
	if (response_header_bytes(out, "Location", blob_bytes(a->note->list)))
		out->status = status;
	else
		error(&wrong, out);
}

static void render_moved(const struct answer *a, struct response *out)
{
	render_slash(a, 301, out);
}

/* Not 301, after which clients may repeat a POST as a GET. */
static void render_elsewhere(const struct answer *a, struct response *out)
{
	render_slash(a, 307, out);
}

/* --- members --- */

/* The client gives only an address, so the node there joins with its own id. */
static enum err take_example_address(json_t *object, struct operation *op)
{
	if (json_object_size(object) != 1 || json_object_get(object, "address") == NULL)
		return ERR_BAD_REQUEST;
	return operation_add_member(
	    op, (struct bytes){ 0 }, plain_member(object, "address"), (struct bytes){ 0 }, ADD_PLAINLY);
}

static enum err parse_example_join(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)rest;
	return plain_take_object(q, op, take_example_address);
}

static void render_join(const struct answer *a, struct response *out)
{
	(void)a;
	buf_append_text(&out->own, "{}");
	finish_example_json(out);
}

static void render_example_join_error(const struct answer *a, struct response *out)
{
	plain_error_headers(a, out);
	render_join(a, out);
	out->status = a->error == ERR_BAD_REQUEST ? 400 : 503;
}

/* The routes with a slash at the end come first, because the others match their paths, too. */
static const struct route routes[] = {
	{ METHOD_GET, "/keys/*/", "Get the value of a key, as {\"value\":V}.", 0, 0, 0,
	    .parse = parse_example_get, .render = render_example_get, .dialects = DIALECT_RAFT_KV_EXAMPLE },
	{ METHOD_POST, "/keys/*/", "Put {\"value\":V}.", ROUTE_WRITE | ROUTE_BODY, PLAIN_WRITES, 0,
	    .parse = parse_example_post, .render = render_post, .dialects = DIALECT_RAFT_KV_EXAMPLE },
	{ METHOD_GET, "/keys/*", "Send the client to the path with a slash at its end.", ROUTE_LOCAL, 0, 0,
	    .parse = parse_no_slash, .render = render_moved, .dialects = DIALECT_RAFT_KV_EXAMPLE },
	{ METHOD_POST, "/keys/*", "The same.", ROUTE_WRITE | ROUTE_LOCAL | ROUTE_BODY, PLAIN_WRITES, 0,
	    .parse = parse_no_slash, .render = render_elsewhere, .dialects = DIALECT_RAFT_KV_EXAMPLE },
	{ METHOD_POST, "/cluster/join/", "Add the node at {\"address\":HOST:PORT}.", ROUTE_WRITE | ROUTE_BODY,
	    0, 0, .parse = parse_example_join, .render = render_join, .error = render_example_join_error,
	    .dialects = DIALECT_RAFT_KV_EXAMPLE },
	{ .pattern = NULL },
};

const struct dialect raft_kv_example = {
	.name = "raft-kv-example", .routes = routes, .error = error, .open = true, .follows = true
};
