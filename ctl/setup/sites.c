#include "ctl/setup/sites.h"

#include "common/conf/conf.h"
#include "common/text/encoding.h"
#include "ctl/cli/options.h"
#include "ctl/io/output.h"

static void require_one_each(enum option_id id, size_t hosts)
{
	size_t values = 1;

	for (const char *at = option_text(id); (at = strchr(at, ',')) != NULL; at++)
		values++;
	if (values != hosts)
		quit(EXIT_USAGE, "--%s needs one value for each host, separated by commas: %zu, not %zu",
		    option_rows[id].name, hosts, values);
}

/* The node's own parser judges the value, so that no folder gets one that its node refuses. The caller frees the result. */
static char *take_site_value(enum option_id id, const char *section, const char **list)
{
	const size_t size = strcspn(*list, ",");
	char *value = bytes_dup_text(encoding_strip(bytes_of(*list, size)));
	struct conf *trial = conf_new();
	struct buf why = { 0 };

	if (value[0] == '\0')
		quit(EXIT_USAGE, "--%s has an empty value", option_rows[id].name);
	if (encoding_begins_with_curly_quote(bytes_text(value)))
		quit(EXIT_USAGE, "--%s: %s " ENCODING_CURLY, option_rows[id].name, value);
	if (conf_set(trial, section, option_rows[id].name, value, &why) != ERR_OK)
		quit(EXIT_USAGE, "--%s: %s", option_rows[id].name, buf_text(&why));
	conf_free(trial);
	*list += size + ((*list)[size] == ',');
	return value;
}

void sites_assign(struct kit *k, size_t count)
{
	const char *zones = option_text(OPT_ZONE), *priorities = option_text(OPT_PRIORITY);

	if (zones != NULL)
		require_one_each(OPT_ZONE, count);
	if (priorities != NULL)
		require_one_each(OPT_PRIORITY, count);
	for (struct holder *h = k->holders + k->count - count; h < k->holders + k->count; h++) {
		if (zones != NULL)
			h->zone = take_site_value(OPT_ZONE, "node", &zones);
		if (priorities != NULL)
			h->priority = take_site_value(OPT_PRIORITY, "raft", &priorities);
	}
}
