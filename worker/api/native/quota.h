#ifndef WORKER_API_NATIVE_QUOTA_H
#define WORKER_API_NATIVE_QUOTA_H

#include "worker/api/dialect.h"

/* The routes under /v1/quotas. */
enum err native_parse_set_quota(const struct request *q, struct bytes rest, struct operation *op);
enum err native_parse_delete_quota(const struct request *q, struct bytes rest, struct operation *op);
enum err native_parse_list_quotas(const struct request *q, struct bytes rest, struct operation *op);
void native_render_set_quota(const struct answer *a, struct response *out);
void native_render_delete_quota(const struct answer *a, struct response *out);
void native_render_list_quotas(const struct answer *a, struct response *out);
enum err native_parse_disarm(const struct request *q, struct bytes rest, struct operation *op);
void native_render_disarm(const struct answer *a, struct response *out);

#endif
