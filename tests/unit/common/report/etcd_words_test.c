/* links: common/report/etcd_words.c */
#include <setjmp.h>
#include <stdarg.h>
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
	char text[200];

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		snprintf(text, sizeof(text), "%s", rows[i][0]);
		etcd_words_rewrite(text, sizeof(text));
		assert_string_equal(text, rows[i][rows[i][1] != NULL]);
	}
}

static void a_message_that_grows_is_cut(void **state)
{
	char small[12] = "[log] slow", large[9000] = "";

	(void)state;
	etcd_words_rewrite(small, sizeof(small));
	assert_string_equal(small, "--warning-u");
	for (size_t at = 0; at < 8000;)
		at += (size_t)snprintf(large + at, sizeof(large) - at, "[log] slow ");
	etcd_words_rewrite(large, sizeof(large));
	assert_in_range(strlen(large), 4000, 4300);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(messages_name_the_flags_of_etcd),
		cmocka_unit_test(a_message_that_grows_is_cut),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
