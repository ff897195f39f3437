#include "common/report/status_json.h"

#include <string.h>

#include "common/text/text.h"

static json_t *text_json(struct bytes text)
{
	json_t *made = json_stringn(text.size > 0 ? (const char *)text.data : "", text.size);

	return made != NULL ? made : json_null();
}

static json_t *number_json(uint64_t number)
{
	return number != UINT64_MAX ? json_integer((json_int_t)number) : json_null();
}

/* These are strings, because numbers in JavaScript can't hold 64 bits. */
static json_t *hex_json(uint64_t high, const uint64_t *low)
{
	struct buf text = { 0 };
	json_t *made;

	text_put_hex64(&text, high);
	if (low != NULL)
		text_put_hex64(&text, *low);
	made = json_stringn((const char *)text.data, text.size);
	buf_free(&text);
	return made;
}

/* Returns how many entries of the leader's log the member may still lack. Only the leader knows `match`. */
static uint64_t lag_of(const struct status_member *m, const struct status_node *n)
{
	return m->match < n->last ? n->last - m->match : 0;
}

/* Explains why this node does not know the lag. */
static const char *lag_why(const struct status_node *n)
{
	return n->leader != 0 ? "only the leader knows it; ask its /v1/status"
			      : "no leader is known, and only a leader would know it";
}

static void add_placement(json_t *object, const struct status_node *n, uint64_t incarnation)
{
	struct status_placement p = { 0 };
	bool is_known = false;

	for (struct reader r = reader_of(n->placements);
	    !is_known && r.left > 0 && status_placement_get(&r, &p);)
		is_known = p.incarnation == incarnation;
	json_object_set_new(object, "priority", is_known ? json_integer(p.priority) : json_null());
	json_object_set_new(object, "zone", is_known && p.zone.size > 0 ? doc_sentence(p.zone) : json_null());
}

static json_t *member_json(const struct status_member *m, const struct status_node *n)
{
	bool leads = n->role == ROLE_LEADER;
	json_t *object = json_object();

	json_object_set_new(object, "id", text_json(m->id));
	json_object_set_new(object, "incarnation", hex_json(m->incarnation, NULL));
	json_object_set_new(object, "peer", text_json(m->peer));
	json_object_set_new(object, "http", text_json(m->http));
	json_object_set_new(object, "role", json_string(m->voter != 0 ? "voter" : "learner"));
	json_object_set_new(object, "leader", json_boolean(m->incarnation == n->leader));
	json_object_set_new(object, "connected", json_boolean(m->connected != 0));
	json_object_set_new(object, "match", number_json(leads ? m->match : UINT64_MAX));
	json_object_set_new(object, "lag", number_json(leads ? lag_of(m, n) : UINT64_MAX));
	if (!leads)
		json_object_set_new(object, "lag_why", json_string(lag_why(n)));
	json_object_set_new(object, "contact_ms", number_json(leads ? m->contact_ms : UINT64_MAX));
	json_object_set_new(object, "feature_level_most", number_json(m->level_most));
	json_object_set_new(object, "version", m->build.size > 0 ? text_json(m->build) : json_null());
	add_placement(object, n, m->incarnation);
	return object;
}

json_t *status_members_json(const struct status_node *n)
{
	struct reader r = reader_of(n->members);
	json_t *array = json_array();
	struct status_member m;

	while (r.left > 0 && status_member_get(&r, &m))
		json_array_append_new(array, member_json(&m, n));
	return array;
}

json_t *status_leader_json(const struct status_node *n)
{
	struct reader r = reader_of(n->members);
	struct status_member m;

	while (n->leader != 0 && r.left > 0 && status_member_get(&r, &m))
		if (m.incarnation == n->leader)
			return json_pack("{s:o, s:o, s:o}", "id", text_json(m.id), "peer", text_json(m.peer),
			    "http", text_json(m.http));
	return json_null();
}

json_t *status_problem_json(const struct status_node *n)
{
	return n->foreign.size > 0 ? doc_sentence(n->foreign) : json_null();
}

static void add_place(json_t *document, const struct status_node *n)
{
	json_object_set_new(document, "node", text_json(n->id));
	json_object_set_new(document, "peer", text_json(n->peer));
	json_object_set_new(document, "http", text_json(n->http));
	json_object_set_new(document, "incarnation", hex_json(n->incarnation, NULL));
	json_object_set_new(document, "cluster", n->cluster != 0 ? hex_json(n->cluster, NULL) : json_null());
	json_object_set_new(document, "starts", number_json(n->start));
	json_object_set_new(document, "role", json_string(node_role_name((enum node_role)n->role)));
	json_object_set_new(document, "term", number_json(n->term));
	json_object_set_new(document, "leader", status_leader_json(n));
	json_object_set_new(document, "leader_age_ms", number_json(n->leader_age_ms));
	json_object_set_new(document, "confirmed", json_boolean(n->confirmed != 0));
	if (n->role == ROLE_LEADER)
		json_object_set_new(document, "leading_ms", number_json(n->leading_ms));
	add_placement(document, n, n->incarnation);
	json_object_set_new(document, "caught_up", json_boolean(n->caught_up != 0));
	json_object_set_new(document, "problem", status_problem_json(n));
	if (n->lost_writes)
		json_object_set_new(document, "lost_writes", json_true());
	if (n->parent != 0)
		json_object_set_new(document, "restored_from", hex_json(n->parent, NULL));
	if (n->split_brain.size > 0)
		json_object_set_new(document, "split_brain", doc_sentence(n->split_brain));
	if (n->too_old.size > 0)
		json_object_set_new(document, "too_old", doc_sentence(n->too_old));
}

bool status_next_warning(struct bytes *left, struct bytes *sentence)
{
	if (!bytes_has(*left, '\n'))
		return false;
	*sentence = bytes_cut(left, '\n');
	return true;
}

static json_t *warnings_json(const struct status_node *n)
{
	struct bytes left = n->warnings, sentence;
	json_t *array = json_array();

	while (status_next_warning(&left, &sentence))
		json_array_append_new(array, doc_sentence(sentence));
	return array;
}

static json_t *agreed_json(const struct status_node *n)
{
	if (n->agreed == 0)
		return json_null();
	/* "revision" is the name that version 0.1 has for this index. */
	return json_pack("{s:o, s:o, s:o}", "index", number_json(n->agreed), "revision",
	    number_json(n->agreed), "hash", hex_json(n->agreed_high, &n->agreed_low));
}

static const char *backup_record_name(enum backup_record record)
{
	switch (record) {
	case BACKUP_NEVER:
		return "never";
	case BACKUP_DISMISSED:
		return "dismissed";
	case BACKUP_SCHEDULED:
		return "scheduled";
	case BACKUP_CONTINUOUS:
		break;
	}
	return "continuous";
}

json_t *status_json(const struct status_node *n, uint64_t revision)
{
	json_t *document = json_object();

	add_place(document, n);
	json_object_set_new(document, "warnings", warnings_json(n));
	json_object_set_new(document, "revision", number_json(revision));
	json_object_set_new(document, "commit", number_json(n->commit));
	json_object_set_new(document, "applied", number_json(n->applied));
	json_object_set_new(
	    document, "lag", number_json(n->commit > n->applied ? n->commit - n->applied : 0));
	json_object_set_new(document, "hash", hex_json(n->hash_high, &n->hash_low));
	json_object_set_new(document, "agreed", agreed_json(n));
	json_object_set_new(document, "disputed", n->disputed != 0 ? number_json(n->disputed) : json_null());
	json_object_set_new(
	    document, "quarantined", n->quarantined.size > 0 ? doc_sentence(n->quarantined) : json_null());
	json_object_set_new(document, "first", number_json(n->first));
	json_object_set_new(document, "last", number_json(n->last));
	json_object_set_new(document, "log_bytes", number_json(n->log_bytes));
	json_object_set_new(document, "requests", number_json(n->requests));
	json_object_set_new(document, "full", json_boolean(n->full != 0));
	json_object_set_new(document, "alarm", json_boolean(n->alarm != 0));
	json_object_set_new(document, "free_bytes", number_json(n->free_bytes));
	json_object_set_new(document, "free_mark", number_json(n->free_mark));
	json_object_set_new(document, "ballast_bytes", number_json(n->ballast));
	json_object_set_new(document, "ballast_whole", number_json(n->ballast_whole));
	json_object_set_new(document, "feature_level", number_json(n->level));
	json_object_set_new(document, "feature_level_most", number_json(n->level_most));
	json_object_set_new(document, "access", json_boolean(n->access != 0));
	if (n->remembers_backup)
		json_object_set_new(document, "backup",
		    json_string(backup_record_name((enum backup_record)n->backup_record)));
	json_object_set_new(document, "members", status_members_json(n));
	return document;
}

json_t *status_find_member(const json_t *status, const char *id)
{
	json_t *m;

	for (size_t i = 0; (m = doc_at(status, "members", i)) != NULL; i++)
		if (strcmp(doc_text(m, "id"), id) == 0)
			break;
	return m;
}

bool status_is_foreign(const json_t *status, const json_t *view)
{
	return doc_has(status, "cluster") &&
	       strcmp(doc_text(status, "cluster"), doc_text(view, "cluster")) != 0;
}
