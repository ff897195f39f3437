#include "tests/common/chain_case.h"

#include "tests/common/mem_table.h"
#include "worker/backup/chain/delta.h"
#include "worker/backup/chain/envelope.h"
#include "worker/kv/image/image.h"
#include "worker/raft/config.h"
#include "worker/replica/state/apply_entry.h"

/* A pair from age-keygen, for tests only. */
#define IDENTITY "AGE-SECRET-KEY-1E6X8QW6NZ530QCSNS3U3R4SP4TNHYS467RZ90PSWACR49EUU0FKSF6QRSM"
#define RECIPIENT "age1nzzfgpysa62w80sgusdw4f2t4ep0da0cddt9pezughrjmvhl2ecslrgnqx"
#define CLUSTER 0xc1

static struct entry make_entry(uint64_t index)
{
	struct buf steps = { 0 }, txn = { 0 }, data = { 0 };
	const struct bytes key = bytes_of(&"abc"[index % 3], 1);
	struct entry e = { { 2, index }, 10 * index, index == 1 ? ENTRY_CONFIG : ENTRY_WRITE, NULL };

	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_PUT, .key = key, .value = key });
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	if (index == 1)
		raft_config_begin(&data, FEATURE_LEVEL_ROLES);
	else
		kv_command_put(&data, &(struct kv_command){ .flags = KV_WALL_TIME,
					  .txn = buf_bytes(&txn),
					  .wall_ms = CHAIN_CASE_TIME_MS + 1000 * index });
	e.data = blob_new(buf_bytes(&data));
	buf_free(&steps);
	buf_free(&txn);
	buf_free(&data);
	return e;
}

static void put_image(struct kv *kv, struct buf *to)
{
	struct table *aside = mem_table_new();
	struct image_scan *scan;

	image_scan_begin(&scan, kv, aside, CLUSTER);
	for (bool more = true; more;)
		image_scan_read(scan, 4096, to, &more);
	image_scan_end(scan);
	mem_table_free(aside);
}

void chain_case_init(struct chain_case *c)
{
	struct kv_changes *changes = kv_changes_new();
	struct table *t = mem_table_new();
	struct buf scratch = { 0 };
	struct kv *kv;

	*c = (struct chain_case){ .playback.inventory = { .target = mem_target_new(&c->files, NULL, NULL),
				      .history = { CLUSTER, 1, "" } } };
	age_parse_identities(bytes_text(IDENTITY), &c->playback.identities, &scratch);
	age_parse_recipients(RECIPIENT, &c->recipient, &scratch);
	kv_open(&kv, t);
	for (uint64_t i = 1; i <= CHAIN_CASE_ENTRIES; i++) {
		c->entries[i] = make_entry(i);
		apply_entry(kv, &c->entries[i], changes, &scratch);
		assert(kv_meta(kv)->revision == i);
		c->points[i] =
		    (struct backup_point){ i, i, CHAIN_CASE_TIME_MS + 1000 * i, entry_tag(2, 10 * i) };
		c->hashes[i] = kv_state_hash(kv_meta(kv));
		put_image(kv, &c->images[i]);
	}
	kv_close(kv);
	kv_changes_free(changes);
	mem_table_free(t);
	buf_free(&scratch);
}

void chain_case_fini(struct chain_case *c)
{
	for (size_t i = 1; i <= CHAIN_CASE_ENTRIES; i++) {
		blob_unref(c->entries[i].data);
		buf_free(&c->images[i]);
	}
	target_close(c->playback.inventory.target);
	mem_files_free(&c->files);
}

void chain_case_write(struct chain_case *c, const struct chain_file *f, struct bytes content)
{
	static const struct age_keys nobody;
	struct envelope_writer w = { .target = c->playback.inventory.target,
		.recipients = f->is_encrypted ? &c->recipient : &nobody };

	envelope_begin(&w, chain_file_name(c->playback.inventory.history, f).text);
	envelope_write(&w, content, true);
	envelope_writer_fini(&w);
}

void chain_case_ship_base(struct chain_case *c, uint64_t index)
{
	chain_case_write(c, &(struct chain_file){ .end = c->points[index] }, buf_bytes(&c->images[index]));
}

void chain_case_put_delta(const struct chain_case *c, uint64_t after, uint64_t last, struct buf *to)
{
	const struct chain_file f = { .end = c->points[last], .entries = last - after };
	struct buf payload = { 0 };
	uint32_t crc = 0;

	delta_put_head(&payload, c->playback.inventory.history, &f, c->points[after].tag, c->hashes[last]);
	delta_put_frame(to, &crc, buf_bytes(&payload));
	for (uint64_t i = after + 1; i <= last; i++) {
		buf_clear(&payload);
		wire_put_entries(&payload, (struct entries){ (struct entry *)&c->entries[i], 1, 0 });
		delta_put_frame(to, &crc, buf_bytes(&payload));
	}
	buf_free(&payload);
}

void chain_case_ship_delta(struct chain_case *c, uint64_t after, uint64_t last)
{
	struct buf content = { 0 };

	chain_case_put_delta(c, after, last, &content);
	chain_case_write(
	    c, &(struct chain_file){ .end = c->points[last], .entries = last - after }, buf_bytes(&content));
	buf_free(&content);
}

enum err chain_case_restore(struct chain_case *c, struct backup_goal goal, struct kv_meta *out)
{
	struct table *t = mem_table_new();
	struct restore_plan plan = { 0 };
	enum err e;

	*out = (struct kv_meta){ 0 };
	c->playback.goal = goal;
	if ((e = restore_plan_make(&plan, &c->playback)) == ERR_OK)
		e = restore_plan_run(&plan, &c->playback, t, out);
	restore_plan_free(&plan);
	mem_table_free(t);
	return e;
}
