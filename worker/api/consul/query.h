#ifndef WORKER_API_CONSUL_QUERY_H
#define WORKER_API_CONSUL_QUERY_H

#include "worker/api/dialect.h"

/*
 * Reads a request as Consul does. Unknown parameters are ignored, the first of a repeated one counts, and a switch is on
 * whatever its value. The functions that return an error have called consul_refuse() (reply.h).
 */
enum consul_parameter {
#define PARAMETER(NAME, name) CONSUL_##NAME,
#include "worker/api/consul/parameter.def"
#undef PARAMETER
	CONSUL_PARAMETERS
};

struct consul_query {
	unsigned seen; /* bit n: enum consul_parameter n */
	struct bytes values[CONSUL_PARAMETERS]; /* decoded; valid until the next consul_parse_query() */
};

static inline bool consul_has(const struct consul_query *query, enum consul_parameter p)
{
	return (query->seen & 1U << p) != 0;
}

/* Every parse function begins with this. It checks the path (path.h), refuses namespaces and partitions, and notes `pretty`. */
enum err consul_parse_query(const struct request *q, struct operation *op, struct consul_query *out);
/* The same whatever the method, for a request whose body says whether it writes. If it does, call the next function. */
enum err consul_parse_read_query(const struct request *q, struct operation *op, struct consul_query *out);
/* Refuses a query with a semicolon, which separates parameters only in reads. */
enum err consul_check_separators(const struct request *q, struct operation *op);
/* Parses the consistency into op->level, and `index` and `wait` into op->note. */
enum err consul_parse_read_options(struct operation *op, const struct consul_query *query);
/* Refuses a `dc` that is not [consul] datacenter. Consul finds that after all other mistakes, so call it last. */
enum err consul_check_datacenter(struct operation *op, const struct consul_query *query);
/* Parses a parameter that is an unsigned number, such as `cas`. *out stays as it is if the query lacks it. */
enum err consul_parse_number(
    struct operation *op, const struct consul_query *query, enum consul_parameter p, uint64_t *out);
/* Refuses a query that has more than one of these parameters (bit n: enum consul_parameter n). */
enum err consul_check_conflict(
    const struct request *q, struct operation *op, const struct consul_query *query, unsigned exclusive);

/* Does this name of a namespace or a partition mean the one that Holdfast has? */
bool consul_is_default_tenant(struct bytes name);

/* Refuses a request whose method is not among these (bit n: enum method n). */
enum err consul_refuse_method(struct operation *op, enum method method, unsigned methods);

/* A longer text is no duration. The head of a request cannot hold one. */
#define CONSUL_DURATION_BYTES_MAX ((size_t)32 * 1024)
/* Parses a duration as Go's time.ParseDuration() does: "1.5s", "-2h45m", "0". */
bool consul_parse_duration(struct bytes text, int64_t *ns);

#endif
