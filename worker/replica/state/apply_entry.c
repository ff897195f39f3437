#include <inttypes.h>

#include "common/report/log.h"
#include "worker/raft/config.h"
#include "worker/replica/base/founding.h"
#include "worker/replica/state/apply_entry.h"

static bool lists_member(struct bytes members, uint64_t incarnation)
{
	struct raft_members all = raft_members_of(members);
	struct raft_member m;

	while (raft_members_next(&all, &m))
		if (m.incarnation == incarnation)
			return m.roles != RAFT_GONE;
	return false;
}

/* A member that never started has had no key. */
static bool removes_started_member(struct bytes before, struct bytes after)
{
	struct raft_members all = raft_members_of(before);
	struct raft_member m;

	while (raft_members_next(&all, &m))
		if (m.roles != RAFT_GONE && !m.listing.unstarted && !lists_member(after, m.incarnation))
			return true;
	return false;
}

/* The entry itself must tell, because no option of a node may change what it does. */
static bool is_founded_like_etcd(struct bytes members)
{
	struct raft_members all = raft_members_of(members);
	struct raft_member m;

	return raft_members_next(&all, &m) && raft_member_has_urls(&m);
}

static enum err apply_config(struct kv *kv, const struct entry *e, struct kv_changes *changes)
{
	const struct bytes members = blob_bytes(e->data);
	const struct kv_first_admins first = founding_first_admins(members);
	struct buf before = { 0 };
	uint64_t index;
	enum err error = kv_members(kv, &index, &before);

	if (error == ERR_OK || error == ERR_NOT_FOUND)
		error = kv_apply_members(kv, e->pos.index, members, raft_members_of(members).level, changes);
	if (error == ERR_OK && e->pos.index == 1 && is_founded_like_etcd(members))
		error = kv_found_strict(
		    kv, first.level, first.level >= FEATURE_LEVEL_ISSUERS ? first.settings : 0, changes);
	else if (error == ERR_OK && e->pos.index == 1)
		error = kv_add_first_admins(kv, &first, 1, changes);
	if (error == ERR_OK && removes_started_member(buf_bytes(&before), members))
		error = kv_retire_logins(kv, changes);
	buf_free(&before);
	return error;
}

enum err apply_entry(struct kv *kv, const struct entry *e, struct kv_changes *changes, struct buf *result)
{
	enum err error = ERR_VERSION;

	kv_changes_clear(changes);
	switch (e->type) {
	case ENTRY_NOOP:
		error = ERR_OK;
		break;
	case ENTRY_CONFIG:
		error = apply_config(kv, e, changes);
		break;
	case ENTRY_WRITE:
		error = kv_apply_command(kv, e->pos.index, e->time_ms, blob_bytes(e->data), changes, result);
		break;
	}
	if (error == ERR_VERSION)
		log_errorx("an entry of the unknown type %d was committed index=%" PRIu64
			   ", which this version does not know; it must not be skipped: upgrade this node",
		    e->type, e->pos.index);
	if (error != ERR_OK)
		return error;
	return kv_write_changes(kv, e->pos.term, e->pos.index, e->time_ms, changes);
}
