#include "worker/api/operation.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/net/addr_input.h"
#include "common/ipc/member.h"
#include "common/text/url.h"

#define ID_BYTES_MAX 255

void note_fini(struct note *n)
{
	if (n->new_token != NULL) {
		explicit_bzero(n->new_token, strlen(n->new_token));
		free(n->new_token);
	}
	blob_unref(n->list);
	blob_unref(n->tags);
	blob_unref(n->target);
	*n = (struct note){ 0 };
}

struct operation operation_like(const struct operation *op)
{
	return (struct operation){ .limits = op->limits,
		.on_follower = op->on_follower,
		.spoken = op->spoken,
		.ui_off = op->ui_off,
		.scheme = op->scheme,
		.node = op->node,
		.datacenter = op->datacenter,
		.write_bytes = op->write_bytes,
		.credential = op->credential,
		.random = op->random,
		.new_digest = op->new_digest };
}

void operation_clear(struct operation *op)
{
	const size_t from = offsetof(struct operation, kind);
	const struct buf txn = op->txn;

	note_fini(&op->note);
	memset((char *)op + from, 0, offsetof(struct operation, key) - from);
	op->txn = txn;
	op->refusal = ERR_OK;
	buf_clear(&op->txn);
	buf_clear(&op->key);
	buf_clear(&op->to);
	buf_clear(&op->after);
	buf_clear(&op->separator);
	buf_clear(&op->why);
}

void operation_free(struct operation *op)
{
	operation_clear(op);
	buf_free(&op->txn);
	buf_free(&op->key);
	buf_free(&op->to);
	buf_free(&op->after);
	buf_free(&op->separator);
	buf_free(&op->why);
}

enum err operation_refuse(struct operation *op, enum err e, const char *format, ...)
{
	char text[512];
	va_list args;

	va_start(args, format);
	/* Format before op->why is cleared, because an argument may point into it. */
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	buf_clear(&op->why);
	buf_append_text(&op->why, text);
	return e;
}

void operation_put_target(struct buf *to, const struct request *q, const char *suffix)
{
	percent_escape(to, q->path, " ");
	buf_append_text(to, suffix);
	if (q->query.size > 0)
		buf_append_text(to, "?");
	percent_escape(to, q->query, " ");
}

static enum err check_key_size(struct operation *op, const char *what, struct bytes key, bool in_path)
{
	if (key.size == 0)
		return operation_refuse(op, ERR_BAD_REQUEST, "%s is empty", what);
	if (key.size > op->limits->key_bytes)
		return operation_refuse(op, in_path ? ERR_KEY_TOO_LONG : ERR_TOO_LARGE,
		    "%s has %zu bytes, the limit is %zu ([limits] key)", what, key.size,
		    op->limits->key_bytes);
	return ERR_OK;
}

enum err operation_check_key(struct operation *op, struct bytes key, bool in_path)
{
	return check_key_size(op, "the key", key, in_path);
}

enum err operation_check_lock(struct operation *op, struct bytes name, bool in_path)
{
	return check_key_size(op, "the name of the lock", name, in_path);
}

enum err operation_take_password(struct operation *op, struct bytes password)
{
	const size_t size =
	    password.size < OPERATION_PASSWORD_BYTES ? password.size : OPERATION_PASSWORD_BYTES;

	if (size > 0 && memchr(password.data, '\0', size) != NULL)
		return operation_refuse(op, ERR_BAD_REQUEST, "a password must have no zero byte");
	if (size > 0)
		memcpy(op->plain, password.data, size);
	op->plain[size] = '\0';
	op->has_plain = true;
	return ERR_OK;
}

enum err operation_check_value(struct operation *op, size_t size)
{
	if (size > op->limits->value_bytes)
		return operation_refuse(op, ERR_TOO_LARGE,
		    "the value has %zu bytes, the limit is %zu ([limits] value)", size,
		    op->limits->value_bytes);
	return ERR_OK;
}

/* A section is a field of type bytes: its length comes first, and is filled in by end_section(). */
static void begin_section(struct operation *op)
{
	op->section = op->txn.size;
	wire_put_u32(&op->txn, 0);
}

static void end_section(struct operation *op)
{
	wire_store_u32(op->txn.data + op->section, (uint32_t)(op->txn.size - op->section - 4));
}

void operation_begin_guards(struct operation *op)
{
	assert(op->txn.size == 0);
	begin_section(op);
}

void operation_begin_steps(struct operation *op)
{
	if (op->txn.size == 0)
		operation_begin_guards(op);
	end_section(op);
	begin_section(op);
}

void operation_end(struct operation *op)
{
	end_section(op);
	begin_section(op); /* `otherwise` stays empty */
	end_section(op);
}

void operation_of_step(struct operation *op, enum request_kind kind, const struct kv_step *step)
{
	op->kind = kind;
	operation_begin_steps(op);
	kv_step_put(&op->txn, step);
	operation_end(op);
}

void operation_insert_guard(struct operation *op, const struct kv_guard *guard)
{
	struct buf before = op->txn;
	struct reader r = reader_of(buf_bytes(&before));

	op->txn = (struct buf){ 0 };
	operation_begin_guards(op);
	kv_guard_put(&op->txn, guard);
	buf_append(&op->txn, wire_get_bytes(&r));
	end_section(op);
	buf_append(&op->txn, wire_get_raw(&r, r.left));
	buf_free(&before);
}

static enum err check_member_id(struct operation *op, struct bytes id)
{
	if (id.size > ID_BYTES_MAX)
		return operation_refuse(
		    op, ERR_TOO_LARGE, "the id has %zu bytes, the limit is %d", id.size, ID_BYTES_MAX);
	return ERR_OK;
}

/* Sets `to` to the address with its scheme. */
static enum err take_member_http(struct operation *op, struct bytes typed, struct buf *to)
{
	char *strict = addr_input_http(typed);
	struct endpoint at;
	bool good = strict != NULL && endpoint_parse(bytes_text(strict), &at) && at.addr.host[0] != '\0';

	if (good)
		buf_printf(to, "%s://%.*s", at.has_scheme ? endpoint_scheme(&at) : op->scheme,
		    (int)at.bare.size, (const char *)at.bare.data);
	free(strict);
	return good ? ERR_OK : operation_refuse(op, ERR_BAD_REQUEST, "the HTTP address must be HOST:PORT");
}

static enum err take_member_peer(struct operation *op, struct bytes typed, struct buf *to)
{
	char *strict = addr_input_peer(typed);
	struct addr addr;
	bool good = strict != NULL && addr_parse(bytes_text(strict), &addr) && addr.host[0] != '\0';

	if (good)
		buf_append_text(to, strict);
	free(strict);
	return good ? ERR_OK : operation_refuse(op, ERR_BAD_REQUEST, "the peer address must be HOST:PORT");
}

enum err operation_add_member(
    struct operation *op, struct bytes id, struct bytes peer, struct bytes http, unsigned how)
{
	struct buf strict_peer = { 0 }, strict_http = { 0 };
	enum err e;

	if ((e = check_member_id(op, id)) == ERR_OK &&
	    (e = take_member_peer(op, peer, &strict_peer)) == ERR_OK &&
	    (http.size == 0 || (e = take_member_http(op, http, &strict_http)) == ERR_OK)) {
		op->kind = REQUEST_CHANGE;
		member_change_put(&op->txn, &(struct member_change){ .kind = MEMBER_ADD,
						.wait = (how & ADD_WAIT) != 0,
						.id = id,
						.peer = buf_bytes(&strict_peer),
						.http = buf_bytes(&strict_http),
						.replace = (how & ADD_REPLACE) != 0,
						.learner = (how & ADD_LEARNER) != 0 });
	}
	buf_free(&strict_peer);
	buf_free(&strict_http);
	return e;
}

enum err operation_remove_member(struct operation *op, struct bytes id)
{
	struct member_change c = { .kind = MEMBER_REMOVE, .id = id };
	enum err e;

	if ((e = check_member_id(op, id)) != ERR_OK)
		return e;
	if (id.size == 0)
		return operation_refuse(op, ERR_BAD_REQUEST, "the id of a member is missing");
	op->kind = REQUEST_CHANGE;
	member_change_put(&op->txn, &c);
	return ERR_OK;
}
