#include "worker/etcdfile/members.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "common/crc.h"
#include "common/ipc/member.h"

#define MEMBERS_PATH "/0/members/"
#define JSON_FLAGS (JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL) /* ids are beyond jansson's integers */

enum change_type { ADD_VOTER, REMOVE_MEMBER, UPDATE_MEMBER, ADD_LEARNER };

struct etcd_member *etcd_members_find(struct etcd_members *all, uint64_t id)
{
	for (size_t i = 0; i < all->count; i++)
		if (all->list[i].id == id)
			return &all->list[i];
	return NULL;
}

static void free_etcd_member(struct etcd_member *m)
{
	buf_free(&m->name);
	buf_free(&m->peer_urls);
	buf_free(&m->client_urls);
}

bool etcd_members_keep_only(struct etcd_members *all, uint64_t id)
{
	for (size_t i = all->count; i-- > 0;)
		if (all->list[i].id != id) {
			free_etcd_member(&all->list[i]);
			all->list[i] = all->list[--all->count];
		}
	all->list[0].learner = false;
	return all->count == 1;
}

void etcd_members_fini(struct etcd_members *all)
{
	for (size_t i = 0; i < all->count; i++)
		free_etcd_member(&all->list[i]);
	buf_free(&all->removed);
	buf_free(&all->known);
}

static struct bytes text_of_json(const json_t *string)
{
	return bytes_text(json_is_string(string) ? json_string_value(string) : "");
}

static void add_url(struct buf *urls, struct bytes url)
{
	buf_append_text(urls, urls->size > 0 ? "," : "");
	buf_append(urls, url);
}

static void set_urls(struct buf *urls, const json_t *array)
{
	for (size_t i = 0; i < json_array_size(array); i++) {
		if (i == 0)
			buf_clear(urls);
		add_url(urls, text_of_json(json_array_get(array, i)));
	}
}

/* Sets what the JSON has. Returns its isPromote. */
static bool describe_etcd_member(struct etcd_member *m, struct bytes json)
{
	json_t *object = json_loadb((const char *)json.data, json.size, JSON_FLAGS, NULL);
	const bool promotes = json_is_true(json_object_get(object, "isPromote"));

	if (json_object_get(object, "name") != NULL)
		buf_clear(&m->name);
	buf_append(&m->name, text_of_json(json_object_get(object, "name")));
	set_urls(&m->peer_urls, json_object_get(object, "peerURLs"));
	set_urls(&m->client_urls, json_object_get(object, "clientURLs"));
	m->learner |= json_is_true(json_object_get(object, "isLearner"));
	json_decref(object);
	return promotes;
}

/* Leaves *m empty, unless it fails. */
static void add_etcd_member(struct etcd_members *all, struct etcd_member *m)
{
	if (m->id == 0 || m->peer_urls.size == 0 || etcd_members_find(all, m->id) != NULL) {
		work_fail(all->work, ERR_DAMAGED, "it has a member without a unique id or without peer URLs");
	} else if (all->count == ETCD_MEMBERS_MAX) {
		work_fail(all->work, ERR_TOO_LARGE, "it has more than %d members", ETCD_MEMBERS_MAX);
	} else {
		all->list[all->count++] = *m;
		*m = (struct etcd_member){ 0 };
	}
}

/* --- the snapshot --- */

static json_t *child_of_node(const json_t *node, const char *name)
{
	return json_object_get(json_object_get(node, "Children"), name);
}

/* NOLINTNEXTLINE(misc-no-recursion): jansson limits the depth */
static void load_stored_v2_keys(struct v2_keys *keys, const json_t *directory)
{
	const char *name;
	json_t *node;

	json_object_foreach(json_object_get(directory, "Children"), name, node)
	{
		if (json_is_object(json_object_get(node, "Children")))
			load_stored_v2_keys(keys, node);
		else
			v2_keys_load(keys, text_of_json(json_object_get(node, "Path")),
			    text_of_json(json_object_get(node, "Value")),
			    (const char *)text_of_json(json_object_get(node, "ExpireTime")).data);
	}
}

static void load_stored_members(struct etcd_members *all, struct bytes json, struct v2_keys *keys)
{
	json_t *store = json_loadb((const char *)json.data, json.size, JSON_FLAGS, NULL), *node;
	const json_t *cluster = child_of_node(json_object_get(store, "Root"), "0");
	json_t *members = json_object_get(child_of_node(cluster, "members"), "Children");
	json_t *removed = json_object_get(child_of_node(cluster, "removed_members"), "Children");
	const char *id;

	json_object_foreach(members, id, node)
	{
		struct etcd_member m = { .id = strtoull(id, NULL, 16) };

		describe_etcd_member(
		    &m, text_of_json(json_object_get(child_of_node(node, "raftAttributes"), "Value")));
		describe_etcd_member(
		    &m, text_of_json(json_object_get(child_of_node(node, "attributes"), "Value")));
		add_etcd_member(all, &m);
		free_etcd_member(&m);
	}
	json_object_foreach(removed, id, node) wire_put_u64(&all->removed, strtoull(id, NULL, 16));
	load_stored_v2_keys(keys, child_of_node(json_object_get(store, "Root"), "1"));
	json_decref(store);
}

/* Before 3.5.31 and 3.6.12, MemberUpdate made the store forget that a member is a learner. Raft still gave it no vote. */
static void mark_raft_learners(struct etcd_members *all, const Etcd__ConfState *state)
{
	for (size_t i = 0; i < state->n_learners; i++) {
		struct etcd_member *m = etcd_members_find(all, state->learners[i]);

		if (m != NULL)
			m->learner = true;
	}
}

bool etcd_members_load(struct etcd_members *all, struct bytes file, struct v2_keys *keys)
{
	Etcd__SnapFile *outer = message_unpack(all->work, &etcd__snap_file__descriptor, file);
	Etcd__RaftSnapshot *inner = NULL;

	if (outer != NULL && outer->crc == crc32c(0, field_bytes(outer->data)))
		inner = message_unpack(all->work, &etcd__raft_snapshot__descriptor, field_bytes(outer->data));
	if (inner != NULL)
		load_stored_members(all, field_bytes(inner->data), keys);
	if (inner != NULL && inner->metadata != NULL && inner->metadata->conf_state != NULL)
		mark_raft_learners(all, inner->metadata->conf_state);
	if (all->count == 0)
		work_fail(
		    all->work, ERR_DAMAGED, "its newest .snap file has a wrong checksum, or no members");
	message_free(inner);
	message_free(outer);
	return all->work->error == ERR_OK;
}

/* --- the database --- */

static void on_known_member(void *arg, struct bytes key, struct bytes value)
{
	char *id = bytes_dup_text(key);

	(void)value;
	wire_put_u64(arg, strtoull(id, NULL, 16));
	free(id);
}

bool etcd_members_read_known(struct etcd_members *all, const struct bolt *db)
{
	return bolt_walk(db, "members", on_known_member, &all->known) &&
	       bolt_walk(db, "members_removed", on_known_member, &all->known);
}

/* --- the log --- */

static bool is_id_among(const struct buf *ids, uint64_t id)
{
	for (struct reader r = reader_of(buf_bytes(ids)); r.left > 0;)
		if (wire_get_u64(&r) == id)
			return true;
	return false;
}

/* etcd's limit of learners may have been another when it applied the change, so the database tells whether it took a second one.
 * Before 3.6 that is all it can be trusted with: its bucket keeps the members from before a restore, and may miss a promotion. */
static bool is_learner_refused(const struct etcd_members *all, uint64_t id, uint64_t others)
{
	return others > 0 && !is_id_among(&all->known, id) &&
	       (all->is_applied || others >= all->learners_max);
}

static bool is_member_refused(const struct etcd_members *all, const struct etcd_member *m)
{
	uint64_t learners = 0;

	if (is_id_among(&all->removed, m->id))
		return true;
	for (const struct etcd_member *other = all->list; other < all->list + all->count; other++) {
		if (other->id != m->id &&
		    member_urls_overlap(buf_bytes(&other->peer_urls), buf_bytes(&m->peer_urls)))
			return true;
		learners += other->learner && other->id != m->id;
	}
	return m->learner && is_learner_refused(all, m->id, learners);
}

static void apply_conf_change(struct etcd_members *all, const Etcd__ConfChange *c)
{
	struct etcd_member *old = etcd_members_find(all, c->member_id), named = { .id = c->member_id };
	const bool promotes = describe_etcd_member(&named, field_bytes(c->context));

	if (old == NULL) {
		if ((c->type == ADD_VOTER || c->type == ADD_LEARNER) && !promotes &&
		    !is_member_refused(all, &named))
			add_etcd_member(all, &named);
	} else if (c->type == REMOVE_MEMBER && old->id == all->staying) {
		old->leaves = true;
	} else if (c->type == REMOVE_MEMBER) {
		wire_put_u64(&all->removed, old->id);
		free_etcd_member(old);
		*old = all->list[--all->count];
	} else if (c->type == UPDATE_MEMBER && named.peer_urls.size > 0 && !is_member_refused(all, &named)) {
		buf_clear(&old->peer_urls);
		buf_append(&old->peer_urls, buf_bytes(&named.peer_urls));
	} else if (promotes) {
		old->learner = false;
	}
	free_etcd_member(&named);
}

bool etcd_members_change(struct etcd_members *all, struct bytes encoded)
{
	Etcd__ConfChange *c = message_unpack(all->work, &etcd__conf_change__descriptor, encoded);

	if (c != NULL)
		apply_conf_change(all, c);
	message_free(c);
	return all->work->error == ERR_OK;
}

void etcd_members_publish(struct etcd_members *all, const Etcd__MemberEntry *entry)
{
	const Etcd__AttributesRequest *q = entry->attributes;
	struct etcd_member *m;

	if (q != NULL && q->attributes != NULL && (m = etcd_members_find(all, q->member_id)) != NULL) {
		buf_clear(&m->name);
		buf_append_text(&m->name, q->attributes->name);
		buf_clear(&m->client_urls);
		for (size_t i = 0; i < q->attributes->n_client_urls; i++)
			add_url(&m->client_urls, bytes_text(q->attributes->client_urls[i]));
	} else if (entry->method.len > 0 &&
		   bytes_begins(field_bytes(entry->path), bytes_text(MEMBERS_PATH))) {
		char *path = bytes_dup_text(field_bytes(entry->path));

		if ((m = etcd_members_find(all, strtoull(path + strlen(MEMBERS_PATH), NULL, 16))) != NULL)
			describe_etcd_member(m, field_bytes(entry->value));
		free(path);
	}
}
