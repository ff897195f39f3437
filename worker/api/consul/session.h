#ifndef WORKER_API_CONSUL_SESSION_H
#define WORKER_API_CONSUL_SESSION_H

#include "worker/api/call.h"

/* The routes under /v1/session/. */

/* session_create.c */
enum err consul_parse_session_create(const struct request *q, struct bytes rest, struct operation *op);
void consul_render_session_create(const struct answer *a, struct response *out);

/* session.c */
enum err consul_parse_session_destroy(const struct request *q, struct bytes rest, struct operation *op);
void consul_render_session_destroy(const struct answer *a, struct response *out);
void consul_session_destroy_error(const struct answer *a, struct response *out);
enum err consul_parse_session_renew(const struct request *q, struct bytes rest, struct operation *op);
void consul_session_renew_error(const struct answer *a, struct response *out);
enum err consul_parse_session_info(const struct request *q, struct bytes rest, struct operation *op);
void consul_session_info_error(const struct answer *a, struct response *out);
/* Of renew and info. */
void consul_render_session(const struct answer *a, struct response *out);
/* Appends the JSON object. */
void consul_put_session(struct buf *to, const struct kv_session *s);
/* Returns a zeroed one if the answer has none. */
struct kv_step_result consul_first_step(const struct answer *a);

/* session_read.c */
enum err consul_parse_session_list(const struct request *q, struct bytes rest, struct operation *op);
enum err consul_parse_session_node(const struct request *q, struct bytes rest, struct operation *op);
/* Of these two and info, which may all be blocking queries. */
extern const struct call_ops consul_session_read_call;

#endif
