#ifndef WORKER_API_CONSUL_REPLY_H
#define WORKER_API_CONSUL_REPLY_H

#include "common/threshold.h"
#include "worker/api/call.h"

/* Responses as Consul gives them. Clients look at the status and search the text, so both are Consul's. */

/* The most that a call sends of a body that it holds, in one turn of the loop. Each of a thousand calls may have as much unsent. */
#define CONSUL_PIECE_BYTES threshold((size_t)32 * 1024, 256)

/* For a parse function: the response is to have this status and text. Returns the error that the function returns. */
enum err consul_refuse(struct operation *op, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Refuses a body of this size if it is over [consul] kv_max_value_size. `option` is Consul's own for the route. */
enum err consul_check_size(struct operation *op, size_t size, const char *option);

/* Renders any error: a refusal of a parse function, a denial, or a trouble of the cluster. */
void consul_error(const struct answer *a, struct response *out);
/* Makes the response an error with this status and text. */
void consul_fail(struct response *out, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* These end a call with an error, or with call_render(). If its response has begun, they break that off instead. */
void consul_fail_call(struct call *c, int status, const char *text);
void consul_render_call(struct call *c, const struct call_answer *given);
/* Makes the compact JSON in out->own the body, indented if the request has `pretty`. */
void consul_reply(const struct note *note, int status, struct response *out);
/* Answers 200 with true or false. */
void consul_reply_bool(const struct note *note, bool value, struct response *out);
/* Returns the content type of a value that is sent as it is. Static memory. */
const char *consul_type_of_raw(struct bytes value);
/* Adds X-Consul-Knownleader and X-Consul-Lastcontact, which every read needs, and X-Consul-Index unless `index` is 0. */
void consul_read_headers(const struct answer *a, uint64_t index, struct response *out);

#endif
