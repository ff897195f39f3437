#include "tests/common/http2_client.h"

#include <endian.h>
#include <setjmp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/text/text.h"

#define FRAME_HEAD 9
#define PAYLOAD_MOST 16384
#define FIELDS_MOST 128
#define TURNS_MOST 10000

void client_frame(struct client *c, uint8_t type, uint8_t flags, int32_t id, struct bytes payload)
{
	const uint32_t first = htobe32((uint32_t)payload.size << 8 | type), stream = htobe32((uint32_t)id);

	buf_append(&c->out, bytes_of(&first, sizeof(first)));
	buf_append(&c->out, bytes_of(&flags, 1));
	buf_append(&c->out, bytes_of(&stream, sizeof(stream)));
	buf_append(&c->out, payload);
}

void client_number(struct client *c, uint8_t type, int32_t id, uint32_t number)
{
	number = htobe32(number);
	client_frame(c, type, 0, id, bytes_of(&number, sizeof(number)));
}

static size_t split_fields(const char *fields, nghttp2_nv pairs[FIELDS_MOST])
{
	size_t count = 0;

	while (*fields != '\0') {
		size_t size = strcspn(fields, "|"), name = strcspn(fields, "=");

		assert_true(count < FIELDS_MOST && name < size);
		pairs[count++] =
		    (nghttp2_nv){ (uint8_t *)fields, (uint8_t *)fields + name + 1, name, size - name - 1, 0 };
		fields += size + (fields[size] == '|');
	}
	return count;
}

void client_fields(struct client *c, int32_t id, bool ends, const char *fields)
{
	static uint8_t block[8 * PAYLOAD_MOST];
	nghttp2_nv pairs[FIELDS_MOST];
	ssize_t size =
	    nghttp2_hd_deflate_hd(c->deflater, block, sizeof(block), pairs, split_fields(fields, pairs));

	assert_true(size > 0);
	for (ssize_t at = 0; at < size; at += PAYLOAD_MOST) {
		bool last = size - at <= PAYLOAD_MOST;
		int flags =
		    (last ? NGHTTP2_FLAG_END_HEADERS : 0) | (at == 0 && ends ? NGHTTP2_FLAG_END_STREAM : 0);

		client_frame(c, at == 0 ? NGHTTP2_HEADERS : NGHTTP2_CONTINUATION, (uint8_t)flags, id,
		    bytes_of(block + at, last ? (size_t)(size - at) : PAYLOAD_MOST));
	}
}

void client_ask(
    struct client *c, int32_t id, bool ends, const char *method, const char *path, const char *more)
{
	char *fields = xasprintf(":method=%s|:scheme=http|:authority=h|:path=%s%s", method, path, more);

	client_fields(c, id, ends, fields);
	free(fields);
}

void client_get(struct client *c, int32_t id, const char *path)
{
	client_ask(c, id, true, "GET", path, "");
}

void client_zeros(struct client *c, int32_t id, size_t size, bool ends)
{
	static const uint8_t zeros[PAYLOAD_MOST];

	for (; size > PAYLOAD_MOST; size -= PAYLOAD_MOST)
		client_frame(c, NGHTTP2_DATA, 0, id, bytes_of(zeros, PAYLOAD_MOST));
	client_frame(c, NGHTTP2_DATA, ends ? NGHTTP2_FLAG_END_STREAM : 0, id, bytes_of(zeros, size));
}

/* --- what the server sends --- */

static uint32_t number_at(const uint8_t *at)
{
	uint32_t number;

	memcpy(&number, at, sizeof(number));
	return be32toh(number);
}

static bool is_in_every_answer(struct bytes name)
{
	return text_is(name, "date") || text_is(name, "cache-control") ||
	       text_is(name, "x-content-type-options") || text_is(name, "content-security-policy");
}

static void note_fields(struct client *c, struct bytes block)
{
	for (int flags = 0; (flags & NGHTTP2_HD_INFLATE_FINAL) == 0;) {
		nghttp2_nv pair;
		ssize_t used = nghttp2_hd_inflate_hd2(c->inflater, &pair, &flags, block.data, block.size, 1);

		assert_true(used >= 0);
		block = bytes_of(block.data + used, block.size - (size_t)used);
		if ((flags & NGHTTP2_HD_INFLATE_EMIT) != 0 &&
		    !is_in_every_answer(bytes_of(pair.name, pair.namelen)))
			buf_printf(&c->lines, " %s=%s", pair.name, pair.value);
	}
	nghttp2_hd_inflate_end_headers(c->inflater);
}

static void note_content(struct client *c, uint8_t type, uint8_t flags, uint32_t id, struct bytes payload)
{
	buf_printf(&c->lines, "%u %s", id, type == NGHTTP2_DATA ? "DATA" : "HEADERS");
	if (type == NGHTTP2_HEADERS)
		note_fields(c, payload);
	else if (payload.size > 64)
		buf_printf(&c->lines, " %zu", payload.size);
	else if (payload.size > 0)
		buf_printf(&c->lines, " %.*s", (int)payload.size, payload.data);
	if (type == NGHTTP2_DATA && id < CLIENT_STREAMS_COUNTED)
		c->data[id] += payload.size;
	c->ends += flags & NGHTTP2_FLAG_END_STREAM;
	buf_append_text(&c->lines, (flags & NGHTTP2_FLAG_END_STREAM) != 0 ? " END\n" : "\n");
}

static void note_frame(struct client *c, uint8_t type, uint8_t flags, uint32_t id, struct bytes payload)
{
	if (type == NGHTTP2_HEADERS || type == NGHTTP2_DATA) {
		note_content(c, type, flags, id, payload);
	} else if (type == NGHTTP2_RST_STREAM) {
		buf_printf(&c->lines, "%u RST %u\n", id, number_at(payload.data));
	} else if (type == NGHTTP2_GOAWAY) {
		buf_printf(&c->lines, "0 GOAWAY last=%u code=%u\n", number_at(payload.data),
		    number_at(payload.data + 4));
	} else if (type == NGHTTP2_PING) {
		buf_append_text(&c->lines, flags == NGHTTP2_FLAG_ACK ? "0 PONG\n" : "0 PING\n");
		memcpy(c->ping, payload.data, sizeof(c->ping));
	} else if (type == NGHTTP2_WINDOW_UPDATE && id < CLIENT_STREAMS_COUNTED)
		c->credit[id] += number_at(payload.data);
}

/* Returns true if anything has come. */
static bool read_from_server(struct client *c)
{
	size_t before = c->in.size, at = 0;
	bool ends = !hear(c->fd, &c->in), moved = c->in.size > before;

	while (c->in.size - at >= FRAME_HEAD &&
	       c->in.size - at - FRAME_HEAD >= number_at(c->in.data + at) >> 8) {
		const uint8_t *head = c->in.data + at;
		struct bytes payload = bytes_of(head + FRAME_HEAD, number_at(head) >> 8);

		note_frame(c, head[3], head[4], number_at(head + 5), payload);
		at += FRAME_HEAD + payload.size;
	}
	buf_consume(&c->in, at);
	if (ends)
		buf_append_text(&c->lines, "CLOSED\n");
	c->closed = ends;
	return moved;
}

static bool move_bytes(struct client *c)
{
	ssize_t sent = c->out.size > 0 ? send(c->fd, c->out.data, c->out.size, MSG_NOSIGNAL) : 0;

	if (sent > 0)
		buf_consume(&c->out, (size_t)sent);
	served_turn(c->f);
	return (!c->deaf && !c->closed && read_from_server(c)) || sent > 0;
}

/* The server reads 32 KiB in a turn, of a socket that holds about 200. */
void client_settle(struct client *c)
{
	for (int quiet = 0; quiet < 10;)
		quiet = move_bytes(c) ? 0 : quiet + 1;
}

void client_expect(struct client *c, const char *lines)
{
	client_settle(c);
	for (int i = 0; i < TURNS_MOST && c->lines.size < strlen(lines); i++)
		move_bytes(c);
	assert_string_equal(buf_text(&c->lines), lines);
	buf_clear(&c->lines);
}

void client_await(struct client *c, const char *text)
{
	for (int i = 0; i < TURNS_MOST && strstr(buf_text(&c->lines), text) == NULL; i++)
		move_bytes(c);
	if (strstr(buf_text(&c->lines), text) == NULL)
		fail_msg("no \"%s\" in: %.500s", text, buf_text(&c->lines));
	buf_clear(&c->lines);
}

struct client *client_open(struct fixture *f, uint32_t window)
{
	const nghttp2_settings_entry setting = { NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, window };
	struct client *c = xcalloc(1, sizeof(*c));
	uint8_t packed[6];

	c->f = f;
	c->fd = connect_client(f);
	assert_int_equal(nghttp2_hd_deflate_new(&c->deflater, 4096), 0);
	assert_int_equal(nghttp2_hd_inflate_new(&c->inflater), 0);
	assert_int_equal(nghttp2_pack_settings_payload(packed, sizeof(packed), &setting, 1), sizeof(packed));
	buf_append_text(&c->out, NGHTTP2_CLIENT_MAGIC);
	client_frame(c, NGHTTP2_SETTINGS, 0, 0, bytes_of(packed, sizeof(packed)));
	if (window > NGHTTP2_INITIAL_WINDOW_SIZE)
		client_number(c, NGHTTP2_WINDOW_UPDATE, 0, window - NGHTTP2_INITIAL_WINDOW_SIZE);
	move_bytes(c);
	client_frame(c, NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0, (struct bytes){ 0 });
	move_bytes(c);
	c->credit[0] = 0;
	return c;
}

void client_close(struct client *c)
{
	close(c->fd);
	nghttp2_hd_deflate_del(c->deflater);
	nghttp2_hd_inflate_del(c->inflater);
	buf_free(&c->out);
	buf_free(&c->in);
	buf_free(&c->lines);
	free(c);
}
