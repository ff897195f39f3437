/* The command tree. It reads only the folders that it opens, so the keys below --depth cost nothing. */
#include <langinfo.h>
#include <locale.h>
#include <string.h>

#include "ctl/command.h"
#include "ctl/io/output.h"
#include "ctl/client/pages.h"
#include "ctl/keys/slash_hint.h"

/* Each pair: for an entry that others follow, and for the last of its folder. */
struct tree_lines {
	const char *branch[2], *below[2];
};

struct tree {
	const char *separator;
	const struct tree_lines *lines;
	long long revision; /* 0: that of the first page */
	uint64_t depth_most;
	uint64_t left; /* entries until --limit */
	struct buf margin; /* the lines of the folders that are open */
};

static const struct tree_lines *choose_tree_lines(void)
{
	static const struct tree_lines ascii = { { "|-- ", "`-- " }, { "|   ", "    " } };
	static const struct tree_lines unicode = { { "\u251c\u2500\u2500 ", "\u2514\u2500\u2500 " },
		{ "\u2502   ", "    " } };
	locale_t locale = newlocale(LC_CTYPE_MASK, "", (locale_t)0);
	bool utf8;

	if (locale == (locale_t)0)
		return &ascii;
	/* In a static program, nl_langinfo_l(3) would answer for the locale C. */
	uselocale(locale);
	utf8 = strcmp(nl_langinfo(CODESET), "UTF-8") == 0;
	uselocale(LC_GLOBAL_LOCALE);
	freelocale(locale);
	return utf8 ? &unicode : &ascii;
}

static void draw_tree_entry(const struct tree *t, const json_t *entry, struct bytes name, bool last)
{
	SCOPED_BUF value = { 0 };

	output_bytes(stdout, buf_bytes(&t->margin));
	fputs(t->lines->branch[last], stdout);
	output_escaped(stdout, name.size > 0 ? name : bytes_text("."));
	if (doc_bytes(entry, "value", &value)) {
		fputs(" = ", stdout);
		output_brief(stdout, buf_bytes(&value));
	}
	putchar('\n');
}

static struct pages open_tree_folder(const struct tree *t, struct bytes prefix, uint64_t depth)
{
	struct pages p = pages_new("/v1/kv", "keys");

	query_parameter(&p.first, "prefix", prefix);
	query_number(&p.first, "keys", !option_given(OPT_VALUES));
	query_option(&p.first, OPT_LEVEL);
	query_option(&p.first, OPT_REVERSE);
	pages_by_folder(&p, t->separator);
	p.revision = t->revision;
	p.quiet = depth > 1;
	return p;
}

/* Draws what begins with `prefix`, without the first `known` bytes of each name. Each level has a longer prefix, so the
 * longest key bounds the recursion. */
static void draw_tree_folder(struct tree *t, struct bytes prefix, size_t known, uint64_t depth)
{
	struct pages p = open_tree_folder(t, prefix, depth);
	json_t *entry = json_incref(pages_next(&p));
	const size_t margin = t->margin.size;
	SCOPED_BUF name = { 0 };

	t->revision = p.revision;
	if (depth == 1 && entry == NULL)
		remark("no key begins with \"%.*s\"", (int)prefix.size, prefix.data);
	else if (depth == 1 && !option_wants_json())
		doc_report(
		    NULL, "%.*s", known > 0 ? (int)known : 1, known > 0 ? (const char *)prefix.data : ".");
	while (entry != NULL && t->left > 0 && !ferror(stdout)) {
		json_t *next = json_incref(pages_next(&p));
		const bool folder = pages_is_folder(entry);

		doc_bytes(entry, folder ? "folder" : "key", &name);
		if (name.size < prefix.size + folder)
			quit(EXIT_FAILED, "the node lists a name that is not in the folder");
		json_object_set_new(entry, "depth", json_integer((json_int_t)depth));
		if (option_wants_json())
			doc_print(stdout, entry);
		else
			draw_tree_entry(t, entry, buf_bytes_from(&name, known), next == NULL);
		if (--t->left > 0 && folder && depth < t->depth_most) {
			buf_append_text(&t->margin, t->lines->below[next == NULL]);
			draw_tree_folder(t, buf_bytes(&name), name.size, depth + 1);
			t->margin.size = margin;
		}
		json_decref(entry);
		entry = next;
	}
	json_decref(entry);
	pages_free(&p);
}

/* Returns the size of the folder in which the prefix ends: "app/" for "app/pay". */
static size_t measure_root_folder(const char *prefix, const char *separator)
{
	const char *end = prefix;

	for (const char *at; *separator != '\0' && (at = strstr(end, separator)) != NULL;)
		end = at + strlen(separator);
	return (size_t)(end - prefix);
}

int command_tree(const struct call *call)
{
	const char *prefix = call->words[0] != NULL ? call->words[0] : "";
	struct tree t = {
		.separator = option_given(OPT_SEPARATOR) ? option_text(OPT_SEPARATOR) : "/",
		.lines = choose_tree_lines(),
		.revision = (long long)option_number(OPT_REVISION),
		.depth_most = option_given(OPT_DEPTH) ? option_number(OPT_DEPTH) : UINT64_MAX,
		.left = option_given(OPT_LIMIT) ? option_number(OPT_LIMIT) : UINT64_MAX,
	};
	const uint64_t wanted = t.left;

	if (t.depth_most == 0)
		quit(EXIT_USAGE, "--depth must be at least 1");
	output_require();
	draw_tree_folder(&t, bytes_text(prefix), measure_root_folder(prefix, t.separator), 1);
	if (t.left == wanted)
		slash_hint_give_on_terminal(bytes_text(prefix));
	buf_free(&t.margin);
	return EXIT_OK;
}
