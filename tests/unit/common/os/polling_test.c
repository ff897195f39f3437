#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/os/polling.h"

#define LONGEST_US 200
#define SHORT_US 50
#define LONG_US 5000
#define SLICE_US 3000
#define WAITS 1000

struct poller {
	struct polling polling;
	struct instant now;
};

static void pass_us(struct poller *p, int64_t us)
{
	p->now = instant_add(p->now, span_us(us));
}

/* Returns whether the loop has begun this wait by polling. */
static bool wait_us(struct poller *p, int64_t us)
{
	bool polls = polling_goes_on(&p->polling, p->now, p->now);

	pass_us(p, us);
	polling_note_wait(&p->polling, span_us(us));
	return polls;
}

/* Every `period`th wait is long. Returns how many of all waits begin by polling. */
static int count_polls(struct poller *p, int period)
{
	int polls = 0;

	for (int i = 1; i <= WAITS; i++)
		polls += wait_us(p, i % period == 0 ? LONG_US : SHORT_US);
	return polls;
}

static struct poller busy_poller(void)
{
	struct poller p = { { .longest = span_us(LONGEST_US) }, { span_ms(60000).ns } };

	assert_in_range(count_polls(&p, WAITS + 1), WAITS - 10, WAITS - 1);
	return p;
}

static void yield_us(struct poller *p, int64_t us)
{
	struct instant from = p->now;

	pass_us(p, us);
	polling_note_yield(&p->polling, from, p->now);
}

static void turn_us(struct poller *p, int64_t us)
{
	struct instant from = p->now;

	pass_us(p, us);
	polling_note_turn(&p->polling, from, p->now);
}

static void without_a_time_it_never_polls(void **state)
{
	struct poller p = { 0 };

	(void)state;
	for (int i = 0; i < WAITS; i++)
		assert_false(wait_us(&p, 0));
}

static void polling_ends_after_the_longest_time(void **state)
{
	struct poller p = busy_poller();

	(void)state;
	assert_true(polling_goes_on(&p.polling, p.now, instant_add(p.now, span_us(LONGEST_US - 1))));
	assert_false(polling_goes_on(&p.polling, p.now, instant_add(p.now, span_us(LONGEST_US))));
}

static void it_polls_only_while_most_waits_are_short(void **state)
{
	struct poller p = busy_poller();

	(void)state;
	assert_int_equal(count_polls(&p, 4), WAITS);
	assert_in_range(count_polls(&p, 1), 1, 3);
	/* A request now and then, with one or two quick answers from other nodes. */
	assert_int_equal(count_polls(&p, 2), 0);
	assert_int_equal(count_polls(&p, 3), 0);
}

static void a_long_turn_or_one_slow_yield_is_soon_forgotten(void **state)
{
	void (*const causes[])(struct poller *, int64_t) = { turn_us, yield_us };

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		struct poller p = busy_poller();

		causes[i](&p, SHORT_US);
		assert_true(wait_us(&p, SHORT_US));
		causes[i](&p, SLICE_US);
		assert_false(wait_us(&p, SHORT_US));
		pass_us(&p, 5000);
		assert_true(wait_us(&p, SHORT_US));
	}
}

/* Each yield loses a time slice. Long turns in between must not shorten the pauses. */
static void a_busy_neighbour_costs_less_than_a_hundredth(void **state)
{
	struct poller p = busy_poller();
	struct instant end = instant_add(p.now, span_ms(10000));
	int64_t lost_us = 0;

	(void)state;
	for (int i = 1; !instant_passed(end, p.now); i++) {
		if (wait_us(&p, SHORT_US)) {
			yield_us(&p, SLICE_US);
			lost_us += SLICE_US;
		}
		turn_us(&p, i % 500 == 0 ? SLICE_US : SHORT_US);
	}
	assert_in_range(lost_us, SLICE_US, 100000);
	pass_us(&p, 1100000);
	assert_true(wait_us(&p, SHORT_US));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(without_a_time_it_never_polls),
		cmocka_unit_test(polling_ends_after_the_longest_time),
		cmocka_unit_test(it_polls_only_while_most_waits_are_short),
		cmocka_unit_test(a_long_turn_or_one_slow_yield_is_soon_forgotten),
		cmocka_unit_test(a_busy_neighbour_costs_less_than_a_hundredth),
	};

	return cmocka_run_group_tests_name("polling", tests, NULL, NULL);
}
