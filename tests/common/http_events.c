#include "worker/http_worker/role.h"

/*
 * Replaces worker/http_worker/services.c: the listener also serves /events, a stream that has no end and goes on under
 * the next consensus worker.
 */

static enum err parse_events(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	(void)rest;
	op->kind = REQUEST_READ;
	return ERR_OK;
}

static void render_events(const struct answer *a, struct response *out)
{
	(void)a;
	out->status = 200;
}

/* Leaves out pieces that begin with '-'. */
static void render_event(const struct note *note, struct bytes piece, struct buf *out)
{
	(void)note;
	if (piece.data[0] == '-')
		return;
	buf_append_text(out, "<");
	buf_append(out, piece);
	buf_append_text(out, ">");
}

static const struct route event_routes[] = {
	{ METHOD_GET, "/events", "Watch.", ROUTE_RESUMES, 0, 0, .parse = parse_events,
	    .render = render_events, .render_piece = render_event },
	{ .pattern = NULL },
};

static void render_events_error(const struct answer *a, struct response *out)
{
	native.error(a, out);
}

static const struct dialect events = {
	.name = "events", .routes = event_routes, .error = render_events_error
};

const struct service http_services[] = {
	[LISTENER_HTTP] = { { &native, &events } },
	{ { NULL } },
};
