#include "worker/replica/base/lies.h"

#include <inttypes.h>

#include "common/report/log.h"
#include "common/ipc/member.h"
#include "worker/replica/base/nodes.h"

#define LINES_PER_MINUTE 10
/* More than all members need with their longest texts, and less than the identity file may hold. */
#define CONFIG_BYTES_MAX (256 * 1024)
/* Of a command without its operation. With the largest operation, its entry still fits into a frame. */
#define ENVELOPE_BYTES_MAX (32 * 1024)

/* ---- members ---- */

static const char *find_text_lie(struct bytes id, struct bytes peer, struct bytes http)
{
	if (id.size > PEER_TEXT_BYTES_MAX || peer.size > PEER_TEXT_BYTES_MAX ||
	    http.size > PEER_TEXT_BYTES_MAX)
		return "the id or an address of a member is too long";
	return NULL;
}

static bool is_later_config(const struct replica *r, struct bytes data)
{
	struct raft_members all = raft_members_of(data);

	return all.later || all.level > r->o.level_most;
}

static bool is_readable_config(struct bytes data)
{
	struct blob *copy = blob_new(data);
	struct raft_config c;
	bool readable = raft_config_get(&c, 1, copy);

	raft_config_free(&c);
	blob_unref(copy);
	return readable;
}

static const char *find_config_lie(const struct replica *r, struct bytes data)
{
	struct raft_members all = raft_members_of(data);
	struct raft_member m;
	const char *lie = NULL;

	if (data.size > CONFIG_BYTES_MAX)
		return "its configuration is too long";
	/* This version can't judge it. The node asks for an upgrade instead (feature_level.h). */
	if (is_later_config(r, data))
		return NULL;
	if (!is_readable_config(data))
		return "its configuration is malformed";
	while (lie == NULL && raft_members_next(&all, &m))
		if ((lie = find_text_lie(m.id, m.peer, m.http)) == NULL)
			lie = find_text_lie(m.id, m.listing.peer_urls, m.listing.client_urls);
	return lie;
}

static const char *find_change_lie(struct bytes what)
{
	struct reader reader = reader_of(what);
	struct member_change c;

	if (what.size > CONFIG_BYTES_MAX || !member_change_get(&reader, &c))
		return "its membership change is malformed";
	if (c.peer_urls.size > MEMBER_URLS_BYTES_MAX || (c.kind == MEMBER_RESERVE && c.member_id == 0))
		return "its membership change has URLs that are too long, or no member id";
	return find_text_lie(c.id, c.peer, c.http);
}

static const char *find_gone_lie(const struct replica *r, const struct peer_gone *m)
{
	const struct raft_config *c;
	uint64_t known;

	if (!takes_part(r))
		return NULL;
	c = raft_config_committed(r->raft);
	/* A node that has lost its state may have lost the later configurations with it. */
	known = r->quarantined != NULL ? c->index : raft_view(r->raft).commit;
	if (m->index <= known && raft_config_has(c, r->identity.incarnation))
		return "this node has committed that index, and is still a member";
	return NULL;
}

/* ---- who may say what ---- */

/* May a node without a cluster send it? Unknown types of later versions pass. */
static bool is_for_anybody(enum peer_type type)
{
	return type == PEER_FORM_ASK || type == PEER_ASK || type == PEER_TELL || type == PEER_TAKEOVER ||
	       type == PEER_PLEDGE || type == PEER_JOIN || peer_type_name(type) == NULL;
}

static const char *find_cluster_lie(const struct replica *r, uint64_t from, uint64_t cluster)
{
	const struct node *n = node_find(r, from);

	if (cluster == 0 || (n != NULL && n->connected && n->sends_for != cluster))
		return "it names a different cluster from the sender's handshake";
	return NULL;
}

static const char *find_founding_lie(
    const struct replica *r, uint64_t from, uint64_t cluster, struct bytes founding)
{
	const char *lie = find_cluster_lie(r, from, cluster);

	return lie != NULL ? lie : find_config_lie(r, founding);
}

static const char *find_index_lie(uint64_t index)
{
	return index > RAFT_COUNTER_MAX ? "its index is out of range" : NULL;
}

/* For messages that only the leader of `term` sends. */
static const char *find_leading_lie(const struct replica *r, uint64_t from, uint64_t term)
{
	return r->raft == NULL ? NULL : raft_find_leader_lie(r->raft, from, term);
}

static const char *find_agreed_lie(const struct replica *r, uint64_t from, const struct peer_agreed *m)
{
	const char *lie = find_index_lie(m->index > m->disputed ? m->index : m->disputed);

	return lie != NULL ? lie : find_leading_lie(r, from, m->term);
}

static const char *find_lost_config_lie(const struct replica *r, const struct peer_config_tell *m)
{
	if (m->index == 0 || m->index > m->base)
		return "its configuration was not in force at that index";
	return find_config_lie(r, m->data);
}

/* ---- requests ---- */

static const char *find_forward_lie(uint64_t from, const struct peer_forward *m)
{
	struct reader reader = reader_of(m->command);
	struct kv_command c;

	if (!kv_command_get(&reader, &c) || m->command.size - c.txn.size > ENVELOPE_BYTES_MAX)
		return "its command is malformed";
	if (c.origin_incarnation != from || c.origin_number != m->number)
		return "its command has another origin";
	return NULL;
}

static const char *find_ask_lie(const struct peer_ask *m)
{
	return m->kind == REQUEST_CHANGE ? find_change_lie(m->operation) : NULL;
}

static const char *find_refuse_lie(const struct replica *r, uint64_t from, const struct peer_refuse *m)
{
	return m->error == ERR_OK ? "it names no error" : find_leading_lie(r, from, m->term);
}

/* ---- messages ---- */

const char *lies_in_frame(const struct replica *r, uint64_t from, struct bytes frame)
{
	struct reader reader = reader_of(frame);
	enum peer_type type = (enum peer_type)wire_get_u8(&reader);
	const struct node *n = node_find(r, from);

	if (n != NULL && n->connected && n->sends_for == 0 && !is_for_anybody(type))
		return "the sender belongs to no cluster";
	switch (type) {
#define CHECK(NAME, name, lie)                                                                               \
	case PEER_##NAME: {                                                                                  \
		struct peer_##name m;                                                                        \
                                                                                                             \
		return peer_##name##_get(&reader, &m) ? lie : NULL;                                          \
	}
		CHECK(FORWARD, forward, find_forward_lie(from, &m))
		CHECK(REFUSE, refuse, find_refuse_lie(r, from, &m))
		CHECK(ASK, ask, find_ask_lie(&m))
		CHECK(FORM, form, find_founding_lie(r, from, m.cluster, m.founding))
		CHECK(ADOPT, adopt, find_founding_lie(r, from, m.cluster, m.founding))
		CHECK(CLAIM, claim, find_cluster_lie(r, from, m.cluster))
		CHECK(GONE, gone, find_gone_lie(r, &m))
		CHECK(CHANGE, change, find_change_lie(m.what))
		CHECK(CHANGED, changed, find_leading_lie(r, from, m.term))
		CHECK(HASH, hash, find_index_lie(m.index))
		CHECK(AGREED, agreed, find_agreed_lie(r, from, &m))
		CHECK(IMAGE, image, find_leading_lie(r, from, m.term))
		CHECK(IMAGE_ACK, image_ack, find_index_lie(m.index))
		CHECK(ROOM, room, find_index_lie(m.index))
		CHECK(CLOCK, clock, find_index_lie(m.last))
		CHECK(DISPUTED, disputed, find_index_lie(m.index))
		CHECK(CONFIG_ASK, config_ask, find_index_lie(m.base))
		CHECK(CONFIG_TELL, config_tell, find_lost_config_lie(r, &m))
#undef CHECK
	case PEER_HELLO:
	case PEER_SPARE: /* a node that waits for it has no replica */
	case PEER_PIECE:
		return "it is not expected here";
	case PEER_RAFT: /* lies_in_raft() */
	case PEER_TELL: /* on_tell() knows who was asked */
	case PEER_BACKED_UP:
	case PEER_FORM_ASK:
	case PEER_PLEDGE:
	case PEER_JOIN:
	case PEER_JOIN_DENIED:
	case PEER_LOGIN_KEY:
	case PEER_TAKEOVER:
	case PEER_SHIPPED:
	case PEER_COMPACTED:
	case PEER_VITALS:
	case PEER_TRANSFER:
		break;
	}
	return NULL;
}

const char *lies_in_raft(const struct replica *r, uint64_t from, const struct raft_message *m)
{
	const char *lie;

	if (m->from != from || m->to != r->identity.incarnation)
		return "it names another sender or receiver";
	if (!takes_part(r))
		return NULL;
	lie = raft_find_lie(r->raft, m);
	for (size_t i = 0; lie == NULL && m->type == RAFT_APPEND && i < m->append.entries.count; i++)
		if (m->append.entries.data[i].type == ENTRY_CONFIG)
			lie = find_config_lie(r, blob_bytes(m->append.entries.data[i].data));
	return lie;
}

const char *lies_in_image(const struct replica *r, const struct raft_image *image)
{
	const char *lie = raft_find_image_lie(r->raft, image);

	/* A real image of a later version says so in its head, and does not get here. */
	if (is_later_config(r, blob_bytes(image->config)))
		return "its configuration has a higher feature level than its state";
	return lie != NULL ? lie : find_config_lie(r, blob_bytes(image->config));
}

static void log_dropped(
    const struct replica *r, const char *verb, uint64_t from, const char *what, const char *why)
{
	const struct node *n = node_find(r, from);

	log_warnx("%s a message from %s: %s type=%s from=%016" PRIx64, verb,
	    n != NULL ? n->id : "an unknown node", why, what, from);
}

void lies_refuse(struct replica *r, uint64_t from, const char *what, const char *why)
{
	metric_add(r->metrics->peer_refused_messages_total, 1);
	r->last_lie = why;
	if (log_limit_allows(&r->lie_lines, r->now, LINES_PER_MINUTE))
		log_dropped(r, "refused", from, what, why);
}

void lies_doubt(struct replica *r, uint64_t from, const char *what, const char *why)
{
	if (log_limit_allows(&r->doubt_lines, r->now, LINES_PER_MINUTE))
		log_dropped(r, "ignored", from, what, why);
}
