#include "worker/consensus/checkup/state_facts.h"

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

static void enrol_root(const struct principals *all, struct roll *roll)
{
	const struct principal *p = principal_by_name(all, bytes_text(KV_ROOT));

	if (p != NULL)
		roll_add(roll, &(struct roll_entry){ .name = p->is.name,
				   .certificate = p->is.certificate,
				   .is_admin = p->is.admin != 0,
				   .has_role_root = p->admin,
				   .is_user = principal_is_user(p) });
}

static void enrol_spare_tokens(const struct principals *all, struct roll *roll)
{
	for (const struct principal *p = principals_first_token_user(all);
	    p != NULL && roll->spare_tokens < NAMED_PRINCIPALS_MAX; p = TAILQ_NEXT(p, in_token_users))
		roll_add(
		    roll, &(struct roll_entry){ .name = p->is.name, .is_user = true, .has_token = true });
	roll->spare_tokens = principals_token_users(all);
}

static void enrol_expiring_tokens(const struct principals *all, struct roll *roll)
{
	const struct principal *p = principals_first_expiring(all, roll->now_ms);

	for (size_t i = 0; p != NULL && i < NAMED_PRINCIPALS_MAX; i++, p = principal_next_expiring(p))
		roll_add(roll, &(struct roll_entry){ .name = p->is.name, .expires_ms = p->is.expires_ms });
	roll->expiring_tokens = principals_count_expiring(all, roll->now_ms, roll->now_ms + EXPIRY_NOTICE_MS);
}

void state_facts_roll(const struct principals *all, uint64_t now_ms, struct roll *roll)
{
	*roll = (struct roll){ .now_ms = now_ms,
		.has_admin_by_certificate = principals_admins_by_certificate(all) > 0 };
	enrol_root(all, roll);
	enrol_spare_tokens(all, roll);
	enrol_expiring_tokens(all, roll);
}
