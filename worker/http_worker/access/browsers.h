#ifndef WORKER_HTTP_WORKER_ACCESS_BROWSERS_H
#define WORKER_HTTP_WORKER_ACCESS_BROWSERS_H

#include "worker/api/dialect.h"
#include "worker/http/exchange.h"

/* What web pages may do (docs/operate/ACCESS.md, "Browsers"). */

/* If [http] origins has the request's origin, appends the header lines that let its page read the answer. */
void browsers_share(const struct conf *conf, const struct request *q, struct buf *head);
/* If such a page asks what it may send (a CORS preflight), makes the response and returns true. */
bool browsers_preflight(const struct conf *conf, const struct request *q, struct response *out);

/* Call it for a parsed request. Refuses a change by a foreign page with ERR_CROSS_SITE, and sets op->note.foreign_host. */
enum err browsers_check(
    const struct conf *conf, const struct exchange *x, const struct request *q, struct operation *op);
/* Returns true, and makes the response, if [http] hosts keeps the request out. That protects against DNS rebinding. */
bool browsers_refuse_host(const struct conf *conf, const struct exchange *x, const struct match *m,
    const struct request *q, struct response *out);

#endif
