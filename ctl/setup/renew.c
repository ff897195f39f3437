/* The commands cert list and cert renew. */
#include "common/text/timestamp.h"
#include "ctl/cli/options.h"
#include "ctl/client/doc.h"
#include "ctl/command.h"
#include "ctl/io/grid.h"
#include "ctl/setup/folders.h"
#include "ctl/setup/uris.h"

#define DATE_BYTES 10
#define WARNING_DAYS 30

/* Without a grid, it prints a line of JSON. */
static void list_certificate(
    struct grid *g, const struct kit *k, const char *folder, const char *name, const char *kind)
{
	const struct path file = path_join(folder, name);
	const time_t end = certificate_end(k->dir, file.text);
	const long long days = (end - time(NULL)) / TLS_DAY_S;
	SCOPED_BUF date = { 0 };

	timestamp_put(&date, (uint64_t)end * 1000);
	if (g == NULL) {
		SCOPED_TEXT uri = uris_first(k, folder);
		json_t *row = json_pack("{ss ss ss? ss*}", "file", file.text, "kind", kind, "expires",
		    end != 0 ? buf_text(&date) : NULL, "certificate_name", uri[0] != '\0' ? uri : NULL);

		doc_print(stdout, row);
		json_decref(row);
	} else {
		grid_add_text(g, file.text);
		grid_add_text(g, kind);
		if (end == 0)
			grid_add(g, COLOUR_RED, "missing or damaged");
		else if (end <= time(NULL))
			grid_add(g, COLOUR_RED, "%.*s, expired", DATE_BYTES, buf_text(&date));
		else
			grid_add(g, days < WARNING_DAYS ? COLOUR_YELLOW : COLOUR_NONE, "%.*s, in %lld days",
			    DATE_BYTES, buf_text(&date), days);
	}
}

static void list_certificates(struct grid *g, const struct kit *k)
{
	static const char *const generations[] = { CA_PREVIOUS, CA_CURRENT, CA_NEXT, NULL };

	for (const char *const *folder = generations; *folder != NULL; folder++)
		if (files_exist(k->dir, *folder)) {
			list_certificate(g, k, *folder, nodes_ca.certificate, "CA");
			list_certificate(g, k, *folder, clients_ca.certificate, "CA");
		}
	for (const struct holder *h = k->holders; h < k->holders + k->count; h++)
		list_certificate(g, k, h->name, holder_pair(h)->certificate, h->is_node ? "node" : "client");
}

int command_cert_list(const struct call *call)
{
	struct kit k = kit_open(call->words[0]);

	if (option_wants_json()) {
		list_certificates(NULL, &k);
	} else {
		struct grid g = grid_new("FILE KIND EXPIRES");

		list_certificates(&g, &k);
		grid_finish(&g);
	}
	kit_free(&k);
	return EXIT_OK;
}

/* No other command makes this folder, if it is lost. The nodes' first_admin names its URI, so it cannot get a new one. */
static void recreate_admin(struct kit *k)
{
	if (uris_were_issued(k, KIT_ADMIN, KIT_ADMIN_URI))
		remark("warning: a removed certificate also has the name " KIT_ADMIN_URI
		       ", so linking that name would make it usable again, until you replace the CA");
	folder_create(k, kit_add_client(k, KIT_ADMIN), false);
}

int command_cert_renew(const struct call *call)
{
	struct kit k = kit_open(call->words[0]);
	const char *name = call->words[1];
	const struct holder *only;

	if (name != NULL && option_given(OPT_NODES))
		quit(EXIT_USAGE, "give NAME or --nodes, but not both");
	authorities_require(k.dir, CA_CURRENT, &nodes_ca);
	authorities_require(k.dir, CA_CURRENT, &clients_ca);
	if (name != NULL && strcmp(name, KIT_ADMIN) == 0 && kit_find(&k, name) == NULL)
		recreate_admin(&k);
	only = name != NULL ? kit_must_find(&k, name) : NULL;
	folders_refresh(&k);
	for (const struct holder *h = k.holders; h < k.holders + k.count; h++)
		if (only != NULL ? h == only : h->is_node || !option_given(OPT_NODES)) {
			folder_renew(&k, h);
			printf("renewed %s\n", h->name);
		}
	if (only == NULL || only->is_node)
		puts("\nInstall the new certificates on the nodes:");
	folders_print_installation(&k, only);
	printf("Give each client its new client.crt at any time before the old one expires. To confirm that "
	       "every node has its new certificate:\n  holdfastctl cert check %s\n",
	    path_quote(k.dir).text);
	kit_free(&k);
	return EXIT_OK;
}
