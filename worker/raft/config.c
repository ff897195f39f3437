#include "worker/raft/config.h"

#define WIRE_TABLE "worker/raft/config.def"
#define WIRE_PREFIX config
#include "common/wire_declare.h"
#define WIRE_TABLE "worker/raft/config.def"
#define WIRE_PREFIX config
#include "common/wire_define.h"

#define RAFT_CONFIG_FORMAT 2

void raft_member_put(struct buf *b, const struct raft_member *m)
{
	config_plain_put(b, &(struct config_plain){ m->incarnation, m->roles, m->id, m->peer, m->http });
}

void raft_config_begin(struct buf *b, unsigned level)
{
	if (level > 0)
		config_head_put(b, &(struct config_head){ 0, RAFT_CONFIG_FORMAT, (uint16_t)level });
}

void raft_config_put_founder(
    struct buf *b, unsigned level, const struct raft_member *m, struct raft_founding f)
{
	const struct config_full full = { m->incarnation, m->roles, m->id, m->peer, m->http, m->start,
		(uint16_t)m->level };
	const struct raft_listing *l = &m->listing;
	size_t at = b->size;

	if (level == 0) {
		raft_member_put(b, m);
		return;
	}
	wire_put_u32(b, 0);
	config_full_put(b, &full);
	if (level >= RAFT_LEVEL_LISTINGS)
		config_listing_put(b, &(struct config_listing){ l->member_id, l->cluster_id, l->peer_urls,
					  l->client_urls, l->unstarted });
	if (f.first_admins.size > 0 || f.settings != 0)
		config_founder_put(b, &(struct config_founder){ f.first_admins });
	if (f.settings != 0)
		config_settings_put(b, &(struct config_settings){ f.settings });
	wire_store_u32(b->data + at, (uint32_t)(b->size - at - 4));
}

void raft_config_put(struct buf *b, unsigned level, const struct raft_member *m)
{
	raft_config_put_founder(b, level, m, (struct raft_founding){ 0 });
}

struct raft_members raft_members_of(struct bytes data)
{
	struct raft_members m = { .r = reader_of(data) };
	struct reader peek = m.r;
	struct config_head head;

	/* Data of level 0 begins with an incarnation, which is never 0. The head begins with 0. */
	if (wire_get_u64(&peek) != 0 || peek.bad)
		return m;
	if (!config_head_get(&m.r, &head))
		return m;
	m.level = head.level;
	m.later = head.format != RAFT_CONFIG_FORMAT;
	m.r.bad = m.later || head.level == 0;
	return m;
}

static bool next_plain(struct reader *r, struct raft_member *out)
{
	struct config_plain m;

	if (!config_plain_get(r, &m))
		return false;
	*out = (struct raft_member){ m.incarnation, m.roles, m.id, m.peer, m.http, 0, 0, { 0 } };
	return true;
}

/* Fields that a later version has appended to a member are ignored. */
static bool next_full(struct reader *r, unsigned level, struct raft_member *out)
{
	struct reader one = reader_of(wire_get_bytes(r));
	struct config_listing l = { 0 };
	struct config_full m;

	if (r->bad || !config_full_get(&one, &m) ||
	    (level >= RAFT_LEVEL_LISTINGS && !config_listing_get(&one, &l))) {
		r->bad = true;
		return false;
	}
	*out = (struct raft_member){ m.incarnation, m.roles, m.id, m.peer, m.http, m.start, m.level,
		{ l.member_id, l.cluster_id, l.peer_urls, l.client_urls, l.unstarted != 0 } };
	return true;
}

bool raft_members_next(struct raft_members *of, struct raft_member *out)
{
	if (of->r.bad || of->r.left == 0)
		return false;
	return of->level == 0 ? next_plain(&of->r, out) : next_full(&of->r, of->level, out);
}

struct raft_founding raft_founding_of(struct bytes founding)
{
	struct raft_members all = raft_members_of(founding);
	struct reader first = reader_of(wire_get_bytes(&all.r));
	struct config_founder f;
	struct config_settings s;

	if (all.level >= RAFT_LEVEL_FIRST_ADMINS && config_full_get(&first, &(struct config_full){ 0 }) &&
	    config_listing_get(&first, &(struct config_listing){ 0 }) && config_founder_get(&first, &f))
		return (struct raft_founding){ f.first_admins, config_settings_get(&first, &s) ? s.bits : 0 };
	return (struct raft_founding){ 0 };
}

static bool roles_are_known(unsigned roles)
{
	unsigned voting = roles & (RAFT_VOTER | RAFT_OUTGOING | RAFT_LEARNER);

	if (roles == RAFT_GONE)
		return true;
	if (voting == 0 || (roles & ~(voting | RAFT_WANTED)) != 0)
		return false;
	return (voting & RAFT_LEARNER) != 0 ? (voting & RAFT_VOTER) == 0 : (roles & RAFT_WANTED) == 0;
}

static bool add_member(struct raft_config *c, const struct raft_member *m)
{
	struct voter_set *in = &c->quorum.incoming, *out = &c->quorum.outgoing;

	if (m->incarnation == 0 || !roles_are_known(m->roles) || raft_config_has(c, m->incarnation) ||
	    raft_config_is_gone(c, m->incarnation))
		return false;
	if (m->roles == RAFT_GONE && c->gone_count < RAFT_GONE_MAX) {
		c->gone[c->gone_count++] = m->incarnation;
		return true;
	}
	if (m->roles == RAFT_GONE || c->count == RAFT_MEMBERS_MAX)
		return false;
	c->wanted_count += (m->roles & RAFT_WANTED) != 0;
	c->cluster_id = m->listing.cluster_id;
	c->member_ids[c->count] = raft_member_id(m);
	c->members[c->count++] = m->incarnation;
	if (m->roles & RAFT_VOTER)
		in->ids[in->count++] = m->incarnation;
	if (m->roles & RAFT_OUTGOING)
		out->ids[out->count++] = m->incarnation;
	return true;
}

bool raft_config_get(struct raft_config *c, uint64_t index, struct blob *data)
{
	struct raft_members all = raft_members_of(blob_bytes(data));
	struct raft_member m;

	*c = (struct raft_config){ .index = index, .level = all.level, .data = blob_ref(data) };
	while (raft_members_next(&all, &m))
		if (!add_member(c, &m))
			all.r.bad = true;
	if (!all.r.bad && c->quorum.incoming.count > 0)
		return true;
	raft_config_free(c);
	return false;
}

void raft_config_free(struct raft_config *c)
{
	blob_unref(c->data);
	*c = (struct raft_config){ 0 };
}

bool raft_config_has(const struct raft_config *c, uint64_t id)
{
	for (size_t i = 0; i < c->count; i++)
		if (c->members[i] == id)
			return true;
	return false;
}

bool raft_config_has_name(const struct raft_config *c, struct bytes name, uint64_t except)
{
	struct raft_members all = raft_members_of(blob_bytes(c->data));
	struct raft_member m;

	while (raft_members_next(&all, &m))
		if (m.roles != RAFT_GONE && bytes_equal(m.id, name) && raft_member_id(&m) != except)
			return true;
	return false;
}

bool raft_config_is_gone(const struct raft_config *c, uint64_t id)
{
	for (size_t i = 0; i < c->gone_count; i++)
		if (c->gone[i] == id)
			return true;
	return false;
}

bool raft_config_find(const struct raft_config *c, uint64_t id, struct raft_member *out)
{
	struct raft_members all = raft_members_of(blob_bytes(c->data));

	while (raft_members_next(&all, out))
		if (out->incarnation == id)
			return true;
	return false;
}

/* New members are appended, so a successor comes last. */
bool raft_config_find_listed(const struct raft_config *c, uint64_t member_id, struct raft_member *out)
{
	for (size_t i = c->count; i-- > 0;)
		if (c->member_ids[i] == member_id)
			return raft_config_find(c, c->members[i], out);
	return false;
}
