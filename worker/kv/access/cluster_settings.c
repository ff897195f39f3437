#include "worker/kv/access/cluster_settings.h"

#include "worker/kv/access/users.h"

enum err access_put_number(struct kv *kv, const char *key, uint64_t number, struct kv_changes *changes)
{
	struct bytes old;
	const enum err e = changes_begin(changes, kv->table, TABLE_ACCESS, bytes_text(key), &old);

	if (e != ERR_OK)
		return e;
	number_record_put(&changes->bytes, &(struct number_record){ number });
	changes_end(changes);
	return ERR_OK;
}

enum err kv_found_strict(struct kv *kv, unsigned level, uint64_t settings, struct kv_changes *changes)
{
	settings = (settings | CLUSTER_STRICT_RIGHTS) & cluster_settings_known(level);
	return settings == 0 ? ERR_OK : access_put_number(kv, ACCESS_SETTINGS_KEY, settings, changes);
}

enum err step_put_settings(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	const uint64_t named = s->limit, before = principals_settings(r->kv->principals);

	said->count = (before & ~named) | s->number;
	if (said->count != before && (said->count & CLUSTER_REFUSE_PASSWORDS) != 0 &&
	    principals_enforced(r->kv->principals) != 0 &&
	    !users_keep_admin_under(r->kv->principals, said->count))
		return ERR_NO_ADMIN;
	if (said->count != before)
		run_ok(r, access_put_number(r->kv, ACCESS_SETTINGS_KEY, said->count, r->changes));
	return r->error;
}

enum err step_get_settings(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	(void)s;
	said->count = principals_settings(r->kv->principals);
	wire_put_u64(r->out, cluster_settings_known(r->kv->meta.level));
	return ERR_OK;
}

enum err step_set_backup_record(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	(void)said;
	if (s->number != principals_backup_record(r->kv->principals))
		run_ok(r, access_put_number(r->kv, ACCESS_BACKUP_KEY, s->number, r->changes));
	return r->error;
}
