#include <string.h>

#include "worker/http/http2/http2_conn.h"

/*
 * Answers the client's pings. grpc-go follows each answer with a *probe*, a ping that measures how much arrives within a round
 * trip, unless its last probe is still open. That would wake this process twice for each small request. But a probe changes
 * nothing unless it finds two thirds of a window of 64 KiB. So it stays open until that could happen, or until the next sweep.
 *
 * It is answered before a large answer, not within it. Otherwise the next probe would end just when the client opens its next stream.
 * Before 1.49, grpc-go may then give that stream the old window, and fail the call with "unexpected EOF".
 */

/* One more frame of 16 KiB keeps it below those two thirds. */
#define PROBED_BYTES_MAX ((uint64_t)24 * 1024)

static const uint8_t grpc_go_probe[8] = { 2, 4, 16, 16, 9, 14, 7, 7 };

/* Returns false if too many answers wait for the client. */
static bool answer_ping(struct http2 *c, const uint8_t *data)
{
	return nghttp2_submit_ping(c->session, NGHTTP2_FLAG_ACK, data) == 0;
}

bool http2_ping_release(struct http2 *c)
{
	if (!c->ping.is_held || !answer_ping(c, grpc_go_probe))
		return false;
	c->ping.is_held = false;
	c->ping.sent_before = c->sent;
	return true;
}

void http2_ping_note_output(struct http2 *c, size_t unsent)
{
	if (c->sent + unsent - c->ping.sent_before >= PROBED_BYTES_MAX)
		http2_ping_release(c);
}

bool http2_ping_receive(struct http2 *c, const uint8_t *data)
{
	if (c->ping.is_held || memcmp(data, grpc_go_probe, sizeof(grpc_go_probe)) != 0)
		return answer_ping(c, data);
	c->ping.is_held = true;
	http2_ping_note_output(c, 0);
	return true;
}
