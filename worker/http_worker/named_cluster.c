#include "worker/http_worker/named_cluster.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/text/text.h"

#define CLUSTER_DIGITS 16

void named_cluster_set(struct http *h, uint64_t cluster)
{
	struct buf line = { 0 };

	h->env.node.cluster = cluster;
	if (cluster != 0) {
		buf_append_text(&line, "Holdfast-Cluster: ");
		text_put_hex64(&line, cluster);
		buf_append_text(&line, "\r\n");
	}
	server_set_head(h->server, buf_bytes(&line));
	buf_free(&line);
}

/* Returns 0 if the text is no id. */
static uint64_t parse_cluster_id(struct bytes text)
{
	char digits[CLUSTER_DIGITS + 1] = { 0 };

	if (text.size != CLUSTER_DIGITS)
		return 0;
	for (size_t i = 0; i < text.size; i++)
		if (!isxdigit(text.data[i]))
			return 0;
	memcpy(digits, text.data, text.size);
	return strtoull(digits, NULL, 16);
}

static enum err add_named_cluster(
    struct operation *op, const char *name, struct bytes text, uint64_t *cluster)
{
	uint64_t id = parse_cluster_id(text);

	if (id != 0 && (*cluster == 0 || *cluster == id)) {
		*cluster = id;
		return ERR_OK;
	}
	op->note.explain = true;
	if (id != 0)
		return operation_refuse(op, ERR_BAD_REQUEST, "the request names two clusters; name one");
	return operation_refuse(op, ERR_BAD_REQUEST,
	    "%s must be the id of a cluster: %d hexadecimal digits, as in /v1/status", name, CLUSTER_DIGITS);
}

enum err named_cluster_parse(const struct request *q, struct operation *op, uint64_t *cluster)
{
	enum err e = ERR_OK;

	*cluster = 0;
	if ((op->parameters.seen & PARAMETER_CLUSTER) != 0)
		e = add_named_cluster(op, "cluster", op->parameters.cluster, cluster);
	if (!request_may_have(q, "holdfast-cluster"))
		return e;
	for (size_t i = 0; i < q->header_count && e == ERR_OK; i++)
		if (text_is(q->headers[i].name, "holdfast-cluster"))
			e = add_named_cluster(op, "Holdfast-Cluster", q->headers[i].value, cluster);
	return e;
}
