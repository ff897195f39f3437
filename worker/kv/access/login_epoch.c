#include "worker/kv/access/login_epoch.h"

#include "worker/kv/access/cluster_settings.h"

static enum err put_next_epoch(struct kv *kv, const char *key, struct kv_changes *changes)
{
	return access_put_number(kv, key, principals_login_epoch(kv->principals) + 1, changes);
}

enum err kv_retire_logins(struct kv *kv, struct kv_changes *changes)
{
	const bool ends_logins =
	    kv->meta.level < FEATURE_LEVEL_SETTINGS
		? kv->meta.level >= FEATURE_LEVEL_LOGIN_EPOCHS
		: (principals_settings(kv->principals) & CLUSTER_REMOVAL_ENDS_LOGINS) != 0;

	return ends_logins ? put_next_epoch(kv, ACCESS_LOGIN_EPOCH_KEY, changes) : ERR_OK;
}

enum err kv_end_etcd_jwts(struct kv *kv, struct kv_changes *changes)
{
	if ((principals_settings(kv->principals) & CLUSTER_ETCD_JWTS) == 0)
		return ERR_OK;
	return access_put_number(kv, ACCESS_REVISION_KEY, principals_revision(kv->principals) + 1, changes);
}

enum err step_revoke_logins(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	(void)s;
	said->count = principals_login_epoch(r->kv->principals) + 1;
	if (run_ok(r, put_next_epoch(r->kv, ACCESS_LOGIN_EPOCH_KEY, r->changes)) &&
	    run_ok(r, put_next_epoch(r->kv, ACCESS_LOGIN_FLOOR_KEY, r->changes)))
		run_ok(r, kv_end_etcd_jwts(r->kv, r->changes));
	return r->error;
}
