/*
 * Fetching ahead. This file stands in for the client and its server, where each request takes one round. A file's key is its number.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/param.h>

#include <cmocka.h>

#include "worker/backup/target/s3_ahead.h"

#define MIB ((size_t)1 << 20)
#define FILES 2000

struct s3_transfer {
	bool is_beyond_limit;
};

static struct {
	struct s3_ahead ahead;
	size_t file_bytes;
	/* Requests beyond this many at once fail, perhaps by silence. So does each one of a multiple of `fails_every`. */
	size_t limit, fails_every;
	bool is_silent, lacks_keys;
	struct s3_exchange *running[TARGET_AHEAD];
	size_t running_count, most_running, rounds, fetches, failures, streams;
	uint8_t content[5 * MIB];
} s3;

static struct bytes content_of(const char *key)
{
	memcpy(s3.content, key, strlen(key) + 1);
	return bytes_of(s3.content, s3.file_bytes);
}

void s3_exchange_begin(struct s3_exchange *x)
{
	s3.fetches++;
	if (s3.lacks_keys) {
		x->e = ERR_IO;
		return;
	}
	assert_in_range(s3.running_count, 0, TARGET_AHEAD - 1);
	x->transfer = xmalloc(sizeof(*x->transfer));
	x->transfer->is_beyond_limit = s3.running_count >= s3.limit;
	s3.running[s3.running_count++] = x;
	s3.most_running = MAX(s3.most_running, s3.running_count);
}

void s3_exchange_fini(struct s3_exchange *x)
{
	for (size_t i = 0; i < s3.running_count; i++)
		if (s3.running[i] == x)
			s3.running[i] = s3.running[--s3.running_count];
	free(x->transfer);
	x->transfer = NULL;
}

void s3_client_turn(struct s3_client *c, bool waits)
{
	(void)c;
	s3.rounds += waits;
	while (waits && s3.running_count > 0) {
		struct s3_exchange *x = s3.running[0];
		const struct s3_request *q = x->request;
		const bool fails = x->transfer->is_beyond_limit ||
				   (s3.fails_every > 0 && strtoul(q->key, NULL, 10) % s3.fails_every == 0);

		/* Even a failed fetch has brought bytes, and they are wrong. */
		x->e = q->sink.put(q->sink.arg, content_of(fails ? "wrong" : q->key));
		if (fails)
			x->e = ERR_IO;
		x->answer.may_pass = fails;
		x->was_silent = fails && s3.is_silent;
		s3.failures += fails;
		s3_exchange_fini(x);
	}
}

enum err s3_send(struct s3_client *c, const struct s3_request *q)
{
	s3.most_running = MAX(s3.most_running, s3.running_count + 1);
	s3.streams++;
	s3_client_turn(c, true);
	return q->sink.put(q->sink.arg, content_of(q->key));
}

static int setup(void **state)
{
	(void)state;
	memset(&s3, 0, sizeof(s3));
	s3_ahead_init(&s3.ahead, NULL);
	s3.file_bytes = 100;
	s3.limit = SIZE_MAX;
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	s3_ahead_fini(&s3.ahead);
	assert_int_equal(s3.running_count, 0);
	return 0;
}

static void announce_file(size_t number, size_t size)
{
	char *key = xasprintf("%zu", number);

	s3_ahead_announce(&s3.ahead, key, size);
	free(key);
}

static enum err keep_piece(void *arg, struct bytes piece)
{
	buf_append(arg, piece);
	return ERR_OK;
}

static void read_file(size_t number)
{
	char *key = xasprintf("%zu", number);
	struct buf content = { 0 };

	assert_int_equal(s3_ahead_read(&s3.ahead, key, (struct sink){ keep_piece, &content }), ERR_OK);
	assert_int_equal(content.size, s3.file_bytes);
	assert_string_equal((char *)content.data, key);
	buf_free(&content);
	free(key);
}

static void read_in_order(size_t count)
{
	for (size_t i = 0, next = 0; i < count; i++) {
		for (; next < count && next < i + TARGET_AHEAD; next++)
			announce_file(next, s3.file_bytes);
		read_file(i);
		assert_true((s3.fetches - MIN(s3.fetches, i)) * s3.file_bytes <= 16 * MIB);
	}
}

static void each_file_is_fetched_once_and_many_at_a_time(void **state)
{
	(void)state;
	read_in_order(FILES);
	assert_int_equal(s3.fetches, FILES);
	assert_int_equal(s3.streams, 0);
	assert_int_equal(s3.most_running, TARGET_AHEAD);
	assert_in_range(s3.rounds, 1, FILES / 25);
}

static void memory_is_bounded_and_large_files_are_streamed(void **state)
{
	(void)state;
	read_in_order(FILES);
	s3.fetches = 0;
	s3.file_bytes = 4 * MIB;
	read_in_order(12);
	assert_int_equal(s3.streams, 0);
	s3.file_bytes++;
	s3.fetches = 0;
	read_in_order(2);
	assert_int_equal(s3.fetches, 0);
}

static void a_failed_fetch_gives_way_to_the_ordinary_read(void **state)
{
	(void)state;
	s3.fails_every = 20;
	read_in_order(FILES);
	assert_int_equal(s3.streams, FILES / 20);
	assert_in_range(s3.rounds, 1, FILES / 8);
}

static void a_server_that_refuses_connections_is_asked_for_few(void **state)
{
	(void)state;
	s3.limit = 4;
	read_in_order(FILES);
	assert_in_range(s3.most_running, 4, 6);
	assert_in_range(s3.rounds, 1, FILES / 2);
}

static void a_server_that_leaves_connections_waiting_is_soon_asked_for_one(void **state)
{
	(void)state;
	s3.limit = 1;
	s3.is_silent = true;
	read_in_order(FILES);
	assert_int_equal(s3.failures, 3);
}

static void an_ordinary_read_keeps_to_the_allowance(void **state)
{
	(void)state;
	for (size_t i = 0; i < TARGET_AHEAD; i++)
		announce_file(i, s3.file_bytes);
	read_file(0);
	read_file(FILES);
	assert_int_equal(s3.most_running, 4);
}

static void a_read_waits_for_missing_keys_in_one_fetch_only(void **state)
{
	(void)state;
	s3.lacks_keys = true;
	for (size_t i = 0; i < TARGET_AHEAD; i++)
		announce_file(i, s3.file_bytes);
	read_file(0);
	assert_int_equal(s3.fetches, 1);
}

static void wrong_announcements_do_no_harm(void **state)
{
	(void)state;
	s3.fails_every = 11;
	for (size_t i = 0; i < FILES; i++) {
		for (size_t n = 0; n < i % 7; n++)
			announce_file((i * 13 + n * 5) % 67, s3.file_bytes - 1 + (i + n) % 5 % 3);
		if (i % 50 < 30)
			read_file(i * 29 % 67);
	}
	assert_in_range(s3.streams, 1, FILES * 3 / 5 - 20);
}

static void the_files_that_a_reader_has_skipped_are_not_fetched(void **state)
{
	(void)state;
	for (size_t i = 0; i < 2 * (size_t)TARGET_AHEAD; i++)
		announce_file(i / 2, s3.file_bytes);
	read_file(TARGET_AHEAD - 1);
	assert_int_equal(s3.fetches, 1);
	assert_int_equal(s3.streams, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
		    each_file_is_fetched_once_and_many_at_a_time, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    memory_is_bounded_and_large_files_are_streamed, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_failed_fetch_gives_way_to_the_ordinary_read, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_server_that_refuses_connections_is_asked_for_few, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_server_that_leaves_connections_waiting_is_soon_asked_for_one, setup, teardown),
		cmocka_unit_test_setup_teardown(an_ordinary_read_keeps_to_the_allowance, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_read_waits_for_missing_keys_in_one_fetch_only, setup, teardown),
		cmocka_unit_test_setup_teardown(wrong_announcements_do_no_harm, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    the_files_that_a_reader_has_skipped_are_not_fetched, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
