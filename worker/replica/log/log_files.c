#include "worker/replica/log/log_files.h"

struct wal_options log_options(const struct replica *r, const struct identity *identity)
{
	return (struct wal_options){
		.disk = r->env.disk,
		.cluster = identity->cluster,
		.incarnation = identity->incarnation,
		.segment_bytes = r->o.segment_bytes,
	};
}

enum err log_make(const struct replica *r, struct identity *identity)
{
	struct wal_options o = log_options(r, identity);
	struct entry first = { { 1, 1 }, 0, ENTRY_CONFIG, identity->founding };
	enum err e = wal_create(&o, &first);

	/* The log before the phase: if a crash comes between them, the next start creates the log again. */
	if (e != ERR_OK)
		return e;
	identity->phase = IDENTITY_FORMED;
	return identity_save(identity, r->env.disk);
}

void log_adopt(struct replica *r, struct wal *wal)
{
	r->wal = wal;
}

void log_close(struct replica *r)
{
	wal_close(r->wal);
}

uint64_t log_disk_bytes(const struct replica *r)
{
	return r->wal == NULL ? 0 : wal_disk_bytes(r->wal);
}
