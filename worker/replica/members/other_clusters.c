#include "worker/replica/members/other_clusters.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/crc.h"
#include "common/report/log.h"
#include "worker/replica/members/late_call.h"

/* When a warning is outdated. A node that still believes in a member dials it every second. */
#define FORGET_MS 30000
/* An address in `join` that belongs to another cluster is asked only once a minute. */
#define FORGET_JOIN_MS 180000
/* A warning only after this time: if another cluster is asked to add this node, its leader dials it for 2 s. */
#define CALLS_MS 5000

enum warning {
	WARNING_JOIN, /* an address in the options belongs to another cluster */
	WARNING_MEMBER, /* a member's address does */
	WARNING_CALLER, /* a node of another cluster takes this one for a member */
};

#define WARNINGS_MAX 8

struct warning_note {
	enum warning kind;
	uint64_t cluster; /* the other cluster; 0: this note is unused */
	char *text;
	struct instant first, last; /* when the problem was first and last seen */
	bool said;
	uint32_t place; /* WARNING_JOIN: a checksum of the address */
	bool is_sibling; /* both clusters have the same parent */
};

struct other_clusters {
	struct warning_note warnings[WARNINGS_MAX];
	struct displacement {
		uint64_t config; /* the index of the configuration whose members the bits stand for */
		uint32_t voters; /* another cluster answers at their addresses */
		uint32_t mismatches; /* and shows its clients another id */
		bool said;
	} displaced;
};

void other_clusters_init(struct replica *r)
{
	r->other_clusters = xcalloc(1, sizeof(*r->other_clusters));
}

void other_clusters_fini(struct replica *r)
{
	for (size_t i = 0; i < WARNINGS_MAX; i++)
		free(r->other_clusters->warnings[i].text);
}

static bool is_over(const struct replica *r, const struct warning_note *n)
{
	struct span keep = span_ms(n->kind == WARNING_JOIN ? FORGET_JOIN_MS : FORGET_MS);

	return n->cluster == 0 || instant_between(n->last, r->now).ns > keep.ns;
}

void other_clusters_put_warnings(const struct replica *r, struct buf *out)
{
	for (size_t i = 0; i < WARNINGS_MAX; i++)
		if (r->other_clusters->warnings[i].said && !is_over(r, &r->other_clusters->warnings[i]))
			buf_printf(out, "%s\n", r->other_clusters->warnings[i].text);
}

/* Returns the note about this cluster, or if there is none, the oldest note, which the caller overwrites. */
static struct warning_note *find_note(struct replica *r, enum warning kind, uint64_t cluster)
{
	struct warning_note *oldest = &r->other_clusters->warnings[0];

	for (size_t i = 0; i < WARNINGS_MAX; i++) {
		struct warning_note *n = &r->other_clusters->warnings[i];

		if (n->kind == kind && n->cluster == cluster)
			return n;
		if (n->last.ns < oldest->last.ns)
			oldest = n;
	}
	return oldest;
}

/* Takes `text`. It is logged once, when the problem has lasted for `after`. */
static void warn_of(struct replica *r, enum warning kind, uint64_t cluster, struct span after, char *text)
{
	struct warning_note *n = find_note(r, kind, cluster);

	if (n->kind != kind || n->cluster != cluster || is_over(r, n)) {
		free(n->text);
		*n = (struct warning_note){ .kind = kind, .cluster = cluster, .text = text, .first = r->now };
	} else {
		free(text);
	}
	n->last = r->now;
	if (!n->said && instant_between(n->first, r->now).ns >= after.ns) {
		log_warnx("%s", n->text);
		n->said = true;
	}
}

/* Returns NULL if there is no such warning, or if it is over. */
static struct warning_note *find_warning(struct replica *r, enum warning kind, uint64_t cluster)
{
	struct warning_note *n = find_note(r, kind, cluster);

	return n->kind == kind && n->cluster == cluster && !is_over(r, n) ? n : NULL;
}

/* A cluster at a member's address has a warning of its own, which does not advise emptying this node first. */
void other_clusters_found(
    struct replica *r, const char *option, const char *address, uint64_t cluster, uint64_t parent)
{
	const bool is_sibling = parent != 0 && parent == r->parent;
	const uint32_t place = crc32c(0, bytes_text(address));
	struct warning_note *n;

	for (n = r->other_clusters->warnings; n < r->other_clusters->warnings + WARNINGS_MAX; n++)
		if (n->kind == WARNING_JOIN && n->place == place && n->cluster != cluster)
			n->cluster = 0;
	if (cluster == 0 || cluster == r->identity.cluster ||
	    find_warning(r, WARNING_MEMBER, cluster) != NULL)
		return;
	warn_of(r, WARNING_JOIN, cluster, span_ms(0),
	    xasprintf("this node belongs to the cluster %016" PRIx64
		      ", but the address %s in %s belongs to another cluster, %016" PRIx64
		      ": if they were meant to be one cluster, stop this node, empty its data directory and "
		      "start it with %s (the data written to it is lost), or do that to the other cluster's "
		      "nodes; otherwise remove that address from %s%s",
		r->identity.cluster, address, option, cluster,
		r->o.peer_urls[0] != '\0' ? "--initial-cluster-state=existing, after etcdctl member add"
					  : join_flag(r),
		strchr(option, ' ') != NULL ? strchr(option, ' ') + 1 : option,
		is_sibling ? ". Both were restored from the same cluster, and each accepts writes" : ""));
	n = find_note(r, WARNING_JOIN, cluster);
	n->place = place;
	n->is_sibling |= is_sibling;
}

const char *other_clusters_split_brain(const struct replica *r)
{
	for (size_t i = 0; i < WARNINGS_MAX; i++)
		if (r->other_clusters->warnings[i].is_sibling && !is_over(r, &r->other_clusters->warnings[i]))
			return r->other_clusters->warnings[i].text;
	return "";
}

static bool leaves_no_majority(const struct raft_config *c, uint32_t voters)
{
	return 2 * (size_t)__builtin_popcount(voters) >= c->quorum.incoming.count;
}

/* Bitnami's scripts delete this member's data on etcd's words for a mismatch. So one stray node is no reason for them, and neither is
 * a cluster that was founded again under the same id: this member may have the only copy of the old data. */
static void log_displacement(struct replica *r, size_t voter, uint64_t their_id)
{
	const struct raft_config *c = raft_config(r->raft);
	struct displacement *d = &r->other_clusters->displaced;

	if (d->config != c->index)
		*d = (struct displacement){ .config = c->index };
	d->voters |= UINT32_C(1) << voter;
	if (their_id != 0 && their_id != c->cluster_id)
		d->mismatches |= UINT32_C(1) << voter;
	if (d->said || !leaves_no_majority(c, d->voters) || raft_view(r->raft).leader != 0)
		return;
	d->said = true;
	if (leaves_no_majority(c, d->mismatches))
		log_warn_of("cluster ID mismatch",
		    "the other members belong to the cluster %" PRIx64 ", and this one to %" PRIx64, their_id,
		    c->cluster_id);
	else
		log_info("established TCP streaming connection with remote peer, but the peer belongs to "
			 "another cluster; this member keeps its data");
}

static void warn_of_member(struct replica *r, const struct peer_hello *hello, struct bytes dialed)
{
	const struct raft_config *c = raft_config(r->raft);
	struct warning_note *of_join;
	struct raft_member m;

	for (size_t i = 0; i < c->count; i++) {
		if (!raft_config_find(c, c->members[i], &m) || !bytes_equal(m.peer, dialed))
			continue;
		if ((of_join = find_warning(r, WARNING_JOIN, hello->cluster)) != NULL)
			of_join->cluster = 0;
		if (r->o.peer_urls[0] != '\0' && (m.roles & RAFT_VOTER) != 0)
			log_displacement(r, i, hello->listed_cluster);
		warn_of(r, WARNING_MEMBER, hello->cluster, span_ms(0),
		    xasprintf("the node at %.*s, where this cluster, %016" PRIx64
			      ", has its member %.*s, belongs to another cluster, %016" PRIx64
			      ": if that cluster was recovered or restored, empty this node's data directory "
			      "and add this node there; if that node lost its data directory and formed a "
			      "cluster of its own, stop it, empty its data directory and start it with %s "
			      "(the data written to it is lost)",
			(int)dialed.size, (const char *)dialed.data, r->identity.cluster, (int)m.id.size,
			(const char *)m.id.data, hello->cluster, join_flag(r)));
	}
}

static void warn_of_caller(struct replica *r, const struct peer_hello *hello)
{
	warn_of(r, WARNING_CALLER, hello->cluster, span_ms(CALLS_MS),
	    xasprintf("the node %.*s at %.*s treats this node as a member of its cluster, %016" PRIx64
		      ", but this node belongs to another cluster, %016" PRIx64
		      ": if this node was recovered or restored, keep it, and empty the other node's data "
		      "directory; if this node lost its data directory and formed a cluster of its own, stop "
		      "it, empty its data directory and start it with %s (the data written to it is lost); "
		      "otherwise remove it from that node's cluster",
		(int)hello->id.size, (const char *)hello->id.data, (int)hello->peer.size,
		(const char *)hello->peer.data, hello->cluster, r->identity.cluster, join_flag(r)));
}

void other_clusters_hello(struct replica *r, const struct peer_hello *hello, const struct bytes *dialed)
{
	if (!takes_part(r))
		return;
	if (dialed != NULL)
		warn_of_member(r, hello, *dialed);
	else if (!late_call_hear(r, hello))
		warn_of_caller(r, hello);
}
