#ifndef WORKER_API_NATIVE_NATIVE_H
#define WORKER_API_NATIVE_NATIVE_H

#include "worker/api/dialect.h"

/*
 * The functions of the native dialect's routes. Each turns a request into an operation, or an answer into a response
 * (struct route). native.c has the table of routes.
 */

/* kv.c: single keys, and pages of keys. This is the hot path, so its JSON is printed without a library. */
/* Decodes the key of a path into op->key. */
enum err native_take_key(struct operation *op, struct bytes rest);
enum err native_parse_put(const struct request *q, struct bytes rest, struct operation *op);
void native_render_put(const struct answer *a, struct response *out);
enum err native_parse_get(const struct request *q, struct bytes rest, struct operation *op);
void native_render_get(const struct answer *a, struct response *out);
enum err native_parse_delete(const struct request *q, struct bytes rest, struct operation *op);
void native_render_delete(const struct answer *a, struct response *out);
enum err native_parse_delete_range(const struct request *q, struct bytes rest, struct operation *op);
void native_render_delete_range(const struct answer *a, struct response *out);
enum err native_parse_list(const struct request *q, struct bytes rest, struct operation *op);
void native_render_list(const struct answer *a, struct response *out);

/* batch.c */
enum err native_parse_batch(const struct request *q, struct bytes rest, struct operation *op);
void native_render_batch(const struct answer *a, struct response *out);

/* txn.c */
enum err native_parse_txn(const struct request *q, struct bytes rest, struct operation *op);
void native_render_txn(const struct answer *a, struct response *out);
void native_txn_error(const struct answer *a, struct response *out);

/* watch.c */
enum err native_parse_watch(const struct request *q, struct bytes rest, struct operation *op);
void native_render_watch(const struct answer *a, struct response *out);
void native_watch_error(const struct answer *a, struct response *out);
extern const struct call_ops native_watch_call; /* watch_call.c */

/* lease.c */
enum err native_parse_grant(const struct request *q, struct bytes rest, struct operation *op);
void native_render_grant(const struct answer *a, struct response *out);
enum err native_parse_renew(const struct request *q, struct bytes rest, struct operation *op);
void native_render_renew(const struct answer *a, struct response *out);
enum err native_parse_get_lease(const struct request *q, struct bytes rest, struct operation *op);
void native_render_get_lease(const struct answer *a, struct response *out);
enum err native_parse_list_leases(const struct request *q, struct bytes rest, struct operation *op);
void native_render_list_leases(const struct answer *a, struct response *out);
enum err native_parse_revoke(const struct request *q, struct bytes rest, struct operation *op);
void native_render_revoke(const struct answer *a, struct response *out);

/* lock.c */
enum err native_parse_lock(const struct request *q, struct bytes rest, struct operation *op);
void native_render_lock(const struct answer *a, struct response *out);
void native_lock_error(const struct answer *a, struct response *out);
enum err native_parse_get_lock(const struct request *q, struct bytes rest, struct operation *op);
enum err native_parse_proclaim(const struct request *q, struct bytes rest, struct operation *op);
void native_render_lock_state(const struct answer *a, struct response *out);
enum err native_parse_list_locks(const struct request *q, struct bytes rest, struct operation *op);
void native_render_list_locks(const struct answer *a, struct response *out);
enum err native_parse_unlock(const struct request *q, struct bytes rest, struct operation *op);
void native_render_unlock(const struct answer *a, struct response *out);

/* history.c: the versions of a key, the changes under a prefix, and the times of revisions. */
enum err native_parse_history(const struct request *q, struct bytes rest, struct operation *op);
void native_render_history(const struct answer *a, struct response *out);
enum err native_parse_changes(const struct request *q, struct bytes rest, struct operation *op);
void native_render_changes(const struct answer *a, struct response *out);
enum err native_parse_revision(const struct request *q, struct bytes rest, struct operation *op);
void native_render_revision(const struct answer *a, struct response *out);

/* compact.c */
enum err native_parse_compact(const struct request *q, struct bytes rest, struct operation *op);
void native_render_compact(const struct answer *a, struct response *out);

/* node.c: the status of a node, and its leader. */
enum err native_parse_status(const struct request *q, struct bytes rest, struct operation *op);
void native_render_status(const struct answer *a, struct response *out);
void native_render_members(const struct answer *a, struct response *out);
enum err native_parse_transfer(const struct request *q, struct bytes rest, struct operation *op);
void native_render_transfer(const struct answer *a, struct response *out);
void native_render_metrics(const struct answer *a, struct response *out);

/* probe.c: the health of a node. */
/* Asks for the status. If a check needs it, the answer waits until the node knows whether it can serve reads. */
enum err native_parse_probe(const struct request *q, struct bytes rest, struct operation *op);
/* The same for the one check that `rest` names. */
enum err native_parse_check(const struct request *q, struct bytes rest, struct operation *op);
void native_render_livez(const struct answer *a, struct response *out);
void native_render_readyz(const struct answer *a, struct response *out);
void native_render_leader(const struct answer *a, struct response *out);
void native_render_health(const struct answer *a, struct response *out);
void native_health_error(const struct answer *a, struct response *out);

/* members.c: changes of members. */
enum err native_parse_add_member(const struct request *q, struct bytes rest, struct operation *op);
enum err native_parse_remove_member(const struct request *q, struct bytes rest, struct operation *op);

/* roles.c */
enum err native_parse_role(const struct request *q, struct bytes rest, struct operation *op);
enum err native_parse_roles(const struct request *q, struct bytes rest, struct operation *op);
void native_render_role(const struct answer *a, struct response *out);
void native_render_roles(const struct answer *a, struct response *out);

/* access.c: principals, and the switch of access control. */
enum err native_parse_put_principal(const struct request *q, struct bytes rest, struct operation *op);
enum err native_parse_get_principal(const struct request *q, struct bytes rest, struct operation *op);
enum err native_parse_delete_principal(const struct request *q, struct bytes rest, struct operation *op);
enum err native_parse_get_access(const struct request *q, struct bytes rest, struct operation *op);
enum err native_parse_set_access(const struct request *q, struct bytes rest, struct operation *op);
void native_render_principal(const struct answer *a, struct response *out);
void native_render_delete_principal(const struct answer *a, struct response *out);
void native_render_get_access(const struct answer *a, struct response *out);
void native_render_set_access(const struct answer *a, struct response *out);
enum err native_parse_revoke_logins(const struct request *q, struct bytes rest, struct operation *op);
void native_render_revoke_logins(const struct answer *a, struct response *out);

/* rights.c */
enum err native_parse_principal_grant(const struct request *q, struct bytes rest, struct operation *op);
enum err native_parse_principal_revoke(const struct request *q, struct bytes rest, struct operation *op);
enum err native_parse_role_grant(const struct request *q, struct bytes rest, struct operation *op);
enum err native_parse_role_revoke(const struct request *q, struct bytes rest, struct operation *op);
void native_revoke_error(const struct answer *a, struct response *out);
enum err native_parse_whoami(const struct request *q, struct bytes rest, struct operation *op);
void native_render_whoami(const struct answer *a, struct response *out);

/* issuers.c */
enum err native_parse_issuer(const struct request *q, struct bytes rest, struct operation *op);
enum err native_parse_issuers(const struct request *q, struct bytes rest, struct operation *op);
enum err native_parse_whois(const struct request *q, struct bytes rest, struct operation *op);
void native_render_issuer(const struct answer *a, struct response *out);
void native_render_issuers(const struct answer *a, struct response *out);
void native_issuer_error(const struct answer *a, struct response *out);
void native_render_whois(const struct answer *a, struct response *out);
void native_render_sign_in(const struct answer *a, struct response *out);
/* The issuers with which people sign in, as a JSON array that the caller owns. */
struct json_t *native_list_sign_ins(const struct about *about);

/* settings.c */
enum err native_parse_get_settings(const struct request *q, struct bytes rest, struct operation *op);
enum err native_parse_put_settings(const struct request *q, struct bytes rest, struct operation *op);
void native_render_settings(const struct answer *a, struct response *out);
enum err native_parse_dismiss_backup(const struct request *q, struct bytes rest, struct operation *op);
void native_render_dismiss_backup(const struct answer *a, struct response *out);

/* inspect.c */
enum err native_parse_inspect(const struct request *q, struct bytes rest, struct operation *op);
void native_render_config(const struct answer *a, struct response *out);
void native_render_log(const struct answer *a, struct response *out);

/* purge.c */
enum err native_parse_purge(const struct request *q, struct bytes rest, struct operation *op);
void native_render_purge(const struct answer *a, struct response *out);

/* hot.c */
enum err native_parse_hot(const struct request *q, struct bytes rest, struct operation *op);
void native_render_hot(const struct answer *a, struct response *out);
enum err native_parse_clients(const struct request *q, struct bytes rest, struct operation *op);
void native_render_clients(const struct answer *a, struct response *out);

/* usage.c */
enum err native_parse_usage(const struct request *q, struct bytes rest, struct operation *op);
void native_render_usage(const struct answer *a, struct response *out);

/* backup.c: a streamed answer. */
enum err native_parse_backup(const struct request *q, struct bytes rest, struct operation *op);
void native_render_backup(const struct answer *a, struct response *out);

/* ui.c: the page for browsers. */
enum err native_parse_ui(const struct request *q, struct bytes rest, struct operation *op);
void native_render_ui(const struct answer *a, struct response *out);
void native_render_ui_redirect(const struct answer *a, struct response *out);

/* openapi.c */
void native_render_openapi(const struct answer *a, struct response *out);

/* index.c: the list of routes, and the version. */
enum err native_parse_index(const struct request *q, struct bytes rest, struct operation *op);
void native_render_index(const struct answer *a, struct response *out);
void native_render_version(const struct answer *a, struct response *out);

#endif
