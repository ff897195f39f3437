#ifndef CTL_SETUP_KIT_H
#define CTL_SETUP_KIT_H

#include "common/kit_names.h"
#include "ctl/setup/authorities.h"
#include "ctl/setup/hosts.h"

/*
 * A *kit* is the directory that init writes (docs/decisions/0104). Beside the CAs it has a folder for each *holder* of a certificate,
 * which is a node or a client. No list of them is kept that could drift: the folders are the list. A failure ends the process.
 */
#define KIT_ADMIN "admin"
#define KIT_PROMETHEUS "prometheus"
#define KIT_NODE_CONF "holdfast.conf"
#define KIT_CLIENT_CONF "client.conf"
/* These keep --names in each node's folder, and --days in each folder that it was given for. */
#define KIT_NAMES "names"
#define KIT_DAYS "days"
/* The printed command saves a client's token under this name. */
#define KIT_TOKEN "token"
#define KIT_ALL_CAS "all-ca.crt"
/* No host or client can have the name of this folder (shared.h). */
#define KIT_SHARED "_shared"
#define KIT_SHARED_CONF "options.conf"
#define KIT_BACKUP_KEY "backup.key"

extern const struct pair_names node_pair, client_pair;

struct holder {
	char *name; /* of its folder; for a node, the host of its peer address */
	bool is_node;
	bool is_standby; /* a node whose folder has [backup] follow, and which is no member */
	struct addr http, peer; /* that a node advertises */
	char *zone, *priority; /* for the folder of a new node (sites.h); NULL: not given */
};

struct kit {
	const char *dir; /* borrowed */
	struct holder *holders;
	size_t count, node_count;
	struct buf names; /* further hosts in the certificates of all nodes, each with a comma after it */
};

/* Returns an empty kit, with --names, and checks --days. It writes nothing. */
struct kit kit_new(const char *dir);
/* The same for an existing one, which stays locked until the process ends. */
struct kit kit_open(const char *dir);
void kit_free(struct kit *k);

/* Holders are borrowed until one is added or dropped. Only kit_find() may return NULL. None of these touches a file. */
const struct holder *kit_find(const struct kit *k, const char *name);
const struct holder *kit_must_find(const struct kit *k, const char *name);
void kit_drop(struct kit *k, const struct holder *h);
const struct holder *kit_add_node(
    struct kit *k, const struct addr *http, const struct addr *peer, bool is_standby);
const struct holder *kit_add_client(struct kit *k, const char *name);

enum kit_list {
	KIT_ENDPOINTS, /* https://HOST:PORT of the members */
	KIT_MEMBERS, /* as in [cluster] members */
	KIT_URLS, /* like the first, but with the standbys */
	KIT_TARGETS, /* the same for Prometheus */
};
/* Appends a list of the nodes, with commas. `except` may be NULL. */
void kit_put_list(const struct kit *k, enum kit_list list, const struct holder *except, struct buf *to);

static inline const struct pair_names *holder_pair(const struct holder *h)
{
	return h->is_node ? &node_pair : &client_pair;
}

static inline const struct pair_names *holder_ca(const struct holder *h)
{
	return h->is_node ? &nodes_ca : &clients_ca;
}

#endif
