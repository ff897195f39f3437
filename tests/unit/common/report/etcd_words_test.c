#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "common/report/etcd_words.h"

static void messages_name_the_flags_of_etcd(void **state)
{
	static const char *const rows[][2] = {
		{ "--http-tls-key: [http] tls_key: cannot read k", "--key-file: cannot read k" },
		{ "--holdfast-http-workers: [http] workers: no", "--holdfast-http-workers: no" },
		{ "--holdfast-raft-election: [raft] election: no", "--holdfast-raft-election: no" },
		{ "([limits] memory, request_bytes and sort_memory)",
		    "(--holdfast-limits-memory, --holdfast-limits-request-bytes and "
		    "--holdfast-limits-sort-memory)" },
		{ "needs [peer] tls_key and tls_ca, or listen",
		    "needs --peer-key-file and --peer-trusted-ca-file, or listen" },
		{ "[etcd] initial_cluster_token [etcd] initial_cluster.",
		    "--initial-cluster-token --initial-cluster." },
		{ "on a: journalctl -u holdfast -n 20; systemctl reload holdfast",
		    "on a: journalctl -u etcd -n 20; systemctl restart etcd" },
		{ "/data/[node] id --joined [node] idle [::1]:80 --log-level [", NULL },
		{ "remove --auto-tls or [http] tls_self_signed, and", "remove --auto-tls, and" },
		{ "compare the [peer] secret or certificates with",
		    "compare --peer-cert-file, --peer-trusted-ca-file and the allowed names with" },
		{ "", NULL },
	};

	(void)state;
	for (size_t i = 0; i < countof(rows); i++)
		assert_string_equal(etcd_words_translate(rows[i][0]).text, rows[i][rows[i][1] != NULL]);
}

__attribute__((format(printf, 3, 4))) static const char *formatted(
    char *text, size_t room, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	etcd_words_vformat(text, room, format, args);
	va_end(args);
	return text;
}

static void arguments_stay_as_they_are(void **state)
{
	char text[200];

	(void)state;
	assert_string_equal(formatted(text, sizeof(text), "%s: use --join", "/a --join b"),
	    "/a --join b: use --initial-cluster-state=existing");
	assert_string_equal(formatted(text, sizeof(text), "%3zu%% of %.*s ([%s] %s)", (size_t)7, 9,
				"[node] id, cut", "log", "slow"),
	    "  7% of [node] id (--warning-unary-request-duration)");
	assert_string_equal(formatted(text, sizeof(text), "[peer] tls_key or %s, %s--join", "tls_ca", ""),
	    "--peer-key-file or tls_ca, --initial-cluster-state=existing");
}

static void a_message_that_grows_is_cut(void **state)
{
	char small[12], large[9000] = "";

	(void)state;
	assert_string_equal(formatted(small, sizeof(small), "[log] slow"), "--warning-u");
	for (size_t at = 0; at < 8000;)
		at += (size_t)snprintf(large + at, sizeof(large) - at, "[log] slow ");
	assert_in_range(strlen(etcd_words_translate(large).text), 4000, 4300);
	assert_memory_equal(
	    formatted(small, sizeof(small), "%s %s --join", large, large), large, sizeof(small) - 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(messages_name_the_flags_of_etcd),
		cmocka_unit_test(arguments_stay_as_they_are),
		cmocka_unit_test(a_message_that_grows_is_cut),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
