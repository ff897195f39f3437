#include "worker/consensus/checkup/state_facts.h"

#include "common/clock.h"
#include "worker/kv/access/principals.h"

_Static_assert(KV_USER_NAME_BYTES_MAX <= ROLL_NAME_BYTES_MAX, "no name is cut");

static json_t *describe_quota_limit(uint64_t limit)
{
	return limit == KV_UNLIMITED ? json_null() : json_integer((json_int_t)limit);
}

json_t *state_facts_quotas(const struct quota_summary *summary, bool alarm)
{
	json_t *list = json_pack("{s[]sbsssI}", "quotas", "alarm", alarm, "alarm_cause",
	    summary->alarm.by_admin ? "admin" : "state", "bytes_to_free",
	    (json_int_t)summary->alarm.bytes_to_free);
	struct kv_quota q;

	for (struct reader r = reader_of(buf_bytes(&summary->fullest)); r.left > 0 && kv_quota_get(&r, &q);) {
		json_t *quota = json_pack("{sIsIsoso}", "bytes", (json_int_t)q.used_bytes, "keys",
		    (json_int_t)q.used_keys, "max_bytes", describe_quota_limit(q.max_bytes), "max_keys",
		    describe_quota_limit(q.max_keys));

		if (q.number == 0) {
			json_object_set_new(list, "state", quota);
		} else {
			doc_set_bytes(quota, "prefix", q.prefix);
			json_array_append_new(json_object_get(list, "quotas"), quota);
		}
	}
	return list;
}

void state_facts_roll(const struct principals *all, struct roll *roll)
{
	*roll = (struct roll){ .now_ms = clock_wall_ms() };
	for (const struct principal *p = principals_first(all); p != NULL; p = p->by_name.next)
		roll_add(roll, &(struct roll_entry){ .name = p->is.name,
				   .certificate = p->is.certificate,
				   .is_admin = p->is.admin != 0,
				   .has_role_root = p->admin,
				   .is_user = principal_is_etcd_user(p) || p->is.password.size > 0,
				   .has_token = p->is.digest.size > 0,
				   .expires_ms = p->is.digest.size > 0 ? p->is.expires_ms : 0 });
}
