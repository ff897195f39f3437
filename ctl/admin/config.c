/* The command config. */
#include <string.h>

#include "ctl/client/census.h"
#include "ctl/command.h"
#include "ctl/io/grid.h"

static void add_config_rows(struct grid *g, const char *node, const json_t *config)
{
	json_t *o;

	for (size_t i = 0; (o = doc_at(config, "options", i)) != NULL; i++) {
		if (!doc_has(o, "origin") && !doc_has(o, "waiting") && !option_given(OPT_DEFAULTS))
			continue;
		grid_add_text(g, node);
		grid_add(g, COLOUR_NONE, "[%s] %s", doc_text(o, "section"), doc_text(o, "name"));
		grid_add_text(g, doc_text(o, "origin"));
		if (doc_has(o, "waiting"))
			grid_add(g, COLOUR_YELLOW, "%s (\"%s\" waits for a restart)", doc_text(o, "value"),
			    doc_text(o, "waiting"));
		else
			grid_add_text(g, doc_text(o, "value"));
	}
}

static void print_configs(const json_t *all)
{
	struct grid g = grid_new("NODE OPTION FROM VALUE");
	json_t *config;

	for (size_t i = 0; (config = json_array_get(all, i)) != NULL; i++)
		add_config_rows(&g, doc_text(config, "node"), config);
	grid_finish(&g);
	for (size_t i = 0; (config = json_array_get(all, i)) != NULL; i++)
		if (doc_has(config, "refused"))
			remark("%s refused its last reload: %s", doc_text(config, "node"),
			    doc_text(config, "refused"));
}

static int explain_missing_config(const struct site *s, struct trip *t)
{
	remark("%s: %s", s->name, t == NULL ? site_problem(s) : trip_problem(t));
	return t != NULL && trip_is_denied(t) ? EXIT_DENIED : EXIT_UNHEALTHY;
}

int command_config(const struct call *call)
{
	struct trip *trips[SITES_MOST];
	json_t *all = json_array();
	int status = EXIT_OK;
	struct census c;

	census_demand(&c);
	census_fetch(&c, "/v1/config", trips);
	for (size_t i = 0; i < c.count; i++) {
		if (call->words[0] != NULL && strcmp(call->words[0], c.sites[i].name) != 0)
			continue;
		if (trips[i] != NULL && trips[i]->status == 200)
			json_array_append(all, trip_json(trips[i]));
		else
			status = explain_missing_config(&c.sites[i], trips[i]);
	}
	if (json_array_size(all) == 0 && status == EXIT_OK)
		quit(EXIT_ABSENT, "there is no such node; try: holdfastctl members");
	if (option_wants_json())
		doc_print(stdout, all);
	else if (json_array_size(all) > 0)
		print_configs(all);
	json_decref(all);
	census_forget(&c, trips);
	census_free(&c);
	return status;
}
