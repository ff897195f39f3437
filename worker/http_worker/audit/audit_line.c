#include "worker/http_worker/audit/audit_line.h"

#include <inttypes.h>

#include "common/ipc/member.h"
#include "common/text/base64.h"
#include "common/text/json_string.h"
#include "common/text/timestamp.h"
#include "worker/kv/format/setting.h"
#include "worker/kv/txn/txn_walk.h"

struct audited_keys {
	struct buf *to;
	size_t start, listed, omitted;
	bool writes_only;
};

/* Reading steps need no word of their own. */
static const char *const step_words[UINT8_MAX + 1] = {
	[STEP_PUT] = "put",
	[STEP_DELETE] = "delete",
	[STEP_DELETE_RANGE] = "delete",
	[STEP_COMPACT] = "compact",
	[STEP_GRANT] = "grant",
	[STEP_RENEW] = "renew",
	[STEP_REVOKE] = "revoke",
	[STEP_REFRESH] = "refresh",
	[STEP_LOCK] = "lock",
	[STEP_UNLOCK] = "unlock",
	[STEP_PROCLAIM] = "proclaim",
	[STEP_SET] = "put",
	[STEP_DELETE_IF] = "delete",
	[STEP_OPEN_SESSION] = "grant",
	[STEP_PUT_PRINCIPAL] = "put",
	[STEP_DELETE_PRINCIPAL] = "delete",
	[STEP_ADD_USER] = "put",
	[STEP_DELETE_USER] = "delete",
	[STEP_SET_PASSWORD] = "password",
	[STEP_GRANT_ROLE] = "grant",
	[STEP_REVOKE_ROLE] = "revoke",
	[STEP_PUT_ROLE] = "put",
	[STEP_DELETE_ROLE] = "delete",
	[STEP_ADD_GRANT] = "grant",
	[STEP_REMOVE_GRANT] = "revoke",
	[STEP_ADD_RIGHTS] = "grant",
	[STEP_REMOVE_RIGHTS] = "revoke",
	[STEP_GET_LOGIN] = "login",
	[STEP_REVOKE_LOGINS] = "revoke_logins",
	[STEP_PUT_SETTINGS] = "settings",
	[STEP_SET_BACKUP_RECORD] = "dismiss_backup",
	[STEP_PUT_ISSUER] = "put",
	[STEP_DELETE_ISSUER] = "delete",
	[STEP_SET_QUOTA] = "put",
	[STEP_DELETE_QUOTA] = "delete",
};

static void put_audit_bytes(struct buf *to, const char *name, struct bytes text)
{
	size_t before = to->size, whole = text.size;

	if (whole > AUDIT_KEY_BYTES_MAX)
		text.size = AUDIT_KEY_BYTES_MAX;
	buf_printf(to, ",\"%s\":", name);
	if (!text_put_json(to, text)) {
		to->size = before;
		buf_printf(to, ",\"%s64\":\"", name);
		text_put_base64(to, text);
		buf_append_text(to, "\"");
	}
	if (whole > text.size)
		buf_printf(to, ",\"%s_bytes\":%zu", name, whole);
}

static void put_principal_change(struct buf *to, const struct kv_step *s)
{
	struct reader r = reader_of(s->value);
	struct kv_principal p;

	if (kv_principal_get(&r, &p) && (p.admin || kv_roles_have(p.roles, bytes_text(KV_ROOT))))
		buf_append_text(to, ",\"admin\":true");
	if ((s->options & (KV_NEW_TOKEN | KV_TOKEN_ONLY)) != 0 && (s->options & KV_KEEP_TOKEN) == 0)
		buf_append_text(to, p.digest.size > 0 ? ",\"new_token\":true" : ",\"no_token\":true");
	if (p.password.size > 0)
		buf_append_text(to, ",\"new_password\":true");
	if ((p.traits & TRAIT_EXPIRES) == 0)
		return;
	buf_append_text(to, p.expires_ms != 0 ? ",\"expires\":\"" : ",\"expires\":null");
	if (p.expires_ms != 0) {
		timestamp_put(to, p.expires_ms);
		buf_append_text(to, "\"");
	}
}

static void put_user_edit(struct buf *to, const struct kv_step *s)
{
	struct reader r = reader_of(s->value);
	struct kv_grant g;

	put_audit_bytes(to, s->kind < STEP_PUT_ROLE ? "principal" : "role", s->key);
	if (s->kind == STEP_GRANT_ROLE || s->kind == STEP_REVOKE_ROLE)
		put_audit_bytes(to, "role", s->value);
	if (s->kind < STEP_ADD_GRANT || !kv_grant_get(&r, &g))
		return;
	put_audit_bytes(to, g.end.size == 0 ? "key" : "from", g.prefix);
	if (g.end.size > 0 && !kv_end_is_open(g.end))
		put_audit_bytes(to, "to", g.end);
	if (s->kind == STEP_ADD_GRANT)
		buf_printf(to, ",\"allow\":\"%s%s\"", g.rights & RIGHT_READ ? "read" : "",
		    g.rights & RIGHT_WRITE ? "write" : "");
}

static void put_quota_change(struct buf *to, const struct kv_step *s)
{
	struct reader r = reader_of(s->value);
	struct kv_quota limits;

	put_audit_bytes(to, "quota", s->key);
	if (!kv_quota_get(&r, &limits))
		return;
	if (limits.max_bytes != KV_UNLIMITED)
		buf_printf(to, ",\"max_bytes\":%" PRIu64, limits.max_bytes);
	if (limits.max_keys != KV_UNLIMITED)
		buf_printf(to, ",\"max_keys\":%" PRIu64, limits.max_keys);
}

static void put_settings_change(struct buf *to, const struct kv_step *s)
{
#define CLUSTER_SETTING(NAME, bit, name, level)                                                              \
	if ((s->limit & CLUSTER_##NAME) != 0)                                                                \
		buf_printf(to, ",\"" #name "\":%s", (s->number & CLUSTER_##NAME) != 0 ? "true" : "false");
#include "worker/kv/format/setting.def"
}

static void put_audit_subject(struct buf *to, const struct txn_part *p)
{
	if (p->step != NULL && kv_step_edits_users(p->step) && p->scope == SCOPE_KEY)
		put_user_edit(to, p->step);
	else if (p->step != NULL && (kv_step_edits_issuers(p->step) || p->step->kind == STEP_GET_ISSUER))
		put_audit_bytes(to, "issuer", p->key);
	else if (p->subject == SUBJECT_CLUSTER && p->scope == SCOPE_KEY)
		put_audit_bytes(to,
		    p->step != NULL && kv_step_amends_rights(p->step) && p->step->number == HOLDER_ROLE
			? "role"
			: "principal",
		    p->key);
	else if (p->subject == SUBJECT_LOCKS)
		put_audit_bytes(to, "lock", p->key);
	else if (p->subject == SUBJECT_KEYS)
		put_audit_bytes(to,
		    p->scope == SCOPE_KEY      ? "key"
		    : p->scope == SCOPE_PREFIX ? "prefix"
					       : "from",
		    p->key);
	if (p->scope == SCOPE_INTERVAL)
		put_audit_bytes(to, "to", p->to);
	if (p->step != NULL && (p->step->kind == STEP_PUT_PRINCIPAL || kv_step_amends_rights(p->step)))
		put_principal_change(to, p->step);
	if (p->step != NULL && (p->step->kind == STEP_SET_QUOTA || p->step->kind == STEP_DELETE_QUOTA))
		put_quota_change(to, p->step);
	if (p->step != NULL && p->step->kind == STEP_PUT_SETTINGS)
		put_settings_change(to, p->step);
	if (p->step != NULL && p->step->lease != 0)
		buf_printf(to, ",\"lease\":\"%" PRId64 "\"", (int64_t)p->step->lease);
}

static const char *word_of_part(const struct txn_part *p)
{
	if (p->step != NULL && (p->step->kind == STEP_SET_ACCESS || p->step->kind == STEP_SET_AUTH))
		return p->step->number != 0 ? "enable" : "disable";
	if (p->step != NULL && p->step->kind == STEP_SET_ALARM)
		return p->step->limit != 0 ? "alarm" : "disarm";
	if (p->step != NULL && (p->step->options & (KV_ACQUIRE | KV_RELEASE)) != 0)
		return (p->step->options & KV_ACQUIRE) != 0 ? "acquire" : "release";
	if (p->step != NULL && step_words[p->step->kind] != NULL)
		return step_words[p->step->kind];
	return p->access == ACCESS_WRITE ? "write" : "read";
}

static bool try_to_list(struct audited_keys *l, const struct txn_part *p)
{
	size_t before = l->to->size;

	buf_printf(l->to, "%s{\"do\":\"%s\"", l->listed > 0 ? "," : "", word_of_part(p));
	put_audit_subject(l->to, p);
	buf_append_text(l->to, "}");
	if (l->to->size - l->start <= AUDIT_KEYS_BYTES_MAX)
		return true;
	l->to->size = before;
	return false;
}

static enum err list_audit_part(void *arg, const struct txn_part *p)
{
	struct audited_keys *l = arg;

	if (p->access == ACCESS_NONE || (l->writes_only && p->access == ACCESS_READ))
		return p->depth > KV_TXN_DEPTH_MAX ? ERR_TOO_LARGE : ERR_OK;
	if (l->omitted == 0 && try_to_list(l, p))
		l->listed++;
	else
		l->omitted++;
	return ERR_OK;
}

static void list_watched_keys(struct audited_keys *l, struct bytes operation)
{
	struct reader r = reader_of(operation);
	struct kv_watch watch;
	struct kv_keys k;

	kv_watch_get(&r, &watch);
	/* The visitor never fails. */
	for (r = reader_of(watch.keys); r.left > 0 && kv_keys_get(&r, &k);)
		(void)list_audit_part(
		    l, &(struct txn_part){ .access = ACCESS_READ,
			   .subject = (watch.flags & WATCH_LOCKS) != 0 ? SUBJECT_LOCKS : SUBJECT_KEYS,
			   .scope = (enum kv_scope)k.scope,
			   .key = k.key,
			   .to = k.to });
}

static void put_key_list(struct buf *to, enum request_kind kind, struct bytes operation)
{
	struct audited_keys l = { .to = to, .start = to->size, .writes_only = kind == REQUEST_WRITE };

	buf_append_text(to, ",\"keys\":[");
	if (kind == REQUEST_WATCH)
		list_watched_keys(&l, operation);
	else
		(void)txn_walk(operation, list_audit_part, &l); /* as far as it is well-formed */
	buf_append_text(to, "]");
	if (l.omitted > 0)
		buf_printf(to, ",\"omitted\":%zu", l.omitted);
}

void audit_put_keys(struct buf *to, enum request_kind kind, struct bytes operation)
{
	struct reader r = reader_of(operation);
	struct member_change change;

	if (operation.size == 0)
		return;
	if (kind == REQUEST_TRANSFER)
		put_audit_bytes(to, "member", operation);
	else if (kind != REQUEST_CHANGE)
		put_key_list(to, kind, operation);
	else if (member_change_get(&r, &change)) {
		if (change.kind <= MEMBER_REMOVE)
			put_audit_bytes(to, "member", change.id);
		else
			buf_printf(to, ",\"member\":\"%" PRIx64 "\"", change.member_id);
		if (change.peer.size > 0)
			put_audit_bytes(to, "peer", change.peer);
	}
}

void audit_put_principal(struct buf *to, struct bytes name)
{
	/* The name may come from another node. */
	if (name.size == 0 || name.size > KV_USER_NAME_BYTES_MAX)
		buf_append_text(to, ",\"principal\":null");
	else
		put_audit_bytes(to, "principal", name);
}

void audit_put_person(struct buf *to, struct bytes encoded)
{
	struct reader r = reader_of(encoded);
	struct kv_person person;

	if (!kv_person_get(&r, &person) || person.issuer.size == 0)
		return;
	put_audit_bytes(to, "by", person.name);
	put_audit_bytes(to, "by_issuer", person.issuer);
}

bool audit_is_refusal(enum err e)
{
	int status = e < ERR_COUNT ? err_http(e) : 0;

	return status == 401 || status == 403 || status == 429 || e == ERR_UNAUDITED;
}

static bool is_lock_granted(const struct kv_result *result)
{
	struct reader r = reader_of(result->steps);
	struct kv_step_result step;

	return kv_step_result_get(&r, &step) && step.holds > 0;
}

void audit_put_outcome(struct buf *to, enum request_kind kind, const struct ipc_answer *a)
{
	struct kv_result result = { .error = a->error, .revision = a->revision };
	struct reader r = reader_of(a->result);
	bool unknown = a->applied != APPLIED_NO;
	enum err e;

	if (a->error == ERR_OK && !unknown && (kind == REQUEST_WRITE || kind == REQUEST_LOCK))
		unknown = !kv_result_get(&r, &result);
	e = result.error < ERR_COUNT ? (enum err)result.error : ERR_INTERNAL;
	if (kind == REQUEST_LOCK && e == ERR_OK && !unknown && !is_lock_granted(&result))
		e = ERR_HELD;
	buf_printf(to, ",\"outcome\":\"%s\"",
	    unknown               ? "unknown"
	    : e == ERR_OK         ? "ok"
	    : audit_is_refusal(e) ? "refused"
				  : "failed");
	if (e != ERR_OK)
		buf_printf(to, ",\"code\":\"%s\"", err_name(e));
	else if (!unknown)
		buf_printf(to, ",\"revision\":%" PRIu64 "%s%s", result.revision,
		    result.otherwise ? ",\"otherwise\":true" : "",
		    result.replayed ? ",\"replayed\":true" : "");
}
