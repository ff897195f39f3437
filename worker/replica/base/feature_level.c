#include "worker/replica/base/feature_level.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sysexits.h>

#include "common/report/log.h"
#include "worker/replica/base/nodes.h"

#define ADVICE "upgrade this node and start it again with its existing data"

/* ---- what this version doesn't know ---- */

enum err level_check_state(const struct replica *r, unsigned level)
{
	if (level <= r->o.level_most)
		return ERR_OK;
	log_errorx("the state of this node has feature level %u, but this version (%s) supports feature "
		   "levels only up to %u: " ADVICE,
	    level, r->o.build, r->o.level_most);
	return ERR_VERSION;
}

/* Describes what this version doesn't know about the entry; the caller frees the text. NULL if it knows the entry. */
static char *describe_unknown(const struct replica *r, const struct entry *e)
{
	struct raft_members members;

	switch (e->type) {
	case ENTRY_NOOP:
	case ENTRY_WRITE:
		return NULL;
	case ENTRY_CONFIG:
		members = raft_members_of(blob_bytes(e->data));
		if (members.later)
			return xasprintf(
			    "its configuration at index %" PRIu64 " has an unknown format", e->pos.index);
		if (members.level <= r->o.level_most)
			return NULL;
		return xasprintf("its configuration at index %" PRIu64 " raises the feature level to %u",
		    e->pos.index, members.level);
	}
	return xasprintf(
	    "its entry at index %" PRIu64 " has the unknown type %d", e->pos.index, (int)e->type);
}

/* Does this version know all these entries? If not, *why is a sentence, which the caller frees. */
static bool are_known(const struct replica *r, const struct entries *list, const char *whose, char **why)
{
	char *what = NULL;

	for (size_t i = 0; i < list->count && what == NULL; i++)
		what = describe_unknown(r, &list->data[i]);
	*why = what == NULL ? NULL
			    : xasprintf("%s can't be applied: %s; this version (%s) supports feature levels "
					"only up to %u: " ADVICE,
				  whose, what, r->o.build, r->o.level_most);
	free(what);
	return *why == NULL;
}

bool level_knows(struct replica *r, const struct entries *list)
{
	char *why;
	bool known = are_known(r, list, "the leader's log", &why);

	if (!known)
		fail_with(r, EX_CONFIG, why);
	free(why);
	return known;
}

enum err level_check_log(const struct replica *r, const struct entries *list)
{
	char *why;
	bool known = are_known(r, list, "this node's log", &why);

	if (!known)
		log_errorx("%s", why);
	free(why);
	return known ? ERR_OK : ERR_VERSION;
}

void level_stop_at_image(struct replica *r, const char *why)
{
	char *sentence = xasprintf("the leader's snapshot can't be used: %s; this version (%s) supports "
				   "feature levels only up to %u: " ADVICE,
	    why, r->o.build, r->o.level_most);

	fail_with(r, EX_CONFIG, sentence);
	free(sentence);
}

/* ---- what an operation needs ---- */

unsigned level_now(const struct replica *r)
{
	return r->raft == NULL ? 0 : raft_config(r->raft)->level;
}

/* The log's level decides, not the state's: it is the level that the state will have when it applies an entry
 * proposed now. An operation that no level allows passes here and is refused when it is applied. */
bool level_lacks(const struct replica *r, struct bytes txn)
{
	return level_now(r) < r->o.level_most && kv_txn_check(txn, true, level_now(r)) != ERR_OK &&
	       kv_txn_check(txn, true, r->o.level_most) == ERR_OK;
}

bool level_is_beyond(const struct replica *r, uint64_t incarnation, unsigned level)
{
	const struct node *a = level == 0 || incarnation == 0 ? NULL : node_find(r, incarnation);

	return a != NULL && a->level < level;
}

/* A configuration of level 0 doesn't contain the members' levels, so their last hello to this node counts. From level
 * 1 on the log has them, and all nodes see the same. */
unsigned level_announced(const struct replica *r, const struct raft_member *m)
{
	const struct node *a;

	if (level_now(r) > 0)
		return m->level;
	if (m->incarnation == r->identity.incarnation)
		return r->o.level_most;
	a = node_find(r, m->incarnation);
	return a == NULL ? 0 : a->level;
}

void level_put_missing(const struct replica *r, unsigned level, struct buf *out)
{
	const struct raft_config *c = raft_config(r->raft);
	const char *between = "";

	for (size_t i = 0; i < c->count; i++) {
		const struct node *a = node_find(r, c->members[i]);
		struct raft_member m;

		if (!raft_config_find(c, c->members[i], &m) || level_announced(r, &m) >= level)
			continue;
		buf_printf(out, "%s%.*s ", between, (int)m.id.size, (const char *)m.id.data);
		if (a != NULL)
			buf_printf(out, "runs %s, which knows level %u", a->build, level_announced(r, &m));
		else if (level_now(r) > 0)
			buf_printf(out, "is not connected, and last knew level %u", m.level);
		else
			buf_append_text(out, "has not been heard from");
		between = "; ";
	}
}

char *level_refusal(const struct replica *r, unsigned needed)
{
	struct buf text = { 0 };
	char *made;

	buf_printf(&text,
	    "this needs feature level %u; the cluster stays at %u until every member runs a version that "
	    "knows it",
	    needed, level_now(r));
	if (r->raft != NULL) {
		buf_append_text(&text, ": ");
		level_put_missing(r, needed, &text);
	}
	made = xstrdup(buf_text(&text));
	buf_free(&text);
	return made;
}
