#include "worker/api/etcd/rpc/json_mapping.h"

/* Where etcd.proto differs from etcd's own declarations in what only JSON shows. Every enum must be here. */

#define VALUES(...) ((const char *const[]){ __VA_ARGS__, NULL })
#define TYPE(name) (&etcd__##name##__descriptor)

static const struct {
	const ProtobufCMessageDescriptor *type;
	const char *field;
	struct json_mapping mapping; /* a name of NULL: the field's own */
} json_exceptions[] = {
	{ TYPE(range_request), "sort_order", { .values = VALUES("NONE", "ASCEND", "DESCEND") } },
	{ TYPE(range_request), "sort_target",
	    { .values = VALUES("KEY", "VERSION", "CREATE", "MOD", "VALUE") } },
	{ TYPE(compare), "result", { .values = VALUES("EQUAL", "GREATER", "LESS", "NOT_EQUAL") } },
	{ TYPE(compare), "target", { .values = VALUES("VERSION", "CREATE", "MOD", "VALUE", "LEASE") } },
	{ TYPE(request_op), "range", { .name = "request_range" } },
	{ TYPE(request_op), "put", { .name = "request_put" } },
	{ TYPE(request_op), "delete_range", { .name = "request_delete_range" } },
	{ TYPE(request_op), "txn", { "request_txn", .message = TYPE(txn_request) } },
	{ TYPE(response_op), "range", { "response_range", .message = TYPE(range_response) } },
	{ TYPE(response_op), "put", { "response_put", .message = TYPE(put_response) } },
	{ TYPE(response_op), "delete_range",
	    { "response_delete_range", .message = TYPE(delete_range_response) } },
	{ TYPE(response_op), "txn", { "response_txn", .message = TYPE(txn_response) } },

	{ TYPE(watch_request), "create", { .name = "create_request" } },
	{ TYPE(watch_request), "cancel", { .name = "cancel_request" } },
	{ TYPE(watch_request), "progress", { .name = "progress_request" } },
	{ TYPE(watch_create_request), "filters", { .values = VALUES("NOPUT", "NODELETE") } },
	{ TYPE(event), "type", { .values = VALUES("PUT", "DELETE") } },

	{ TYPE(lease_time_to_live_response), "granted_ttl", { .name = "grantedTTL" } },

	{ TYPE(member), "name", { .text = true } },
	{ TYPE(member), "peer_urls", { "peerURLs", .text = true } },
	{ TYPE(member), "client_urls", { "clientURLs", .text = true } },
	{ TYPE(member), "is_learner", { .name = "isLearner" } },
	{ TYPE(member_add_request), "peer_urls", { "peerURLs", .text = true } },
	{ TYPE(member_add_request), "is_learner", { .name = "isLearner" } },
	{ TYPE(member_update_request), "peer_urls", { "peerURLs", .text = true } },

	{ TYPE(status_response), "db_size", { .name = "dbSize" } },
	{ TYPE(status_response), "raft_index", { .name = "raftIndex" } },
	{ TYPE(status_response), "raft_term", { .name = "raftTerm" } },
	{ TYPE(status_response), "raft_applied_index", { .name = "raftAppliedIndex" } },
	{ TYPE(status_response), "errors", { .text = true } },
	{ TYPE(status_response), "db_size_in_use", { .name = "dbSizeInUse" } },
	{ TYPE(status_response), "is_learner", { .name = "isLearner" } },
	{ TYPE(status_response), "storage_version", { "storageVersion", .text = true } },
	{ TYPE(status_response), "db_size_quota", { .name = "dbSizeQuota" } },
	{ TYPE(status_response), "downgrade_info", { .name = "downgradeInfo" } },
	{ TYPE(alarm_request), "action", { .values = VALUES("GET", "ACTIVATE", "DEACTIVATE") } },
	{ TYPE(alarm_request), "member_id", { .name = "memberID" } },
	{ TYPE(alarm_request), "alarm", { .values = VALUES("NONE", "NOSPACE", "CORRUPT") } },
	{ TYPE(alarm), "member_id", { .name = "memberID" } },
	{ TYPE(alarm), "alarm", { .values = VALUES("NONE", "NOSPACE", "CORRUPT") } },
	{ TYPE(downgrade_request), "action", { .values = VALUES("VALIDATE", "ENABLE", "CANCEL") } },
	{ TYPE(downgrade_request), "version", { .text = true } },
	{ TYPE(move_leader_request), "target_id", { .name = "targetID" } },

	{ TYPE(authenticate_request), "name", { .text = true } },
	{ TYPE(authenticate_request), "password", { .text = true } },
	{ TYPE(authenticate_response), "token", { .text = true } },
	{ TYPE(auth_status_response), "auth_revision", { .name = "authRevision" } },
	{ TYPE(user_add_request), "name", { .text = true } },
	{ TYPE(user_add_request), "password", { .text = true } },
	{ TYPE(user_add_request), "hashed_password", { "hashedPassword", .text = true } },
	{ TYPE(password_request), "name", { .text = true } },
	{ TYPE(password_request), "password", { .text = true } },
	{ TYPE(password_request), "hashed_password", { "hashedPassword", .text = true } },
	{ TYPE(name_request), "name", { .text = true } },
	{ TYPE(name_request), "role", { .text = true } },
	{ TYPE(grant_role_request), "user", { .text = true } },
	{ TYPE(grant_role_request), "role", { .text = true } },
	{ TYPE(role_request), "role", { .text = true } },
	{ TYPE(grant_permission_request), "name", { .text = true } },
	{ TYPE(users_response), "users", { .text = true } },
	{ TYPE(roles_response), "roles", { .text = true } },
	{ TYPE(permission), "perm_type", { "permType", .values = VALUES("READ", "WRITE", "READWRITE") } },
};

/* These two are in capitals in every message. */
static const char *spell_field_name(const char *name)
{
	if (strcmp(name, "id") == 0)
		return "ID";
	return strcmp(name, "ttl") == 0 ? "TTL" : name;
}

struct json_mapping json_mapping_of(
    const ProtobufCMessageDescriptor *type, const ProtobufCFieldDescriptor *field)
{
	struct json_mapping m = { .text = field->type == PROTOBUF_C_TYPE_STRING };

	for (size_t i = 0; i < countof(json_exceptions); i++)
		if (json_exceptions[i].type == type && strcmp(json_exceptions[i].field, field->name) == 0)
			m = json_exceptions[i].mapping;
	if (m.name == NULL)
		m.name = spell_field_name(field->name);
	if (field->type == PROTOBUF_C_TYPE_MESSAGE)
		m.message = field->descriptor;
	return m;
}
