/* Which answers of the consensus worker carry a shared piece. The test plays the socket of one HTTP worker. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/replica_alone.h"
#include "worker/consensus/clients/http_workers.h"
#include "worker/consensus/clients/own_token.h"
#include "worker/signon/keyring.h"

/* The client number of the nth process that connects as HTTP worker 0. */
#define CLIENT(n) ((uint32_t)(n) << 6)

static struct http_workers *workers;
static struct ipc {
	const struct ipc_handlers *handlers;
	void *arg;
	size_t result_bytes; /* of the last answer */
} played;

/* --- in place of the process and its sockets --- */

enum err ipc_listen(struct ipc **out, struct loop *l, const char *path, uint64_t generation,
    const struct ipc_handlers *handlers, void *arg)
{
	(void)l;
	(void)path;
	(void)generation;
	played = (struct ipc){ .handlers = handlers, .arg = arg };
	*out = &played;
	return ERR_OK;
}

void ipc_close(struct ipc *i)
{
	(void)i;
}

size_t ipc_waiting(const struct ipc *i)
{
	(void)i;
	return 0;
}

void ipc_send_answer(struct ipc *i, const struct ipc_answer *m)
{
	i->result_bytes = m->result.size;
}

void ipc_send_any_answer(struct ipc *i, const struct ipc_answer *a)
{
	ipc_send_answer(i, a);
}

struct ipc_loan *ipc_lend(struct ipc *i, size_t size)
{
	(void)i, (void)size;
	return NULL;
}

#define DROP_MESSAGE(name)                                                                                   \
	void ipc_send_##name(struct ipc *i, const struct ipc_##name *m)                                      \
	{                                                                                                    \
		(void)i;                                                                                     \
		(void)m;                                                                                     \
	}
DROP_MESSAGE(caller)
DROP_MESSAGE(cluster)
DROP_MESSAGE(measured)
DROP_MESSAGE(measuring)
DROP_MESSAGE(pause)
DROP_MESSAGE(trust)
DROP_MESSAGE(fetched)

struct keyring *keyring_new(struct worker *w, struct keyring_listener listener)
{
	(void)w, (void)listener;
	return NULL;
}

void keyring_follow(struct keyring *k, const struct principals *all)
{
	(void)k, (void)all;
}

void keyring_repeat(const struct keyring *k)
{
	(void)k;
}

void keyring_want(struct keyring *k, struct bytes issuer)
{
	(void)k, (void)issuer;
}

char *conf_socket_path(const struct conf *c, unsigned number)
{
	(void)c;
	return xasprintf("%u", number);
}

bool own_token_is(const struct conf *conf, struct bytes credential)
{
	(void)conf;
	(void)credential;
	return false;
}

enum err worker_take(enum err (*attempt)(void *arg), void *arg)
{
	return attempt(arg);
}

void worker_must(enum err e, const char *what, const char *which)
{
	(void)what;
	(void)which;
	assert_int_equal(e, ERR_OK);
}

/* --- tests --- */

/* Answers with the shared piece of this number. */
static bool travels_whole(uint32_t client, uint64_t number)
{
	const struct ipc_answer answer = { .more = 1, .shared = number, .result = bytes_text("events") };

	played.result_bytes = SIZE_MAX;
	http_workers_answer(workers, client, &answer);
	assert_true(played.result_bytes == 0 || played.result_bytes == answer.result.size);
	return played.result_bytes > 0;
}

static void a_shared_piece_travels_again_to_a_worker_that_does_not_have_it(void **state)
{
	struct alone *a = alone_follower_of("n1=n1:1, n2=n2:1, n3=n3:1", 2);
	struct worker w = { .loop = loop_new(),
		.conf = &(struct conf){ .node_data = "." },
		.board = metric_board_new(NULL, 0) };

	(void)state;
	workers = http_workers_new(&w, a->replica, NULL, NULL);
	http_workers_set(workers, 1);
	played.handlers->here(played.arg, 1);
	assert_true(travels_whole(CLIENT(1), 1));
	assert_true(travels_whole(CLIENT(1), 2));
	assert_false(travels_whole(CLIENT(1), 1));

	/* Another piece has taken its slot. */
	assert_true(travels_whole(CLIENT(1), 1 + IPC_SHARED_SLOTS));
	assert_true(travels_whole(CLIENT(1), 1));

	/* Only the predecessor had it. */
	played.handlers->gone(played.arg);
	played.handlers->here(played.arg, 2);
	assert_true(travels_whole(CLIENT(2), 1));
	assert_false(travels_whole(CLIENT(2), 1));

	http_workers_set(workers, 0);
	metric_board_free(w.board, 0);
	loop_free(w.loop);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_shared_piece_travels_again_to_a_worker_that_does_not_have_it),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
