#include "worker/consensus/joining/initial_cluster.h"

#include <arpa/inet.h>
#include <endian.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/ipc/member.h"
#include "common/net/addr.h"
#include "common/text/encoding.h"
#include "worker/etcdfile/directory.h"
#include "worker/kv/format/feature.h"
#include "worker/raft/config.h"
#include "worker/tls/digest.h"

struct initial_members {
	struct initial_member {
		struct bytes name, peer;
		struct buf urls;
		uint64_t id;
	} list[RAFT_MEMBERS_MAX];
	size_t count;
};

static bool refuse_initial(struct buf *why, const char *problem, struct bytes item)
{
	buf_printf(why, "--initial-cluster %s: %.*s", problem, (int)item.size, (const char *)item.data);
	return false;
}

static struct initial_member *find_initial_member(struct initial_members *all, struct bytes name)
{
	for (size_t i = 0; i < all->count; i++)
		if (bytes_equal(all->list[i].name, name))
			return &all->list[i];
	return NULL;
}

/* A name that is repeated gives its member a further URL. */
static bool add_initial_url(struct initial_members *all, struct bytes item, struct buf *why)
{
	struct bytes name, url;
	struct initial_member *m;
	struct endpoint e;

	if (!endpoint_parse_named_url(item, &name, &url, &e) || name.size > PEER_TEXT_BYTES_MAX)
		return refuse_initial(
		    why, "needs NAME=http://HOST:PORT or https://, with a name of up to 512 bytes", item);
	/* As [node] id was cleaned. */
	name = encoding_strip(name);
	if (encoding_begins_with_curly_quote(name))
		return refuse_initial(why, "has a name in typographic quotation marks", item);
	for (size_t i = 0; i < all->count; i++)
		if (bytes_equal(all->list[i].peer, e.bare) ||
		    member_urls_overlap(buf_bytes(&all->list[i].urls), url))
			return refuse_initial(why, "has a duplicate url", url);
	if ((m = find_initial_member(all, name)) == NULL) {
		if (all->count == RAFT_MEMBERS_MAX)
			return refuse_initial(why, "has more than 32 members", item);
		m = &all->list[all->count++];
		*m = (struct initial_member){ .name = name, .peer = e.bare };
	}
	buf_append_text(&m->urls, m->urls.size > 0 ? "," : "");
	buf_append(&m->urls, url);
	return m->urls.size <= MEMBER_URLS_BYTES_MAX ||
	       refuse_initial(why, "has more than 512 bytes of URLs for one member", name);
}

static int compare_urls(const void *a, const void *b)
{
	return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

static uint64_t derive_member_id(struct bytes urls, const char *token)
{
	struct bytes sorted[MEMBER_URLS_BYTES_MAX];
	struct buf text = { 0 };
	size_t count = 0;
	uint64_t id;

	while (member_urls_next(&urls, &sorted[count]))
		count++;
	qsort(sorted, count, sizeof(sorted[0]), compare_urls);
	for (size_t i = 0; i < count; i++)
		buf_append(&text, sorted[i]);
	buf_append_text(&text, token);
	id = digest_etcd_id(buf_bytes(&text));
	buf_free(&text);
	return id;
}

static int compare_member_ids(const void *a, const void *b)
{
	uint64_t x = ((const struct initial_member *)a)->id, y = ((const struct initial_member *)b)->id;

	return (x > y) - (x < y);
}

/* Sorts the members by their ids, and returns that of the cluster. */
static uint64_t derive_ids(struct initial_members *all, const char *token)
{
	uint64_t ids[RAFT_MEMBERS_MAX] = { 0 };

	for (size_t i = 0; i < all->count; i++)
		all->list[i].id = derive_member_id(buf_bytes(&all->list[i].urls), token);
	qsort(all->list, all->count, sizeof(all->list[0]), compare_member_ids);
	for (size_t i = 0; i < all->count; i++)
		ids[i] = htobe64(all->list[i].id);
	return digest_etcd_id(bytes_of(ids, all->count * sizeof(ids[0])));
}

static struct blob *encode_initial_members(const struct initial_members *all, uint64_t cluster_id)
{
	struct buf data = { 0 };
	struct blob *made;

	raft_config_begin(&data, FEATURE_LEVEL_MOST);
	for (size_t i = 0; i < all->count; i++) {
		const struct initial_member *m = &all->list[i];
		const struct raft_member voter = { .incarnation = i + 1,
			.roles = RAFT_VOTER,
			.id = m->name,
			.peer = m->peer,
			.level = FEATURE_LEVEL_MOST,
			.listing = { m->id, cluster_id, buf_bytes(&m->urls), .unstarted = true } };

		raft_config_put(&data, FEATURE_LEVEL_MOST, &voter);
	}
	made = blob_new(buf_bytes(&data));
	buf_free(&data);
	return made;
}

/* Two names may mean one host, which only the resolver knows. Two ports or two numbers do not. */
static bool may_be_advertised(struct bytes listed_url, const struct conf *c)
{
	struct endpoint listed, own;

	endpoint_parse(listed_url, &listed);
	for (struct bytes rest = bytes_text(c->etcd_peer_urls), url; member_urls_next(&rest, &url);)
		if (endpoint_parse_url(url, &own) && strcmp(own.addr.port, listed.addr.port) == 0 &&
		    (strcmp(own.addr.host, listed.addr.host) == 0 ||
			inet_addr(own.addr.host) == INADDR_NONE ||
			inet_addr(listed.addr.host) == INADDR_NONE))
			return true;
	return false;
}

static bool check_own_member(struct initial_members *all, const struct conf *c, struct buf *why)
{
	const struct initial_member *own = find_initial_member(all, bytes_text(c->node_id));

	if (own == NULL) {
		buf_printf(
		    why, "couldn't find local name \"%s\" in the initial cluster configuration", c->node_id);
		return false;
	}
	for (const struct initial_member *m = all->list; m < all->list + all->count; m++)
		if (m != own && member_urls_overlap(buf_bytes(&m->urls), bytes_text(c->etcd_peer_urls)))
			return refuse_initial(
			    why, "has this node's --initial-advertise-peer-urls under another name", m->name);
	if (!may_be_advertised(own->peer, c))
		return refuse_initial(why,
		    "gives this node an address that differs from --initial-advertise-peer-urls", own->peer);
	if (c->etcd_initial_cluster_exists && all->count == 1)
		return refuse_initial(
		    why, "must name the members of the existing cluster, but has only this node", own->name);
	return true;
}

bool initial_cluster_parse(const struct conf *c, struct initial_cluster *out, struct buf *why)
{
	struct bytes list = bytes_text(c->etcd_initial_cluster), item;
	struct initial_members all = { .count = 0 };
	bool valid = true;

	*out = (struct initial_cluster){ 0 };
	while (valid && member_urls_next(&list, &item))
		valid = item.size == 0 || add_initial_url(&all, item, why);
	if (valid && check_own_member(&all, c, why)) {
		uint64_t cluster_id = derive_ids(&all, c->etcd_initial_cluster_token);

		out->members = encode_initial_members(&all, cluster_id);
		out->member_id = find_initial_member(&all, bytes_text(c->node_id))->id;
		out->exists = c->etcd_initial_cluster_exists;
		out->is_generic =
		    all.count == 1 && strcmp(c->etcd_initial_cluster_token, "etcd-cluster") == 0;
	}
	for (size_t i = 0; i < all.count; i++)
		buf_free(&all.list[i].urls);
	return out->members != NULL;
}

/* --- the members of a takeover --- */

/* The first URL that Holdfast can dial gives the member its peer address. */
static bool find_peer_address(struct bytes urls, struct bytes *peer)
{
	struct endpoint e;

	for (struct bytes url; member_urls_next(&urls, &url);)
		if (endpoint_parse_url(url, &e)) {
			*peer = e.bare;
			return true;
		}
	return false;
}

bool initial_cluster_takes_member(const struct etcd_directory *d, size_t i)
{
	const struct etcd_member *m = &d->members.list[i];
	const struct bytes name = buf_bytes(&m->name);
	struct bytes peer;

	if (name.size > PEER_TEXT_BYTES_MAX)
		return work_fail(d->work, ERR_TOO_LARGE,
		    "member %" PRIx64
		    " needs a name of at most 512 bytes; restart etcd there with a shorter --name",
		    m->id);
	if (m->peer_urls.size > MEMBER_URLS_BYTES_MAX || m->client_urls.size > MEMBER_URLS_BYTES_MAX ||
	    !find_peer_address(buf_bytes(&m->peer_urls), &peer))
		return work_fail(d->work, ERR_TOO_LARGE,
		    "member %" PRIx64 " needs http:// or https:// URLs of at most 512 bytes in total; change "
		    "them with etcdctl member update, and with its --advertise-client-urls",
		    m->id);
	for (size_t other = 0; other < i; other++)
		if (name.size > 0 && bytes_equal(name, buf_bytes(&d->members.list[other].name)))
			return work_fail(d->work, ERR_CONFLICT,
			    "two members have the name %.*s; restart etcd with a different --name on each",
			    (int)name.size, (const char *)name.data);
	return true;
}

static void put_etcd_member(const struct etcd_directory *d, size_t i, struct buf *data)
{
	const struct etcd_member *from = &d->members.list[i];
	struct raft_member m = { .incarnation = i + 1,
		.roles = from->learner ? RAFT_LEARNER : RAFT_VOTER,
		.id = buf_bytes(&from->name),
		.level = FEATURE_LEVEL_MOST,
		.listing = { from->id, d->wal.cluster_id, buf_bytes(&from->peer_urls),
		    buf_bytes(&from->client_urls), .unstarted = true } };

	if (initial_cluster_takes_member(d, i) && find_peer_address(m.listing.peer_urls, &m.peer))
		raft_config_put(data, FEATURE_LEVEL_MOST, &m);
}

bool initial_cluster_of_etcd(
    const struct conf *c, const struct etcd_directory *d, struct initial_cluster *out)
{
	struct buf data = { 0 };
	struct raft_config config;

	raft_config_begin(&data, FEATURE_LEVEL_MOST);
	for (size_t i = 0; i < d->members.count; i++)
		put_etcd_member(d, i, &data);
	*out = (struct initial_cluster){ blob_new(buf_bytes(&data)), d->wal.member_id,
		.exists = c->etcd_initial_cluster_exists };
	buf_free(&data);
	if (raft_config_get(&config, 0, out->members))
		raft_config_free(&config);
	else
		work_fail(d->work, ERR_DAMAGED,
		    "its log has no voters; let etcd join its cluster first, or empty the directory");
	return d->work->error == ERR_OK;
}
