#include <assert.h>
#include <endian.h>
#include <sys/param.h>

#include "common/text/text.h"
#include "common/text/url.h"
#include "worker/api/etcd/rpc/gzip.h"
#include "worker/api/etcd/rpc/transport.h"

/* gRPC over HTTP/2: each message behind its prefix, and the status in the trailers. */

/* Clients limit the size of trailers, some to 8 KiB. Each byte may take three. */
#define STATUS_TEXT_BYTES_MAX 1024

/* Holds a whole page of a list. */
#define FRAMED_PART_BYTES ((size_t)KV_PAGE_BYTES_MAX + 65536)

/* --- the status --- */

static void put_grpc_status(struct buf *lines, enum grpc_code code, struct bytes why)
{
	buf_append_text(lines, "grpc-status: ");
	text_put_number(lines, code);
	buf_append_text(lines, "\r\n");
	if (code == GRPC_OK)
		return;
	buf_append_text(lines, "grpc-message: ");
	why.size = MIN(why.size, STATUS_TEXT_BYTES_MAX);
	for (size_t i = 0; i < why.size; i++)
		percent_escape(lines, bytes_between(why, i, i + 1), i == 0 || i + 1 == why.size ? "% " : "%");
	buf_append_text(lines, "\r\n");
}

static void begin_grpc_response(struct response *out, bool names_proto)
{
	response_clear(out);
	out->status = 200;
	out->bare = true;
	response_header(out, "content-type", names_proto ? "application/grpc+proto" : "application/grpc");
	response_header(out, "grpc-accept-encoding", "gzip");
}

static void render_framed_trailers(struct call *c, struct buf *out)
{
	const struct grpc_call *g = c->data;

	put_grpc_status(out, g->code, buf_bytes(&g->why));
}

static void render_framed_head(struct call *c, struct response *out)
{
	const struct grpc_call *g = c->data;

	begin_grpc_response(out, g->names_proto);
	if (c->state == CALL_FINISHED)
		render_framed_trailers(c, c->out.size == 0 ? &out->head : &out->trailers);
}

/* --- messages --- */

static size_t announced_bytes(struct bytes input)
{
	uint32_t size;

	memcpy(&size, input.data + 1, sizeof(size));
	return be32toh(size);
}

/* Replaces *message with its content. Returns false if the call has failed. */
static bool inflate_message(struct call *c, size_t most, struct bytes *message)
{
	struct grpc_call *g = c->data;
	enum err e = gzip_inflate(*message, most, &g->decoded);

	if (e == ERR_OK) {
		*message = buf_bytes(&g->decoded);
		return true;
	}
	buf_free(&g->decoded);
	if (e == ERR_TOO_LARGE)
		buf_printf(&g->why, "grpc: received message after decompression larger than max (%zu)", most);
	else
		buf_append_text(
		    &g->why, "grpc: failed to decompress the received message: it is no valid gzip");
	grpc_finish(c, e == ERR_TOO_LARGE ? GRPC_RESOURCE_EXHAUSTED : GRPC_INTERNAL);
	return false;
}

static bool read_framed_message(struct call *c, struct bytes *input, size_t most, struct bytes *message)
{
	const struct grpc_call *g = c->data;
	uint8_t compressed;
	size_t size;

	if (input->size < GRPC_PREFIX_BYTES)
		return false;
	if ((size = announced_bytes(*input)) > most) {
		grpc_finish(c, grpc_fail_for_size(grpc_why(c), size, most));
		return false;
	}
	if ((compressed = input->data[0]) > g->gzip) {
		if (compressed > 1)
			buf_printf(grpc_why(c), "grpc: received unexpected payload format %d", compressed);
		else
			buf_append_text(
			    grpc_why(c), "grpc: compressed flag set with identity or empty encoding");
		grpc_finish(c, GRPC_INTERNAL);
		return false;
	}
	if (input->size - GRPC_PREFIX_BYTES < size)
		return false;
	*message = bytes_of(input->data + GRPC_PREFIX_BYTES, size);
	*input = bytes_of(message->data + size, input->size - GRPC_PREFIX_BYTES - size);
	return compressed == 0 || inflate_message(c, most, message);
}

/* Further messages are ignored, as in etcd. */
static bool read_framed_request(struct call *c, struct bytes body, struct bytes *message)
{
	if (read_framed_message(c, &body, grpc_message_bytes_max(c->env->operation->limits), message))
		return true;
	if (c->state == CALL_OPEN) {
		buf_append_text(grpc_why(c), body.size == 0 ? "EOF" : "unexpected EOF");
		grpc_finish(c, GRPC_UNKNOWN);
	}
	return false;
}

static void end_framed_message(struct call *c, size_t start, const ProtobufCMessageDescriptor *type)
{
	uint32_t size = htobe32((uint32_t)(c->out.size - start - GRPC_PREFIX_BYTES));

	(void)type;
	memcpy(c->out.data + start + 1, &size, sizeof(size));
}

static void begin_framed_parts(struct call *c, const ProtobufCMessageDescriptor *type, uint64_t size)
{
	uint32_t announced = htobe32((uint32_t)size);

	(void)type;
	memcpy(buf_extend(&c->out, GRPC_PREFIX_BYTES) + 1, &announced, sizeof(announced));
}

static size_t put_framed_part(struct call *c, struct buf *all, size_t from)
{
	const size_t size = MIN(all->size - from, FRAMED_PART_BYTES);

	assert(from <= all->size);
	if (from + size < all->size || from != c->out.size) {
		buf_append(&c->out, bytes_of(all->data + from, size));
		return size;
	}
	/* A first part has room for the prefix, so it can be moved like the later ones. */
	if (from > 0)
		memcpy(all->data, c->out.data, from);
	buf_clear(&c->out);
	buf_move(&c->out, all);
	return size;
}

const struct grpc_transport framing_transport = {
	.hasleader = "hasleader",
	.read_request = read_framed_request,
	.read_message = read_framed_message,
	.end_message = end_framed_message,
	.begin_parts = begin_framed_parts,
	.put_part = put_framed_part,
	.head = render_framed_head,
	.trailers = render_framed_trailers,
};

int framing_refuse(
    const struct request *q, const struct limits *limits, enum err e, struct bytes why, struct response *out)
{
	const size_t most = grpc_message_bytes_max(limits);
	struct buf text = { 0 };
	enum grpc_code code;

	if (e == ERR_TOO_LARGE && q->body.size >= GRPC_PREFIX_BYTES && announced_bytes(q->body) > most)
		code = grpc_fail_for_size(&text, announced_bytes(q->body), most);
	else if (e == ERR_TOO_LARGE)
		code = etcd_fail_with(
		    &text, GRPC_RESOURCE_EXHAUSTED, "the request has more than %zu bytes, the limit", most);
	else
		code = etcd_fail_for(&text, &(struct answer){ .error = e, .text = why });
	begin_grpc_response(out, false);
	put_grpc_status(&out->head, code, buf_bytes(&text));
	buf_free(&text);
	return grpc_counted_status(code);
}
