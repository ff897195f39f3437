#include <stdlib.h>
#include <string.h>

#include "worker/api/etcd/rpc/grpc.h"
#include "worker/api/etcd_version.h"

/* The labels of common/report/metric_etcd.def. */

/* Takes the labels. */
static void add_etcd_word(struct metric_words *w, enum metric_axis axis, char *labels)
{
	metric_words_add(w, axis, bytes_text(labels));
	free(labels);
}

static const char *grpc_type_of(const struct route *r)
{
	if (!((const struct grpc_method *)r->data)->streams)
		return "unary";
	/* The watch of the health service is only served like one whose client streams too. */
	return (r->flags & (ROUTE_STREAM | ROUTE_PROBE)) == ROUTE_STREAM ? "bidi_stream" : "server_stream";
}

void etcd_add_metric_words(struct metric_words *w)
{
	static const char version[] = ETCD_VERSION;

	add_etcd_word(w, AXIS_ETCD, xstrdup(""));
	add_etcd_word(w, AXIS_SERVER_VERSION, xasprintf("server_version=\"%s\"", version));
	add_etcd_word(w, AXIS_CLUSTER_VERSION,
	    xasprintf("cluster_version=\"%.*s\"", (int)(strrchr(version, '.') - version), version));
	for (const struct route *r = etcd.routes; r->method == METHOD_POST; r++) {
		const char *service = r->pattern + 1, *slash = strchr(service, '/');
		char *labels = xasprintf("grpc_method=\"%s\",grpc_service=\"%.*s\",grpc_type=\"%s\"",
		    slash + 1, (int)(slash - service), service, grpc_type_of(r));

		for (enum grpc_code code = GRPC_OK; code < METRIC_GRPC_CODES; code++)
			add_etcd_word(w, AXIS_GRPC_CODE,
			    xasprintf("grpc_code=\"%s\",%s", grpc_code_name(code), labels));
		add_etcd_word(w, AXIS_GRPC_METHOD, labels);
	}
}
