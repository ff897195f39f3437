/* The command list. */
#include "ctl/io/byline.h"
#include "ctl/command.h"
#include "ctl/client/failover.h"
#include "ctl/client/pages.h"
#include "ctl/keys/slash_hint.h"

static int print_key_count(struct query *q, struct bytes prefix)
{
	json_t *answer;

	output_require();
	option_exclude(OPT_COUNT, OPT_AFTER);
	option_exclude(OPT_COUNT, OPT_LIMIT);
	option_exclude(OPT_COUNT, OPT_SEPARATOR);
	option_exclude(OPT_COUNT, OPT_FOLDERS);
	query_option(q, OPT_COUNT);
	query_option(q, OPT_REVISION);
	query_number(q, "limit", 1);
	answer = failover_ask(q);
	json_object_del(answer, "keys");
	json_object_del(answer, "next");
	json_object_del(answer, "next64");
	if (doc_number(answer, "count") == 0)
		slash_hint_give_on_terminal(prefix);
	return doc_report(answer, "%lld", doc_number(answer, "count"));
}

/* A folder has an empty value, so that names and values still alternate. */
static void print_list_entry(const json_t *entry)
{
	const bool values = option_given(OPT_VALUES);

	if (option_wants_json()) {
		doc_print(stdout, entry);
		return;
	}
	if (byline_is_wanted())
		byline_print(entry);
	doc_show_bytes(entry, pages_is_folder(entry) ? "folder" : "key", values ? '\t' : '\n');
	if (values)
		doc_show_bytes(entry, "value", '\n');
}

static int list_as_tree(const struct call *call)
{
	const enum option_id asked = option_given(OPT_TREE) ? OPT_TREE : OPT_DEPTH;

	option_exclude(asked, OPT_AFTER);
	option_exclude(asked, OPT_COUNT);
	option_exclude(asked, OPT_ZERO);
	option_exclude(asked, OPT_LONG);
	return command_tree(call);
}

int command_list(const struct call *call)
{
	const struct bytes prefix = bytes_text(call->words[0] != NULL ? call->words[0] : "");
	bool is_empty = true;
	struct pages p;

	if (option_given(OPT_TREE) || option_given(OPT_DEPTH))
		return list_as_tree(call);
	p = pages_new("/v1/kv", "keys");
	if (call->words[0] != NULL)
		query_parameter(&p.first, "prefix", prefix);
	query_number(&p.first, "keys", !option_given(OPT_VALUES));
	query_option(&p.first, OPT_LEVEL);
	query_option(&p.first, OPT_REVERSE);
	if (option_given(OPT_COUNT))
		return print_key_count(&p.first, prefix);
	if (option_given(OPT_SEPARATOR) || option_given(OPT_FOLDERS))
		pages_by_folder(&p, option_given(OPT_SEPARATOR) ? option_text(OPT_SEPARATOR) : "/");
	p.revision = (long long)option_number(OPT_REVISION);
	if (option_given(OPT_LIMIT))
		p.left = option_number(OPT_LIMIT);
	if (option_given(OPT_AFTER))
		buf_append_text(&p.after, option_text(OPT_AFTER));
	for (const json_t *entry; !ferror(stdout) && (entry = pages_next(&p)) != NULL; is_empty = false)
		print_list_entry(entry);
	if (is_empty && !option_given(OPT_AFTER))
		slash_hint_give_on_terminal(prefix);
	pages_free(&p);
	return EXIT_OK;
}
