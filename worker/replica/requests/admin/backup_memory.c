#include "worker/replica/requests/admin/backup_memory.h"

#include "worker/kv/access/principals.h"
#include "worker/replica/requests/writes/own_entry.h"

/* The least time between two proposals. */
#define PAUSE_MS 1000

struct backup_memory {
	struct raft_pos proposed;
	struct instant propose_at;
};

void backup_memory_init(struct replica *r)
{
	r->backup_memory = xcalloc(1, sizeof(*r->backup_memory));
}

/* A sighting is used once, because a backup that goes on is soon seen again. So an old one cannot undo a dismissal. */
void backup_memory_turn(struct replica *r)
{
	const struct kv_step step = {
		.kind = STEP_SET_BACKUP_RECORD, .flags = KV_EXTENDED, .number = r->seen_backup
	};
	struct backup_memory *m = r->backup_memory;
	const bool is_news = r->seen_backup > principals_backup_record(r->principals);

	r->seen_backup = BACKUP_NEVER;
	if (!is_news || !instant_passed(m->propose_at, r->now) ||
	    !own_entry_is_possible(r, m->proposed, FEATURE_LEVEL_BACKUP_RECORD))
		return;
	own_entry_propose(r, &step, 0, &m->proposed);
	m->propose_at = instant_add(r->now, span_ms(PAUSE_MS));
}
