#include "ctl/setup/survey.h"

#include "common/diagnosis/series.h"
#include "ctl/cli/options.h"
#include "ctl/command.h"
#include "ctl/setup/folders.h"

void survey_nodes(const struct kit *k, const char *generation, struct census *out)
{
	const struct path probe = files_stage(path_join(k->dir, KIT_ADMIN).text);
	SCOPED_BUF endpoints = { 0 };

	folder_certify(k, &(struct holder){ .name = KIT_ADMIN }, probe.text, generation);
	kit_put_list(k, KIT_URLS, NULL, &endpoints);
	option_set(OPT_ENDPOINTS, buf_text(&endpoints), k->dir);
	option_set(
	    OPT_TLS_CA, path_join(path_join(k->dir, CA_CURRENT).text, nodes_ca.certificate).text, k->dir);
	option_set(OPT_TLS_CERTIFICATE, path_join(probe.text, client_pair.certificate).text, k->dir);
	option_set(OPT_TLS_KEY, path_join(probe.text, client_pair.key).text, k->dir);
	census_take(out, option_span(OPT_TIMEOUT));
	files_remove(probe.text);
}

/* A node tells when the first certificate in each of its files expires. That also betrays an old CA, which expires before the new one. */
static bool runs_with_file(struct trip *metrics, const char *option, const char *folder, const char *name)
{
	return series_value(buf_text(&metrics->body),
		   "holdfast_certificate_expiry_time_seconds{option=\"%s\"}",
		   option) == (double)certificate_end(folder, name);
}

/* The expiry alone would not do: all certificates that end with their CA have the same. */
static bool presents_certificate_of(const struct trip *t, const char *folder)
{
	SCOPED_BUF pem = files_read_pem(folder, node_pair.certificate);

	return trip_has_met_certificate(t, buf_bytes(&pem));
}

static const char *find_stale_file(struct trip *metrics, const char *dir, const char *name)
{
	const struct path current = path_join(dir, CA_CURRENT);

	if (metrics->status != 200)
		return trip_problem(metrics);
	if (!runs_with_file(metrics, "peer_tls_ca", current.text, nodes_ca.certificate) ||
	    !runs_with_file(metrics, "http_tls_client_ca", current.text, clients_ca.certificate))
		return "it still trusts an old CA; install its directory";
	if (!runs_with_file(
		metrics, "peer_tls_certificate", path_join(dir, name).text, node_pair.certificate) ||
	    !presents_certificate_of(metrics, path_join(dir, name).text))
		return "its certificate differs from the one in its directory; install that directory";
	return NULL;
}

static bool runs_with_folder(const struct kit *k, const struct site *s)
{
	const struct holder *node = NULL;
	struct query q = query_new("GET", "/metrics");
	struct trip *metrics = trip_start(s->url, &q, option_span(OPT_TIMEOUT));
	const char *problem;

	trip_finish(metrics);
	for (const struct holder *h = k->holders; h < k->holders + k->count; h++)
		if (h->is_node && endpoint_same(bytes_text(s->url),
				      bytes_text(hosts_add_port(h->http.host, h->http.port).text)))
			node = h;
	problem = node != NULL ? find_stale_file(metrics, k->dir, node->name)
			       : "it is a member, but has no directory";
	if (problem != NULL)
		remark("%s: %s", s->name, problem);
	trip_free(metrics);
	query_free(&q);
	return problem == NULL;
}

int command_cert_check(const struct call *call)
{
	struct kit k = kit_open(call->words[0]);
	bool all_agree = true;
	struct census c;

	if (files_exist(k.dir, CA_NEXT) || files_exist(k.dir, CA_PREVIOUS))
		quit(EXIT_UNHEALTHY, "cert replace-ca is under way, and its next step is %s",
		    files_exist(k.dir, CA_NEXT) ? "switch" : "finish");
	authorities_require(k.dir, CA_CURRENT, &clients_ca);
	survey_nodes(&k, CA_CURRENT, &c);
	for (const struct site *s = c.sites; s < c.sites + c.count; s++)
		all_agree &= runs_with_folder(&k, s);
	if (all_agree)
		puts("All nodes run with the certificates and CAs of their folders.");
	census_free(&c);
	kit_free(&k);
	return all_agree ? EXIT_OK : EXIT_UNHEALTHY;
}
