#include "worker/replica/members/login_file.h"

#include "worker/replica/datadir/checked_file.h"

#define LOGIN_FILE_BYTES_MAX 4096
#define RETRY_MS 10000

void login_file_read(struct replica *r, struct login_file *f)
{
	struct buf record = { 0 };
	const enum err e = checked_file_read(r->env.disk, LOGIN_FILE, LOGIN_FILE_BYTES_MAX, &record);
	struct reader reader = reader_of(e == ERR_OK ? buf_bytes(&record) : bytes_text(""));
	const uint64_t cluster = wire_get_u64(&reader), source = wire_get_u64(&reader);
	const struct bytes ring = wire_get_bytes(&reader); /* later versions may append fields */

	if (reader.bad || cluster != r->identity.cluster || source != r->o.login_source ||
	    !login_ring_get(ring, &f->saved)) {
		f->saved = (struct login_ring){ 0 };
		f->is_stale = e != ERR_NOT_FOUND;
	}
	buf_free(&record);
}

static enum err run_login_file(struct replica *r, struct work *work)
{
	struct login_file *f = (struct login_file *)work;
	struct buf record = { 0 }, ring = { 0 };

	if (f->next.count == 0) {
		f->error = disk_unlink(r->env.disk, LOGIN_FILE);
		f->error = f->error == ERR_OK || f->error == ERR_NOT_FOUND ? disk_sync_dir(r->env.disk, "")
									   : f->error;
		return ERR_OK;
	}
	login_ring_put(&ring, &f->next);
	wire_put_u64(&record, f->cluster);
	wire_put_u64(&record, r->o.login_source);
	wire_put_bytes(&record, buf_bytes(&ring));
	f->error = checked_file_save(r->env.disk, LOGIN_FILE, &record);
	buf_free(&ring);
	return ERR_OK;
}

static void finish_login_file(struct replica *r, struct work *work)
{
	struct login_file *f = (struct login_file *)work;

	f->is_busy = false;
	f->saved = f->next;
	if ((f->is_stale = f->error != ERR_OK))
		f->retry_at = instant_add(r->now, span_ms(RETRY_MS));
}

void login_file_turn(struct replica *r, struct login_file *f, const struct login_ring *ring)
{
	static const struct work_kind kind = { run_login_file, finish_login_file, NULL, PART_NONE,
		"the login keys" };
	static const struct login_ring none;
	const struct login_ring *wanted = r->o.login_source != 0 ? ring : &none;

	if (f->is_busy || !takes_part(r) || !instant_passed(f->retry_at, r->now) ||
	    (!f->is_stale && bytes_equal(login_ring_bytes(wanted), login_ring_bytes(&f->saved))))
		return;
	f->next = *wanted;
	f->cluster = r->identity.cluster;
	f->is_busy = true;
	work_submit(r->maintenance_lane, &kind, &f->work);
}

struct instant login_file_deadline(const struct replica *r, const struct login_file *f)
{
	return instant_passed(f->retry_at, r->now) ? INSTANT_NEVER : f->retry_at;
}
