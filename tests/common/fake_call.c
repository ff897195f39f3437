#include "tests/common/fake_call.h"

#include <assert.h>
#include <stdlib.h>

static uint64_t ask_fake(struct call *c, void *tag)
{
	struct fake_call *f = (struct fake_call *)c;
	struct operation *op = &f->operation;

	op->begun_with = op->may_begin ? f->watch_revision : 0;
	if (f->count < FAKE_FLIGHTS_MAX) {
		f->flights[f->count] = (struct fake_flight){
			.tag = tag, .kind = op->kind, .level = op->level, .time_ms = op->time_ms, .open = true
		};
		f->flights[f->count].answered = op->begun_with != 0;
		buf_append(&f->flights[f->count].operation, buf_bytes(&op->txn));
	}
	return ++f->count;
}

static struct fake_flight *find_begun_flight(struct call *c, uint64_t id)
{
	struct fake_flight *flight = &((struct fake_call *)c)->flights[id - 1];

	assert(flight->open && flight->answered);
	return flight;
}

static void cancel_fake(struct call *c, uint64_t id)
{
	find_begun_flight(c, id)->open = false;
}

static void mark_fake(struct call *c, uint64_t id)
{
	find_begun_flight(c, id)->marks++;
}

static void wake_fake(struct call *other)
{
	((struct fake_call *)other)->wakes++;
}

static bool reserve_fake(struct call *c)
{
	return !((struct fake_call *)c)->is_full;
}

static size_t room_of_fake(const struct call *c)
{
	return ((const struct fake_call *)c)->is_full ? 0 : SIZE_MAX;
}

static struct instant now_of_fake(const struct call *c)
{
	return ((const struct fake_call *)c)->now;
}

static struct about about_fake(const struct call *c)
{
	(void)c;
	return (struct about){ .version = "1.0" };
}

struct fake_call *fake_call_new(const char *path)
{
	static const struct dialect *const dialects[] = { &etcd, NULL }, *const gateway[] = { &etcd_gateway,
		NULL };
	struct fake_call *f = xcalloc(1, sizeof(*f));

	f->limits =
	    (struct limits){ KV_KEY_BYTES_MAX, KV_VALUE_BYTES_MAX, KV_TXN_BYTES_MAX, 1536 << 10, 128 };
	f->operation.limits = &f->limits;
	f->operation.scheme = "http";
	f->env = (struct call_env){ .node = { .cluster = 1, .member = 2, .term = 3, .revision = 1 },
		.operation = &f->operation,
		.response = &f->response,
		.held_free = 1024,
		.held_max = SIZE_MAX,
		.progress_ms = 5000,
		.ask = ask_fake,
		.cancel = cancel_fake,
		.mark = mark_fake,
		.wake = wake_fake,
		.reserve = reserve_fake,
		.room = room_of_fake,
		.now = now_of_fake,
		.about = about_fake };
	f->call.env = &f->env;
	f->call.match = route_find(
	    strncmp(path, "/v3/", 4) == 0 ? gateway : dialects, DIALECTS_ALL, METHOD_POST, bytes_text(path));
	return f;
}

const struct call_ops *fake_call_ops(const struct fake_call *f)
{
	return f->call.match.route->call != NULL ? f->call.match.route->call : &call_single;
}

void fake_call_free(struct fake_call *f)
{
	if (fake_call_ops(f)->end != NULL)
		fake_call_ops(f)->end(&f->call);
	note_fini(&f->call.note);
	for (size_t i = 0; i < FAKE_FLIGHTS_MAX; i++)
		buf_free(&f->flights[i].operation);
	buf_free(&f->call.out);
	operation_free(&f->operation);
	response_free(&f->response);
	free(f);
}

void fake_call_begin(struct fake_call *f, const char *const *metadata, struct bytes body)
{
	const struct match *m = &f->call.match;
	struct request q = { .method = METHOD_POST, .body = body };

	q.path = m->route->pattern[0] == '*' ? m->rest : bytes_text(m->route->pattern);
	for (; metadata != NULL && *metadata != NULL; metadata += 2)
		q.headers[q.header_count++] =
		    (struct header){ bytes_text(metadata[0]), bytes_text(metadata[1]) };
	fake_call_ops(f)->begin(&f->call, &q);
}

void fake_call_answer(struct fake_call *f, size_t flight, const struct ipc_answer *a)
{
	struct fake_flight *asked = &f->flights[flight];

	assert(f->call.state == CALL_OPEN && asked->open);
	asked->answered = true;
	asked->open = a->error == ERR_OK && a->more != 0;
	if (a->revision > f->env.node.revision)
		f->env.node.revision = a->revision;
	fake_call_ops(f)->answer(
	    &f->call, &(struct call_answer){ asked->tag, asked->kind, a, f->refuses, f->by_login });
}
