#include <netdb.h>
#include <netinet/in.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/net/addr.h"
#include "common/net/names.h"

#define HANGING 3

static sem_t released, returned;
static struct loop *loop;

/* In place of the resolver. */
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): those of the C library are reserved
int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **out)
{
	static struct sockaddr_in to = { .sin_family = AF_INET };
	static struct addrinfo one = { .ai_addr = (struct sockaddr *)&to, .ai_addrlen = sizeof(to) };

	(void)port;
	(void)hints;
	if (strcmp(host, "hangs") == 0) {
		sem_wait(&released);
		sem_post(&returned);
	}
	*out = &one;
	return 0;
}

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): likewise
void freeaddrinfo(struct addrinfo *list)
{
	(void)list;
}

static void count_addresses(void *arg, const struct addresses *found, const char *problem)
{
	assert_null(problem);
	*(size_t *)arg += found->count;
	loop_stop(loop);
}

static void neither_another_lookup_nor_the_end_waits_for_one_that_hangs(void **state)
{
	size_t hanging = 0, quick = 0;
	struct names *n;

	(void)state;
	sem_init(&released, 0, 0);
	sem_init(&returned, 0, 0);
	loop = loop_new();
	n = names_new(loop);
	for (int i = 0; i < HANGING; i++)
		names_ask(n, "hangs:1", count_addresses, &hanging);
	names_ask(n, "quick:1", count_addresses, &quick);
	loop_run(loop);
	names_free(n);
	loop_free(loop);
	for (int i = 0; i < HANGING; i++) {
		sem_post(&released);
		sem_wait(&returned);
	}
	assert_int_equal(quick, 1);
	assert_int_equal(hanging, 0);
}

static void assert_host(const char *text, const char *host)
{
	struct addr a;

	assert_true(addr_parse(bytes_text(text), &a));
	assert_string_equal(a.host, host);
}

static void a_zone_may_be_written_as_in_a_url(void **state)
{
	(void)state;
	assert_host("[fe80::1%25eth0]:1", "fe80::1%eth0");
	assert_host("[fe80::1%eth0]:1", "fe80::1%eth0");
	assert_host("[fe80::1%25]:1", "fe80::1%25");
	assert_host("[fe80::1%259999999]:1", "fe80::1%9999999");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(neither_another_lookup_nor_the_end_waits_for_one_that_hangs),
		cmocka_unit_test(a_zone_may_be_written_as_in_a_url),
	};

	return cmocka_run_group_tests_name("names", tests, NULL, NULL);
}
