/* links: worker/kv/format/principal.c tests/common/http_role.c worker/http_worker/ worker/kv/txn/txn_walk.c worker/http/ common/fair_queue.c common/recent.c common/net/flow.c common/os/scheduling.c common/text/json_scan.c common/text/text.c common/text/base64.c common/text/json_string.c common/text/url.c worker/api/ common/text/timestamp.c common/format/snapshot_file.c worker/kv/txn/op.c common/conf/conf.c common/text/ini_file.c common/conf/conf_input.c common/os/home.c common/conf/conf_type.c common/conf/conf_type_word.c common/conf/conf_file.c common/conf/conf_complete.c common/os/memory.c common/os/cgroup.c common/os/processors.c common/net/addr.c common/ipc/ipc.c common/ipc/ipc_stream.c common/ipc/ipc_link.c common/ipc/ipc_shortcut.c common/report/metric.c common/report/metric_text.c common/report/status.c common/ipc/hot.c common/ipc/member.c common/net/byte_stream.c common/os/loop.c common/os/polling.c common/os/lane.c common/os/lane_thread.c common/os/deputy.c common/os/thread.c common/clock.c common/wire.c common/crc.c common/text/quantity.c common/text/unicode.c common/text/encoding.c common/text/escape.c common/net/addr_input.c common/buf.c common/mem.c common/err.c common/report/log.c common/random.c common/os/random_secret.c worker/tls/ common/tls/ common/net/pem.c common/net/names.c common/report/log_limit.c -levent_core -lhttp_parser -ljansson -lnng -lssl -lcrypto */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/http_role.h"
#include "worker/http_worker/sharing/pacing.h"

#define MIB ((size_t)1 << 20)

static void a_call_that_must_wait_gives_its_reservation_up(void **state)
{
	struct http *h = ((struct fixture *)*state)->worker.role_state;
	struct served_call a = { .http = h, .call.reserved = 20 * MIB, .pacing.flow = 1 };
	struct served_call b = { .http = h, .call.reserved = 20 * MIB, .pacing.flow = 2 };

	pacing_set_limits(h, 100 * MIB, 0);
	assert_true(pacing_reserve(&a.call) && pacing_reserve(&b.call));
	a.call.reserved = 70 * MIB;
	assert_false(pacing_reserve(&a.call));
	assert_int_equal(a.pacing.reserved, 0);
	assert_int_equal(b.pacing.reserved, 20 * MIB);
	memory_claim_release(&a.pacing.claim);
	memory_claim_release(&b.pacing.claim);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
		    a_call_that_must_wait_gives_its_reservation_up, open_fixture, close_fixture),
	};

	return cmocka_run_group_tests_name("pacing", tests, NULL, NULL);
}
