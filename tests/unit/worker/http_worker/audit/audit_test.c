#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#include "worker/http_worker/audit/audit_file.h"
#include "worker/http_worker/audit/audit_line.h"
#include "worker/kv/kv.h"

static void a_full_disk_leaves_no_part_of_a_line(void **state)
{
	static struct buf path, lines;
	struct audit_file f = { .fd = -1 };
	FILE *file = tmpfile();
	struct rlimit before;
	char text[32] = "";
	int error;

	(void)state;
	buf_printf(&path, "/proc/self/fd/%d", fileno(file));
	f.path = (char *)buf_text(&path);
	buf_append_text(&lines, "one\ntwo\n");
	signal(SIGXFSZ, SIG_IGN);
	getrlimit(RLIMIT_FSIZE, &before);
	setrlimit(RLIMIT_FSIZE, &(struct rlimit){ 6, before.rlim_max });
	error = audit_file_write(&f, &lines);
	setrlimit(RLIMIT_FSIZE, &before);
	assert_int_equal(error, ENOSPC);
	assert_int_equal(pread(fileno(file), text, sizeof(text), 0), 4);
	assert_int_equal(audit_file_write(&f, &lines), 0);
	assert_int_equal(pread(fileno(file), text, sizeof(text), 0), 8);
	assert_string_equal(text, "one\ntwo\n");
	close(f.fd);
	fclose(file);
}

static void nested_writes_are_listed_without_values(void **state)
{
	static struct buf inner, nested, outer, txn, line;

	(void)state;
	kv_step_put(
	    &inner, &(struct kv_step){ .kind = STEP_PUT, .key = bytes_text("\""), .value = bytes_text("v") });
	kv_step_put(&inner, &(struct kv_step){ .kind = STEP_GET, .key = bytes_text("read") });
	kv_txn_put(&nested, &(struct kv_txn){ .otherwise = buf_bytes(&inner) });
	kv_step_put(&outer, &(struct kv_step){ .kind = STEP_TXN, .value = buf_bytes(&nested) });
	kv_step_put(&outer, &(struct kv_step){ .kind = STEP_DELETE_RANGE, .key = bytes_text("\xff") });
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&outer) });
	audit_put_keys(&line, REQUEST_WRITE, buf_bytes(&txn));
	assert_string_equal(buf_text(&line),
	    ",\"keys\":[{\"do\":\"put\",\"key\":\"\\\"\"},{\"do\":\"delete\",\"prefix64\":\"/w==\"}]");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_full_disk_leaves_no_part_of_a_line),
		cmocka_unit_test(nested_writes_are_listed_without_values),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
