#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/random.h"
#include "common/report/status.h"
#include "tests/common/http_role.h"
#include "worker/http_worker/role.h"

/* Clients and consensus workers that come, leave and die at random, while requests, pipelined ones and streams are under
 * way. HOLDFAST_SEED and HOLDFAST_STEPS choose another run than the usual short one. */

#define CLIENTS 24
#define ASKED_MAX 4096

struct client {
	int fd;
	bool open, spoilt; /* spoilt: it sent or did something after which the number of answers is open */
	size_t asked, answered;
	struct buf to_send;
	size_t sent;
	char last[16];
	size_t last_size;
};

struct asked {
	uint64_t id;
	enum request_kind kind;
	bool begun;
	int64_t credit;
};

static struct world {
	struct fixture *f;
	struct random r;
	struct client clients[CLIENTS];
	struct ipc *ipc;
	struct asked asked[ASKED_MAX];
	size_t count;
	uint64_t generation;
	bool no_more; /* streams end, and nobody is cut off */
} w;

static void on_request(void *arg, const struct ipc_request *q)
{
	(void)arg;
	for (size_t i = 0; i < w.count; i++)
		assert_true(w.asked[i].id != q->id);
	assert_true(w.count < ASKED_MAX);
	w.asked[w.count++] = (struct asked){ .id = q->id, .kind = (enum request_kind)q->kind };
}

static struct asked *find_asked(uint64_t id)
{
	for (size_t i = 0; i < w.count; i++)
		if (w.asked[i].id == id)
			return &w.asked[i];
	return NULL;
}

static void on_credit(void *arg, const struct ipc_credit *m)
{
	struct asked *a = find_asked(m->id);

	(void)arg;
	if (a != NULL)
		a->credit += m->bytes;
	if (a != NULL)
		assert_true(a->credit <= (int64_t)FLIGHT_WINDOW_BYTES);
}

static void forget(struct asked *a)
{
	*a = w.asked[--w.count];
}

static void on_cancel(void *arg, const struct ipc_cancel *m)
{
	struct asked *a = find_asked(m->id);

	(void)arg;
	if (a != NULL)
		forget(a);
}

static void on_paused(void *arg, const struct ipc_paused *m)
{
	(void)arg;
	(void)m;
}

static void on_holds(void *arg, const struct ipc_holds *m)
{
	(void)arg;
	(void)m;
}

static const struct ipc_handlers handlers = { .request = on_request,
	.credit = on_credit,
	.cancel = on_cancel,
	.paused = on_paused,
	.holds = on_holds };

static bool chance(uint64_t in)
{
	return random_below(&w.r, in) == 0;
}

static void start_other_consensus(void)
{
	w.count = 0;
	assert_int_equal(
	    ipc_listen(&w.ipc, w.f->worker.loop, w.f->path, ++w.generation, &handlers, NULL), ERR_OK);
}

/* --- the consensus worker's answers --- */

static void put_some_events(const struct asked *a, struct bytes value, struct buf *out)
{
	struct kv_events piece = { .revision = 7 };
	struct buf events = { 0 };

	if (a->begun && !chance(4)) {
		piece.part = chance(2);
		piece.revision -= piece.part;
		kv_event_put(&events, &(struct kv_event){ .number = 1 });
		kv_record_put(&events, &(struct kv_record){ .modify = 7, .version = 1, .value = value });
	}
	piece.events = buf_bytes(&events);
	kv_events_put(out, &piece);
	buf_free(&events);
}

static void answer(struct asked *a)
{
	static uint8_t bytes[300 * 1024];
	struct ipc_answer m = { .id = a->id, .revision = 7 };
	struct buf status = { 0 };

	memset(bytes, 'x', sizeof(bytes));
	if (a->begun && a->credit <= 0 && !chance(50))
		return;
	if (chance(8) && !(w.no_more && a->begun)) {
		m.error = ERR_BUSY;
		m.text = bytes_text("no");
	} else if (a->kind == REQUEST_WATCH) {
		put_some_events(a, bytes_of(bytes, chance(4) ? sizeof(bytes) : 100), &status);
		m.result = buf_bytes(&status);
		m.more = 1;
		a->credit -= a->begun ? (int64_t)status.size : 0;
	} else if (a->begun) {
		m.more = !w.no_more && !chance(6);
		m.result = bytes_of(bytes, random_below(&w.r, chance(4) ? sizeof(bytes) : 100));
		a->credit -= (int64_t)m.result.size;
	} else if (a->kind == REQUEST_BACKUP || a->kind == REQUEST_STATUS) {
		status_node_put(&status, &(struct status_node){ .cluster = 1 });
		m.result = buf_bytes(&status);
		m.more = a->kind == REQUEST_BACKUP;
	}
	ipc_send_answer(w.ipc, &m);
	buf_free(&status);
	a->begun = true;
	if (m.more == 0)
		forget(a);
}

/* --- the clients --- */

static const char *const requests[] = {
	"GET /v1/kv/a HTTP/1.1\r\nHost: h\r\n\r\n",
	"HEAD /v1/kv/a HTTP/1.1\r\nHost: h\r\n\r\n",
	"PUT /v1/kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\n\r\nvalue",
	"PUT /v1/kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: "
	"chunked\r\n\r\n3\r\nval\r\n2\r\nue\r\n0\r\n\r\n",
	"GET /v1/backup HTTP/1.1\r\nHost: h\r\n\r\n",
	"HEAD /v1/backup HTTP/1.1\r\nHost: h\r\n\r\n",
	"GET /livez HTTP/1.1\r\nHost: h\r\n\r\n",
	"GET /nowhere HTTP/1.1\r\nHost: h\r\n\r\n",
	"GET /v1/status HTTP/1.1\r\nHost: h\r\n\r\n",
	"GET /v1/watch?wait=50ms HTTP/1.1\r\nHost: h\r\n\r\n",
	"GET /v1/watch HTTP/1.1\r\nHost: h\r\n\r\n",
	"PUT /v1/kv/a HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: 5\r\n\r\nvalue",
	"PUT /v1/kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 99999999\r\n\r\n",
	"GET /v1/backup HTTP/1.0\r\n\r\n",
	"GET  /\r\n\r\n",
};
#define PLAIN 4 /* the requests before this one always have one answer, and leave the connection open */

static void connect_client(struct client *c)
{
	c->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_int_equal(connect(c->fd, (struct sockaddr *)&w.f->address, sizeof(w.f->address)), 0);
	buf_clear(&c->to_send);
	c->sent = c->asked = c->answered = c->last_size = 0;
	c->open = true;
	c->spoilt = false;
}

static void speak(struct client *c)
{
	size_t count = countof(requests);

	for (size_t n = random_below(&w.r, 4) + 1; n > 0; n--) {
		size_t which = random_below(&w.r, chance(2) ? PLAIN : count);

		buf_append_text(&c->to_send, requests[which]);
		c->asked++;
		c->spoilt = c->spoilt || which >= PLAIN;
	}
}

static void send_some(struct client *c, size_t most)
{
	size_t left = c->to_send.size - c->sent;
	ssize_t n =
	    send(c->fd, c->to_send.data + c->sent, left < most ? left : most, MSG_NOSIGNAL | MSG_DONTWAIT);

	c->sent += n > 0 ? (size_t)n : 0;
}

/* Counts the answers, whose first lines may come in parts. */
static void listen_some(struct client *c, size_t most)
{
	static uint8_t bytes[1024 * 1024 + 16];
	ssize_t n;

	memcpy(bytes, c->last, c->last_size);
	n = recv(c->fd, bytes + c->last_size, most, MSG_DONTWAIT);
	if (n <= 0)
		return;
	n += (ssize_t)c->last_size;
	for (ssize_t i = 0; i + 9 <= n; i++)
		c->answered += memcmp(bytes + i, "HTTP/1.1 ", 9) == 0;
	c->last_size = n < 8 ? (size_t)n : 8;
	memcpy(c->last, bytes + n - c->last_size, c->last_size);
}

static void leave(struct client *c)
{
	if (chance(2))
		reset(c->fd);
	else
		close(c->fd);
	c->open = false;
}

static void step(void)
{
	struct client *c = &w.clients[random_below(&w.r, CLIENTS)];

	if (!c->open) {
		connect_client(c);
		speak(c);
	}
	switch (random_below(&w.r, 14)) {
	case 0:
		leave(c);
		break;
	case 1:
		if (chance(4)) {
			shutdown(c->fd, SHUT_WR);
			c->spoilt = true;
		}
		break;
	case 2:
	case 3:
		speak(c);
		break;
	case 4:
	case 5:
	case 6:
		send_some(c, random_below(&w.r, 100) + 1);
		break;
	case 7:
	case 8:
		listen_some(c, random_below(&w.r, 4) * 50000 + 1);
		break;
	case 9:
		if (w.ipc == NULL)
			start_other_consensus();
		else if (chance(8)) {
			ipc_close(w.ipc);
			w.ipc = NULL;
		} else if (chance(20))
			ipc_send_pause(w.ipc, &(struct ipc_pause){});
		break;
	default:
		if (w.ipc != NULL && w.count > 0)
			answer(&w.asked[random_below(&w.r, w.count)]);
		break;
	}
	if (chance(3))
		turn(w.f);
}

/* Everybody speaks out and listens, and every request is answered. */
static void settle_all(void)
{
	w.no_more = true;
	if (w.ipc != NULL)
		ipc_close(w.ipc);
	turn(w.f);
	start_other_consensus();
	for (int i = 0; i < 3000; i++) {
		bool waits = false;

		for (size_t n = 0; n < CLIENTS; n++) {
			struct client *c = &w.clients[n];

			if (!c->open)
				continue;
			send_some(c, SIZE_MAX);
			listen_some(c, 1024 * 1024);
			waits = waits || (!c->spoilt && c->answered < c->asked);
		}
		for (size_t n = w.count; n-- > 0;)
			answer(&w.asked[n]);
		turn(w.f);
		if (!waits && i > 300)
			break;
	}
	for (size_t n = 0; n < CLIENTS; n++) {
		struct client *c = &w.clients[n];

		if (c->open && !c->spoilt)
			assert_int_equal(c->answered, c->asked);
		if (c->open)
			reset(c->fd);
		c->open = false;
	}
	for (int i = 0; i < 2000 && w.f->worker.metrics->http_connections[0].value > 0; i++)
		turn(w.f);
	assert_int_equal(w.f->worker.metrics->http_connections[0].value, 0);
	assert_int_equal(w.f->worker.metrics->http_requests_in_flight[0].value, 0);
	assert_int_equal(w.f->worker.metrics->http_streams[0].value, 0);
	ipc_close(w.ipc);
	w.ipc = NULL;
	w.no_more = false;
}

static uint64_t number_in(const char *name, uint64_t otherwise)
{
	const char *text = getenv(name);

	return text != NULL ? strtoull(text, NULL, 10) : otherwise;
}

static void everybody_may_leave_at_any_moment(void **state)
{
	uint64_t steps = number_in("HOLDFAST_STEPS", 3000);

	w.f = *state;
	w.r.state = number_in("HOLDFAST_SEED", 1);
	w.generation = 100;
	for (uint64_t i = 1; i <= steps; i++) {
		step();
		if (i % 5000 == 0)
			settle_all();
	}
	settle_all();
	for (size_t n = 0; n < CLIENTS; n++)
		buf_free(&w.clients[n].to_send);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
		    everybody_may_leave_at_any_moment, open_fixture, close_fixture),
	};

	return cmocka_run_group_tests_name("http_any_moment", tests, NULL, NULL);
}
