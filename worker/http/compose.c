#include "worker/http/compose.h"

#include <time.h>

#include "common/text/text.h"

/* RFC 9110 §6.6.1 requires a date. It is formatted once a second, and not for every answer. */
static void put_date(struct server_core *s)
{
	struct timespec now;
	struct tm parts;

	clock_gettime(CLOCK_REALTIME_COARSE, &now);
	if (now.tv_sec != s->date_second) {
		s->date_second = now.tv_sec;
		gmtime_r(&now.tv_sec, &parts);
		strftime(s->date, sizeof(s->date), "Date: %a, %d %b %Y %H:%M:%S GMT\r\n", &parts);
	}
	buf_append(&s->out, bytes_of(s->date, strlen("Date: Sun, 06 Nov 1994 08:49:37 GMT\r\n")));
}

static void put_fixed_lines(struct server_core *s, const struct response *r)
{
	struct buf *out = &s->out;

	put_date(s);
	/* Without this header a cache could answer reads by itself, and even writes such as m2's GET /set. */
	buf_append_text(out, "Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n");
	/* Whoever can store a value must not be able to run a script as this origin, or make a browser send requests to it. */
	if (!r->own_policy)
		buf_append_text(out,
		    "Content-Security-Policy: sandbox; default-src 'none'; style-src 'unsafe-inline'\r\n");
	if (!r->stream && r->status != 304) {
		buf_append_text(out, "Content-Length: ");
		text_put_number(out, r->body.size);
		buf_append_text(out, "\r\n");
	}
}

static void put_given_lines(struct server_core *s, const struct exchange *x, const struct response *r)
{
	buf_append(&s->out, buf_bytes(&s->head));
	buf_append(&s->out, buf_bytes(&x->head));
	buf_append(&s->out, buf_bytes(&r->head));
}

static void put_status_line(struct buf *out, int status)
{
	switch (status) {
#define CODE(number, reason)                                                                                 \
	case number:                                                                                         \
		buf_append_text(out, "HTTP/1.1 " #number " " reason "\r\n");                                 \
		return;
#include "worker/http/message/code.def"
#undef CODE
	}
	buf_printf(out, "HTTP/1.1 %d \r\n", status);
}

void compose_head(struct server_core *s, const struct conn *c, const struct response *r)
{
	struct buf *out = &s->out;

	buf_clear(out);
	put_status_line(out, r->status);
	put_fixed_lines(s, r);
	if (r->stream && !c->framing.http_1_0)
		buf_append_text(out, "Transfer-Encoding: chunked\r\n");
	if (c->closing)
		buf_append_text(out, "Connection: close\r\n");
	else if (c->framing.http_1_0)
		buf_append_text(out, "Connection: keep-alive\r\n");
	put_given_lines(s, &c->exchange, r);
	buf_append_text(out, "\r\n");
}

struct bytes compose_lines(struct server_core *s, const struct exchange *x, const struct response *r)
{
	if (r->bare)
		return buf_bytes(&r->head);
	buf_clear(&s->out);
	put_fixed_lines(s, r);
	put_given_lines(s, x, r);
	return buf_bytes(&s->out);
}
