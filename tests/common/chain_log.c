#include "tests/common/chain_log.h"

#include <stdlib.h>
#include <sys/param.h>

#include "tests/common/mem_table.h"
#include "worker/backup/chain/delta.h"
#include "worker/backup/chain/envelope.h"
#include "worker/kv/hash.h"
#include "worker/kv/history/window.h"
#include "worker/kv/image/image.h"
#include "worker/raft/config.h"
#include "worker/replica/state/apply_entry.h"

#define CLUSTER 0xc1
#define KEYS 100
#define PERIOD_MS 10000

static void add_log_entry(struct chain_log *l, enum entry_type type, struct buf *data)
{
	const uint64_t index = kv_meta(l->kv)->applied_index + 1;

	if ((index & (index - 1)) == 0)
		l->entries = xreallocarray(l->entries, 2 * index, sizeof(*l->entries));
	l->entries[index] =
	    (struct entry){ { l->term, index }, l->now_ms - l->began_ms, type, blob_new(buf_bytes(data)) };
	buf_clear(data);
	apply_entry(l->kv, &l->entries[index], l->changes, data);
	buf_free(data);
}

void chain_log_init(struct chain_log *l, struct target *t, uint64_t now_ms)
{
	struct buf config = { 0 };

	*l = (struct chain_log){ .inventory = { .target = t, .history = { CLUSTER, 1, "" } },
		.now_ms = now_ms,
		.table = mem_table_new(),
		.changes = kv_changes_new(),
		.began_ms = now_ms,
		.term = 1,
		.shipped = 1 };
	kv_open(&l->kv, l->table);
	window_set_limit(kv_window(l->kv), (uint64_t)64 << 20);
	raft_config_begin(&config, FEATURE_LEVEL_ROLES);
	add_log_entry(l, ENTRY_CONFIG, &config);
}

void chain_log_fini(struct chain_log *l)
{
	for (uint64_t i = 1; i <= kv_meta(l->kv)->applied_index; i++)
		blob_unref(l->entries[i].data);
	free(l->entries);
	kv_close(l->kv);
	kv_changes_free(l->changes);
	mem_table_free(l->table);
}

static void add_log_command(struct chain_log *l, uint64_t after_ms, struct kv_step step)
{
	struct buf steps = { 0 }, txn = { 0 }, data = { 0 };

	l->now_ms += after_ms;
	kv_step_put(&steps, &step);
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	kv_command_put(&data, &(struct kv_command){ .flags = KV_WALL_TIME,
				  .txn = buf_bytes(&txn),
				  .wall_ms = l->now_ms + (uint64_t)l->leader_lead_ms });
	add_log_entry(l, ENTRY_WRITE, &data);
	buf_free(&steps);
	buf_free(&txn);
}

void chain_log_write(struct chain_log *l, uint64_t after_ms)
{
	struct buf key = { 0 };

	buf_printf(&key, "k%u", (unsigned)(kv_meta(l->kv)->revision % KEYS));
	add_log_command(l, after_ms,
	    (struct kv_step){ .kind = STEP_PUT, .key = buf_bytes(&key), .value = buf_bytes(&key) });
	buf_free(&key);
}

void chain_log_write_nothing(struct chain_log *l, uint64_t after_ms)
{
	add_log_command(l, after_ms, (struct kv_step){ .kind = STEP_DELETE, .key = bytes_text("absent") });
}

void chain_log_elect(struct chain_log *l, uint64_t after_ms)
{
	/* Log time stands still without a leader. */
	l->now_ms += after_ms;
	l->began_ms += after_ms;
	l->term++;
	add_log_entry(l, ENTRY_NOOP, &(struct buf){ 0 });
}

struct backup_point chain_log_point(const struct chain_log *l)
{
	const struct kv_meta *m = kv_meta(l->kv);

	return (struct backup_point){ m->applied_index, m->revision,
		MAX(l->now_ms + (uint64_t)l->shipper_lead_ms, m->wall_ms),
		entry_tag(m->applied_term, m->time_ms) };
}

static struct chain_file ship_log_file(struct chain_log *l, struct chain_file f, struct buf *content)
{
	struct envelope_writer w = { .target = l->inventory.target, .recipients = &l->recipients };

	f.is_encrypted = l->recipients.count > 0;
	envelope_begin(&w, chain_file_name(l->inventory.history, &f).text);
	envelope_write(&w, buf_bytes(content), true);
	f.size = w.size;
	envelope_writer_fini(&w);
	buf_free(content);
	return f;
}

struct chain_file chain_log_ship_base(struct chain_log *l)
{
	struct table *aside = mem_table_new();
	struct buf content = { 0 };
	struct image_scan *scan;

	image_scan_begin(&scan, l->kv, aside, CLUSTER);
	for (bool more = true; more;)
		image_scan_read(scan, 4096, &content, &more);
	image_scan_end(scan);
	mem_table_free(aside);
	return ship_log_file(l, (struct chain_file){ .end = chain_log_point(l) }, &content);
}

struct chain_file chain_log_ship_delta(struct chain_log *l)
{
	const struct backup_point end = chain_log_point(l);
	const struct chain_file f = { .end = end, .entries = end.index - l->shipped };
	struct entry *before = &l->entries[l->shipped];
	struct buf payload = { 0 }, content = { 0 };
	uint32_t crc = 0;

	delta_put_head(&payload, l->inventory.history, &f, entry_tag(before->pos.term, before->time_ms),
	    kv_state_hash(kv_meta(l->kv)));
	delta_put_frame(&content, &crc, buf_bytes(&payload));
	for (uint64_t i = 1; i <= f.entries; i++) {
		buf_clear(&payload);
		wire_put_entries(&payload, (struct entries){ before + i, 1, 0 });
		delta_put_frame(&content, &crc, buf_bytes(&payload));
	}
	buf_free(&payload);
	l->shipped = end.index;
	return ship_log_file(l, f, &content);
}

void chain_log_beat(struct chain_log *l)
{
	struct heartbeat h = { chain_log_point(l), .sequence = l->now_ms, .period_ms = PERIOD_MS };

	h.written_ms = h.complete.time_ms;
	h.complete.time_ms = l->now_ms + (uint64_t)MIN(l->leader_lead_ms, l->shipper_lead_ms);
	heartbeat_write(&l->inventory, &h);
}
