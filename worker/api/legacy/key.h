#ifndef WORKER_API_LEGACY_KEY_H
#define WORKER_API_LEGACY_KEY_H

#include <jansson.h>

#include "worker/api/dialect.h"

/*
 * Three dialects share the routes /key and /join. key.c has the routes, and finds out from the form of a request
 * which dialect is meant. It then calls the functions of that dialect, which are declared here.
 */

/* hraft: a write has a map as its body. A read has the key in the path, and gets JSON. */
enum err hraft_take_map(json_t *object, struct operation *op);
enum err hraft_parse_get(struct bytes rest, struct operation *op);
void hraft_render_get(const struct answer *a, struct response *out);
bool hraft_is_join(json_t *object);
enum err hraft_take_join(json_t *object, struct operation *op);

/* raftdb: like hraft, with these additions. */
enum err raftdb_parse_delete(struct bytes rest, struct operation *op);
bool raftdb_is_join(json_t *object);
enum err raftdb_take_join(json_t *object, struct operation *op);

/* raft-kv-demo: a write has one pair as its body. A read has the key in the query, and gets the raw value. Changes of
 * members have a query. */
bool raft_kv_demo_is_pair(json_t *object);
enum err raft_kv_demo_take_pair(json_t *object, struct operation *op);
enum err raft_kv_demo_parse_get(const struct request *q, struct operation *op);
void raft_kv_demo_render_get(const struct answer *a, struct response *out);
enum err raft_kv_demo_parse_delete(const struct request *q, struct operation *op);
enum err raft_kv_demo_parse_join(const struct request *q, struct operation *op);
enum err raft_kv_demo_parse_remove(const struct request *q, struct bytes rest, struct operation *op);

#endif
