#ifndef CTL_CLIENT_QUERY_H
#define CTL_CLIENT_QUERY_H

#include "common/text/url.h"
#include "ctl/client/doc.h"
#include "ctl/cli/options.h"

/* An HTTP request, before it is sent to any node. */

/* May it be sent again although it may have taken effect? */
enum repeat { REPEAT_FREELY, REPEAT_IDEMPOTENT, REPEAT_WITH_KEY, REPEAT_NEVER };

struct trip;

struct query {
	const char *method;
	enum repeat repeat;
	struct buf target, body;
	struct buf headers; /* each ends with a NUL */
	struct span timeout; /* for all attempts together */
	struct span wait; /* how long the node may rightly be silent, on top of that */
	bool persistent; /* go on trying even if no endpoint accepts a connection */
	bool heartbeats; /* the node sends something at least once in each `wait` */
	bool confined; /* an answer from another cluster (cluster.h) is a fault */
	bool untimed; /* the route does not take the parameter timeout */
	bool anonymous; /* without a token or a sign-in */
	bool fresh; /* use a new connection */
	/* Sees the head of a 200 before the sink gets anything. Returns why another node should be asked; NULL: it is fine. */
	const char *(*screen)(void *arg, struct trip *t);
	/* Gets the body of a 200 piece by piece; false ends the exchange. With it, only silence is limited. */
	bool (*sink)(void *arg, struct bytes piece);
	/* Is called several times a second while the query waits; false gives it up. It may send other queries. */
	bool (*tick)(void *arg);
	void *arg;
	struct trip *streaming; /* the only trip that may feed the sink; the first that has data */
};

/* A GET is repeated freely, and other methods never. */
struct query query_new(const char *method, const char *path);
/* A write with a new idempotency key, unless --once is given. */
struct query query_new_keyed(const char *method, const char *path);
/* A write that may take effect twice without harm. It needs no key, for which a full disk may lack the room. */
struct query query_new_idempotent(const char *method, const char *path);
/* Gives a write this idempotency key. */
void query_set_key(struct query *q, uint64_t high, uint64_t low);
/* Removes the key that it has. The write is then never repeated if it may have taken effect. */
void query_drop_key(struct query *q);
void query_free(struct query *q);

void query_parameter(struct query *q, const char *name, struct bytes value);
void query_number(struct query *q, const char *name, long long value);
/* Passes an option as the parameter of the same name, if it is given. */
void query_option(struct query *q, enum option_id id);
/* An empty value sends no such header. */
void query_header(struct query *q, const char *name, const char *value);
/* Adds the fence of --fence, if there is one. */
void query_fence(struct query *q);
/* Sets the body. Takes the document; NULL means that jansson has refused an argument. */
void query_json(struct query *q, json_t *body);

#endif
