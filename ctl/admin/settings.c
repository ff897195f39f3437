/* The command for the settings of the cluster. The node knows their names. */
#include <stdlib.h>
#include <string.h>

#include "ctl/client/failover.h"
#include "ctl/command.h"
#include "ctl/io/output.h"

static void add_setting(json_t *body, const char *word)
{
	const char *value = strchr(word, '=');
	SCOPED_TEXT name = xstrdup(word);

	name[strcspn(name, "=")] = '\0';
	for (char *c = name; (c = strchr(c, '-')) != NULL;)
		*c = '_';
	if (value == NULL || (strcmp(value, "=yes") != 0 && strcmp(value, "=no") != 0) ||
	    json_object_set_new(body, name, json_boolean(value[1] == 'y')) != 0)
		quit(EXIT_USAGE, "write a setting as NAME=yes or NAME=no, such as strict_rights=yes");
}

int command_access_settings(const struct call *call)
{
	struct query q = query_new(call->words[0] != NULL ? "PUT" : "GET", "/v1/settings");
	json_t *body = call->words[0] != NULL ? json_object() : NULL, *answer, *value;
	SCOPED_BUF lines = { 0 };
	const char *name;

	for (char **word = call->words; *word != NULL; word++)
		add_setting(body, *word);
	if (body != NULL)
		query_json(&q, body);
	answer = failover_ask(&q);
	json_object_foreach(answer, name, value) buf_printf(
	    &lines, "%s%s=%s", lines.size > 0 ? " " : "", name, json_is_true(value) ? "yes" : "no");
	return doc_report(answer, "%s", buf_text(&lines));
}
