/* Answers that are streams: many at a time, each of which sends only as far as its client has given credit. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "worker/replica/base/answer_streams.h"

#define STREAMS 3
#define PIECE 100

struct source {
	struct answer_stream stream; /* must be first, because feed_source() casts it back */
	int fed, cancelled; /* how often these functions were called */
	int pieces; /* how many are left to send */
	bool waits; /* feed() sends nothing; the test sends the piece later */
};

struct world {
	struct replica replica;
	struct source sources[STREAMS];
	int answers[STREAMS + 1], ends[STREAMS + 1]; /* indexed by the id of the request */
	enum err error;
};

static void count_answer(void *arg, uint32_t client, const struct ipc_answer *a)
{
	struct world *w = arg;

	(void)client;
	assert_in_range(a->id, 1, STREAMS);
	w->answers[a->id]++;
	w->ends[a->id] += a->more == 0;
	w->error = (enum err)a->error;
}

static void send_piece(struct replica *r, struct source *s)
{
	static const uint8_t piece[PIECE];

	answer_stream_send(r, &s->stream, bytes_of(piece, PIECE), --s->pieces == 0);
}

static void feed_source(struct replica *r, struct answer_stream *stream)
{
	struct source *s = (struct source *)stream;

	s->fed++;
	if (!s->waits)
		send_piece(r, s);
}

static void cancel_source(struct replica *r, struct answer_stream *s)
{
	(void)r;
	((struct source *)s)->cancelled++;
}

static const struct answer_stream_kind kind = { feed_source, cancel_source };

/* Opens all streams. Stream i answers request i + 1. The last one belongs to client 2, the others to client 1. */
static void begin(struct world *w)
{
	*w = (struct world){ .replica.env = { .answer = count_answer, .arg = w } };
	answer_streams_init(&w->replica);
	for (uint32_t i = 0; i < STREAMS; i++) {
		struct source *s = &w->sources[i];

		s->pieces = 4;
		answer_stream_open(&w->replica, &s->stream, &kind, i == STREAMS - 1 ? 2 : 1, i + 1);
		answer_streams_credit(&w->replica, i == STREAMS - 1 ? 2 : 1, i + 1, 1);
		assert_int_equal(s->fed, 0); /* a stream is not fed before its first answer */
	}
	assert_int_equal(answer_streams_count(&w->replica), STREAMS);
}

static void end(struct world *w)
{
	answer_streams_fini(&w->replica);
	free(w->replica.answer_streams);
}

static void each_goes_as_far_as_its_credit(void **state)
{
	struct world w;

	(void)state;
	begin(&w);
	for (size_t i = 0; i < STREAMS; i++)
		answer_stream_begin(&w.replica, &w.sources[i].stream, bytes_text("head"));
	/* A credit of one byte allows a whole piece. Its size is subtracted, so the credit is now negative. */
	for (size_t i = 0; i < STREAMS; i++)
		assert_int_equal(w.sources[i].pieces, 3);
	answer_streams_credit(&w.replica, 1, 1, PIECE - 1);
	assert_int_equal(w.sources[0].pieces, 3);
	answer_streams_credit(&w.replica, 1, 1, 1);
	assert_int_equal(w.sources[0].pieces, 2);
	assert_int_equal(w.sources[1].pieces, 3);
	answer_streams_credit(&w.replica, 1, 1, 10 * PIECE);
	assert_int_equal(w.sources[0].pieces, 0);
	assert_int_equal(w.answers[1], 5);
	assert_int_equal(w.ends[1], 1);
	assert_false(answer_stream_is_open(&w.sources[0].stream));
	assert_int_equal(answer_streams_count(&w.replica), STREAMS - 1);
	/* Late messages for a closed stream are ignored. */
	answer_streams_credit(&w.replica, 1, 1, PIECE);
	answer_streams_cancel(&w.replica, 1, 1);
	assert_int_equal(w.sources[0].cancelled, 0);
	end(&w);
}

static void no_second_piece_is_asked_for_while_one_is_made(void **state)
{
	struct source *s;
	struct world w;

	(void)state;
	begin(&w);
	s = &w.sources[0];
	s->waits = true;
	answer_stream_begin(&w.replica, &s->stream, bytes_text("head"));
	answer_streams_credit(&w.replica, 1, 1, 10 * PIECE);
	assert_int_equal(s->fed, 1);
	send_piece(&w.replica, s);
	assert_int_equal(s->fed, 2);
	answer_stream_break(&w.replica, &s->stream, ERR_BUSY, "no more");
	assert_int_equal(w.error, ERR_BUSY);
	assert_int_equal(w.ends[1], 1);
	end(&w);
}

static void who_goes_ends_what_it_asked_for(void **state)
{
	struct world w;

	(void)state;
	begin(&w);
	answer_streams_cancel(&w.replica, 2, 1);
	assert_int_equal(answer_streams_count(&w.replica), STREAMS);
	answer_streams_forget(&w.replica, 1);
	assert_int_equal(w.sources[0].cancelled, 1);
	assert_int_equal(w.sources[1].cancelled, 1);
	assert_int_equal(w.sources[2].cancelled, 0);
	answer_streams_cancel(&w.replica, 2, 3);
	assert_int_equal(w.sources[2].cancelled, 1);
	assert_int_equal(answer_streams_count(&w.replica), 0);
	assert_int_equal(w.answers[1] + w.answers[2] + w.answers[3], 0);
	end(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_goes_as_far_as_its_credit),
		cmocka_unit_test(no_second_piece_is_asked_for_while_one_is_made),
		cmocka_unit_test(who_goes_ends_what_it_asked_for),
	};

	return cmocka_run_group_tests_name("streams", tests, NULL, NULL);
}
