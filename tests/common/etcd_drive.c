#include "tests/common/etcd_drive.h"

#include <assert.h>
#include <sys/param.h>

#include "tests/common/mem_table.h"
#include "worker/kv/history/window.h"
#include "worker/kv/lease/timers.h"

static const struct limits etcd_limits = { KV_KEY_BYTES_MAX, (size_t)KV_VALUE_BYTES_MAX, 0, 1536 << 10, 128 };

static void require_ok(enum err e)
{
	assert(e == ERR_OK);
}

void etcd_drive_start(struct etcd_drive *d)
{
	*d = (struct etcd_drive){ .table = mem_table_new(),
		.changes = kv_changes_new(),
		.op.limits = &etcd_limits,
		.room = SIZE_MAX };
	require_ok(kv_open(&d->kv, d->table));
	require_ok(kv_apply_members(d->kv, 1, bytes_text("members"), FEATURE_LEVEL_MOST, d->changes));
	require_ok(kv_write_changes(d->kv, 1, 1, 0, d->changes));
	window_set_limit(kv_window(d->kv), UINT64_MAX);
	kv_set_clock(d->kv, 1, 0);
}

void etcd_drive_stop(struct etcd_drive *d)
{
	kv_close(d->kv);
	kv_changes_free(d->changes);
	mem_table_free(d->table);
	operation_free(&d->op);
	buf_free(&d->out);
}

void etcd_drive_write(struct etcd_drive *d, struct bytes txn, struct buf *result)
{
	uint64_t index = kv_meta(d->kv)->applied_index + 1;
	struct buf command = { 0 };

	kv_command_put(&command, &(struct kv_command){ .txn = txn });
	require_ok(kv_apply_command(d->kv, index, 0, buf_bytes(&command), d->changes, result));
	require_ok(kv_write_changes(d->kv, 1, index, 0, d->changes));
	buf_free(&command);
}

static struct answer answer_operation(struct etcd_drive *d, struct buf *result)
{
	struct answer a = { .revision = kv_meta(d->kv)->revision, .status = d->status };
	struct bytes txn = buf_bytes(&d->op.txn);
	struct reader r;

	if (d->op.kind != REQUEST_READ && d->op.kind != REQUEST_WRITE)
		return a;
	require_ok(kv_txn_check(txn, d->op.kind == REQUEST_WRITE, FEATURE_LEVEL_MOST));
	buf_clear(result);
	if (d->op.kind == REQUEST_WRITE)
		etcd_drive_write(d, txn, result);
	else
		require_ok(kv_read(d->kv, CALLER_NODE, txn, result));
	r = reader_of(buf_bytes(result));
	kv_result_get(&r, &a.result);
	a.error = (enum err)a.result.error;
	return a;
}

enum grpc_code etcd_drive_call(struct etcd_drive *d, const struct unary *method, struct bytes request)
{
	struct unary_call c = { .op = &d->op,
		.out = &d->out,
		.room = d->room,
		.node = &(struct call_node){ .cluster = 1, .member = 2, .term = 3 },
		.authority = d->authority };
	struct buf result = { 0 };
	enum grpc_code code;

	buf_clear(&d->out);
	d->parts = 0;
	d->most_appended = d->most_bytes = 0;
	operation_clear(&d->op);
	code = unary_parse(method, &c, request);
	for (d->operations = 0; c.asks; d->operations++) {
		size_t before = d->out.size, left = c.announced > 0 ? before : 0;
		struct answer a;

		d->parts += c.announced > 0;
		if (d->operations > 0 && d->between != NULL)
			d->between();
		a = answer_operation(d, &result);
		operation_clear(&d->op);
		code = unary_render(method, &c, &a);
		d->most_appended = MAX(d->most_appended, d->out.size - before);
		d->most_bytes = MAX(d->most_bytes, d->out.size - left + c.held);
		/* After a failure the message must be incomplete. */
		assert(c.announced == 0 ||
		       (code == GRPC_OK && !c.asks ? d->out.size == c.announced : d->out.size < c.announced));
	}
	unary_fini(&c);
	buf_free(&result);
	return code;
}
