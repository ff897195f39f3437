#include <assert.h>
#include <string.h>

#include "tests/common/fake_disk.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/replica/datadir/alone_note.h"
#include "worker/replica/datadir/cluster_notes.h"
#include "worker/replica/datadir/new_cluster.h"
#include "worker/replica/datadir/repair_note.h"
#include "worker/standby/rivals.h"

/* DATA/unfinished, DATA/repair, the notes beside the identity and a standby's sightings: taken as they are, and with a checksum that fits.
 * What can be read is written and read again as the same; a node starts on no unfinished one. */

static void try_unfinished(struct disk *d)
{
	struct new_cluster first, second;

	assert(new_cluster_check(d) != ERR_OK);
	if (new_cluster_read(&first, d) != ERR_OK)
		return;
	assert(new_cluster_note(&first, d) == ERR_OK && new_cluster_read(&second, d) == ERR_OK);
	assert(first.work == second.work && raft_pos_equal(first.base, second.base));
	assert(
	    first.next.incarnation == second.next.incarnation && first.next.cluster == second.next.cluster);
	assert(bytes_equal(blob_bytes(first.next.founding), blob_bytes(second.next.founding)));
	assert(bytes_equal(blob_bytes(first.others), blob_bytes(second.others)));
	new_cluster_free(&first);
	new_cluster_free(&second);
}

static void try_repair(struct disk *d)
{
	struct repair_note first, second;

	if (repair_note_read(&first, d) != ERR_OK)
		return;
	assert(repair_note_write(&first, d) == ERR_OK && repair_note_read(&second, d) == ERR_OK);
	assert(first.stage == second.stage && first.part == second.part);
	assert(strcmp(first.why, second.why) == 0 && strcmp(first.aside, second.aside) == 0);
	assert(strcmp(first.others, second.others) == 0 && strcmp(first.peers, second.peers) == 0);
	repair_note_free(&first);
	repair_note_free(&second);
}

static void try_alone(struct disk *d)
{
	struct alone_note first, second;

	if (alone_note_read(&first, d) != ERR_OK)
		return;
	assert(alone_note_write(&first, d) == ERR_OK && alone_note_read(&second, d) == ERR_OK);
	assert(first.cluster == second.cluster && first.caller == second.caller);
}

static void try_sightings(struct bytes record)
{
	const struct backup_history own = { 0xc1, 1, "" };
	struct rivals first = { 0 }, second = { 0 };
	struct buf once = { 0 }, twice = { 0 };

	rivals_get(&first, own, record);
	rivals_put(&first, own, &once);
	rivals_get(&second, own, buf_bytes(&once));
	rivals_put(&second, own, &twice);
	assert(first.count == second.count && bytes_equal(buf_bytes(&once), buf_bytes(&twice)));
	rivals_free(&first);
	rivals_free(&second);
	buf_free(&once);
	buf_free(&twice);
}

static void try_file(struct bytes file)
{
	struct fake_disk *disk = fake_disk_new();

	fake_disk_put(disk, "unfinished", file);
	fake_disk_put(disk, "repair", file);
	fake_disk_put(disk, data_name(DATA_ALONE), file);
	fake_disk_put(disk, data_name(DATA_LOST_WRITES), file);
	assert(lost_writes_note_read(fake_disk_of(disk), 0) != ERR_NOT_FOUND);
	try_alone(fake_disk_of(disk));
	try_unfinished(fake_disk_of(disk));
	try_repair(fake_disk_of(disk));
	fake_disk_free(disk);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	fuzz_sealed(bytes_of(data, size), try_file);
	try_sightings(bytes_of(data, size));
	return 0;
}
