/*
 * The command cert replace-ca. A certificate works only where its CA is trusted, so a replacement takes three steps, and each
 * must reach everybody before the next begins. Before it goes on, the command tries the running nodes, and does not take the
 * operator's word. The names of the generations are its only state, and each step can be repeated.
 */
#include "ctl/cli/options.h"
#include "ctl/command.h"
#include "ctl/setup/folders.h"
#include "ctl/setup/survey.h"

static void require_step_on_nodes(const struct kit *k, const char *step, const char *generation)
{
	bool has_arrived = true;
	struct census c;

	authorities_require(k->dir, generation, &nodes_ca);
	authorities_require(k->dir, generation, &clients_ca);
	if (option_given(OPT_UNCHECKED))
		return;
	survey_nodes(k, generation, &c);
	for (const struct site *s = c.sites; s < c.sites + c.count; s++)
		if (s->trip->fault != FAULT_NONE) {
			remark("%s: %s", s->name, site_problem(s));
			has_arrived = false;
		}
	census_free(&c);
	if (!has_arrived)
		quit(EXIT_UNHEALTHY,
		    "nothing was changed, because those nodes do not show the result of step %s. Install "
		    "their directories, and repeat this command. For a node that is gone, see cert remove. "
		    "If this machine cannot reach the nodes, add --unchecked",
		    step);
}

static void print_distribution(const struct kit *k, const char *result, const char *next_step)
{
	printf(
	    "%s\n\nGive every client and Prometheus its directory again, and restart those that read it only "
	    "once.\n"
	    "Clients with a token, and browsers, need only ca.crt. Then update the nodes:\n",
	    result);
	folders_print_installation(k, NULL);
	puts("\nWhen ALL clients and nodes have their files:");
	if (next_step != NULL)
		printf("  holdfastctl cert replace-ca %s %s\n", path_quote(k->dir).text, next_step);
	else
		printf("  holdfastctl cert check %s\n", path_quote(k->dir).text);
}

/* It needs no key of the old CAs, so it is also the way out if they are lost. */
static void add_next_generation(const struct kit *k)
{
	if (files_exist(k->dir, CA_PREVIOUS))
		quit(EXIT_FAILED, "a replacement is under way, and its next step is finish");
	if (!files_exist(k->dir, CA_NEXT)) {
		/* This fails if a certificate of the old CAs is lost too. */
		folders_refresh(k);
		authorities_create(k->dir, CA_NEXT);
	}
	folders_refresh(k);
	print_distribution(k, "Step 1 of 3: all directories trust both the old and the new CAs.", "switch");
}

static void switch_generation(const struct kit *k)
{
	const struct path current = path_join(k->dir, CA_CURRENT);

	if (!files_exist(k->dir, CA_PREVIOUS)) {
		if (!files_exist(k->dir, CA_NEXT))
			quit(EXIT_FAILED, "there are no new CAs to switch to; the first step is add");
		require_step_on_nodes(k, "add", CA_NEXT);
		files_rename(current.text, path_join(k->dir, CA_PREVIOUS).text);
	}
	if (files_exist(k->dir, CA_NEXT))
		files_rename(path_join(k->dir, CA_NEXT).text, current.text);
	folders_refresh(k);
	for (const struct holder *h = k->holders; h < k->holders + k->count; h++)
		if (!folder_is_current(k, h)) {
			authorities_require(k->dir, CA_CURRENT, holder_ca(h));
			folder_renew(k, h);
		}
	print_distribution(
	    k, "Step 2 of 3: all directories have new keys, and certificates from the new CAs.", "finish");
}

static void retire_generation(const struct kit *k)
{
	for (const struct holder *h = k->holders; h < k->holders + k->count; h++)
		if (files_exist(k->dir, CA_NEXT) || !folder_is_current(k, h))
			quit(EXIT_FAILED,
			    "%s has no certificate from the new CAs yet; the next step is switch", h->name);
	if (files_exist(k->dir, CA_PREVIOUS)) {
		require_step_on_nodes(k, "switch", CA_CURRENT);
		files_rename(path_join(k->dir, CA_PREVIOUS).text,
		    path_date(path_join(k->dir, CA_FOLDER "/retired").text).text);
	} else {
		remark("no replacement is under way, so the CAs stay as they are; the first step is add");
	}
	folders_refresh(k);
	print_distribution(k, "Step 3 of 3: all directories trust only the current CAs.", NULL);
}

int command_cert_replace_ca(const struct call *call)
{
	struct kit k = kit_open(call->words[0]);
	const char *step = call->words[1];

	if (option_given(OPT_DAYS) && strcmp(step, "switch") != 0)
		quit(EXIT_USAGE, "only the step switch issues certificates, so give --days there");
	if (option_given(OPT_NODES) && !option_given(OPT_DAYS))
		quit(EXIT_USAGE, "--nodes needs --days, because the clients get new certificates too");
	if (strcmp(step, "add") == 0)
		add_next_generation(&k);
	else if (strcmp(step, "switch") == 0)
		switch_generation(&k);
	else if (strcmp(step, "finish") == 0)
		retire_generation(&k);
	else
		quit(EXIT_USAGE,
		    "there is no step \"%s\"; the steps are add, switch and finish, in this order", step);
	kit_free(&k);
	return EXIT_OK;
}
