#ifndef WORKER_SIGNON_KEYRING_H
#define WORKER_SIGNON_KEYRING_H

#include "common/ipc/ipc.h"
#include "worker/kv/access/principals.h"
#include "worker/worker.h"

/*
 * Keeps the keys of all issuers current, for the HTTP workers. It fetches them every [access] keys_refresh, whenever an issuer is
 * written, and on request, but at most once in KEYRING_GAP_MS. Each fetch has a thread of its own, so no issuer waits for another.
 * The last good keys stay while fetches fail. The keyring lasts as long as the process.
 */
#define KEYRING_GAP_MS 2000

struct keyring_listener {
	void (*trust)(void *arg, const struct ipc_trust *m);
	void (*fetched)(void *arg, const struct ipc_fetched *m);
	void *arg;
};

struct keyring *keyring_new(struct worker *w, struct keyring_listener listener);
/* Call it when the principals have changed. Tells the listener at once if that concerns it. */
void keyring_follow(struct keyring *k, const struct principals *all);
/* Tells the listener all that it has told before. */
void keyring_repeat(const struct keyring *k);
void keyring_want(struct keyring *k, struct bytes issuer);

/* The settings that an etcd with these options amounts to. Without CLUSTER_ETCD_JWTS, this node cannot verify its JWTs. */
uint64_t keyring_etcd_settings(const struct conf *conf);

#endif
