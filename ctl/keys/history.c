/* The command history: the versions of a key, or the changes under a prefix. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "ctl/io/byline.h"
#include "ctl/command.h"
#include "ctl/client/failover.h"
#include "ctl/io/input.h"
#include "ctl/keys/slash_hint.h"

#define PAGE_VERSIONS_MOST 1000
#define SIZE_COLUMNS 8

struct history {
	struct buf key;
	bool is_prefix;
	long long before; /* the next page begins below this revision; 0: at the present */
	char *after; /* with a prefix: the `next` of the last page; owned; NULL: there was none */
	long long floor; /* the oldest revision that the nodes keep */
	uint64_t left, shown;
	int revision_columns;
};

/* The newest revision is the widest, so no line has to wait for the others. */
static void print_history_heading(struct history *h, const json_t *newest)
{
	h->revision_columns =
	    MAX(snprintf(NULL, 0, "%lld", doc_number(newest, "revision")), (int)strlen("REVISION"));
	printf("%-*s  %-*s  ", h->revision_columns, "REVISION", BYLINE_TIME_COLUMNS, "TIME");
	if (byline_is_wanted())
		byline_print_column(bytes_text("BY"), BYLINE_AUTHOR_COLUMNS);
	fputs("CHANGE  ", stdout);
	if (h->is_prefix)
		puts("KEY");
	else
		printf("%-*s  VALUE\n", SIZE_COLUMNS, "SIZE");
}

static void print_version_columns(const json_t *version)
{
	SCOPED_BUF value = { 0 };

	if (doc_is(version, "deleted")) {
		fputs("delete", stdout);
		return;
	}
	doc_bytes(version, "value", &value);
	printf("put     %-*s  ", SIZE_COLUMNS, quantity_bytes((double)value.size).text);
	(option_given(OPT_VALUES) ? output_escaped : output_brief)(stdout, buf_bytes(&value));
}

static void print_change_columns(const json_t *change)
{
	SCOPED_BUF key = { 0 };

	printf("%-6s  ", doc_is(change, "deleted") ? "delete" : doc_is(change, "created") ? "create" : "put");
	doc_bytes(change, "key", &key);
	output_escaped(stdout, buf_bytes(&key));
}

static void print_history_row(const struct history *h, const json_t *row)
{
	struct buf author = { 0 };

	printf("%-*lld  ", h->revision_columns, doc_number(row, "revision"));
	byline_print_column(bytes_text(byline_time(row)), BYLINE_TIME_COLUMNS);
	byline_name_author(row, &author);
	if (byline_is_wanted())
		byline_print_column(buf_bytes(&author), BYLINE_AUTHOR_COLUMNS);
	buf_free(&author);
	(h->is_prefix ? print_change_columns : print_version_columns)(row);
	putchar('\n');
}

/* Takes a query that names the keys. Prints its page, and returns that; the caller owns it. */
static json_t *print_history_page(struct history *h, struct query *q)
{
	const json_t *row;
	json_t *page;

	query_number(q, "limit", (long long)MIN(h->left, PAGE_VERSIONS_MOST));
	query_option(q, OPT_LEVEL);
	query_option(q, OPT_BY);
	if (*byline_chosen_issuer() != '\0')
		query_parameter(q, "by_issuer", bytes_text(byline_chosen_issuer()));
	if (h->before > 0)
		query_number(q, "before", h->before);
	page = failover_ask(q);
	output_live("");
	for (size_t i = 0;
	    h->left > 0 && (row = doc_at(page, h->is_prefix ? "changes" : "versions", i)) != NULL; i++) {
		if (h->shown == 0 && !option_wants_json())
			print_history_heading(h, row);
		if (option_wants_json())
			doc_print(stdout, row);
		else
			print_history_row(h, row);
		h->shown++;
		h->left--;
	}
	h->floor = doc_number(page, "floor");
	output_flush(stdout);
	return page;
}

/* Returns whether older versions may follow. */
static bool print_versions(struct history *h)
{
	struct query q = query_new("GET", "/v1/history/");
	json_t *page;

	percent_encode(&q.target, buf_bytes(&h->key));
	page = print_history_page(h, &q);
	if (h->before > 0 && doc_number(page, "next") >= h->before)
		quit(EXIT_FAILED, "the node repeats a page of the history");
	h->before = doc_number(page, "next");
	json_decref(page);
	return h->before > 0;
}

/* Returns whether further changes may follow. */
static bool print_changes(struct history *h)
{
	struct query q = query_new("GET", "/v1/history");
	char progress[64];
	json_t *page;

	query_parameter(&q, "prefix", buf_bytes(&h->key));
	query_option(&q, OPT_ONLY);
	if (h->after != NULL) {
		query_parameter(&q, "after", bytes_text(h->after));
		snprintf(progress, sizeof(progress), "searched down to revision %lld", h->before);
		output_live(progress);
	}
	page = print_history_page(h, &q);
	if (h->after != NULL && strcmp(h->after, doc_text(page, "next")) == 0)
		quit(EXIT_FAILED, "the node repeats a page of the history");
	free(h->after);
	h->after = xstrdup(doc_text(page, "next"));
	h->before = strtoll(h->after, NULL, 10);
	json_decref(page);
	return h->before > 0;
}

static void explain_history_end(const struct history *h, bool more)
{
	if (more && h->is_prefix && strchr(h->after, '.') != NULL)
		remark("revision %lld has more changes; raise -n to see them; for older revisions, add "
		       "--before %lld",
		    h->before, h->before);
	else if (more)
		remark("for older %s, add --before %lld", h->is_prefix ? "changes" : "versions", h->before);
	else if (h->shown == 0 && (h->is_prefix || option_given(OPT_BY)))
		quit(EXIT_ABSENT, "there is no such change; the nodes keep the revisions from %lld on",
		    h->floor);
	else if (h->shown == 0)
		quit(EXIT_ABSENT,
		    "the key has no versions; the nodes keep the revisions from %lld on; for all keys that "
		    "begin with it, add --prefix",
		    h->floor);
	else if (h->floor > 1)
		remark("the history ends here; the nodes keep the revisions from %lld on", h->floor);
}

/* Without a word, --prefix and --by mean all keys. */
static struct buf read_history_key(const char *word)
{
	if (word == NULL && option_given(OPT_BY))
		option_set(OPT_PREFIX, "1", "--prefix");
	if (option_given(OPT_ONLY) && !option_given(OPT_PREFIX))
		quit(EXIT_USAGE, "--only needs --prefix, which without a KEY means all keys");
	if (word == NULL && !option_given(OPT_PREFIX))
		quit(EXIT_USAGE, "history needs a KEY; for the changes of all keys, add --prefix");
	return input_key(word != NULL ? word : "");
}

int command_history(const struct call *call)
{
	const struct buf key = read_history_key(call->words[0]);
	struct history h = { .key = key,
		.is_prefix = option_given(OPT_PREFIX),
		.before = (long long)option_number(OPT_BEFORE),
		.left = option_given(OPT_LIMIT) ? option_number(OPT_LIMIT) : UINT64_MAX };
	bool more = true;

	output_require();
	if (h.left == 0 || (option_given(OPT_BEFORE) && h.before == 0))
		quit(EXIT_USAGE, "--%s must be at least 1", h.left == 0 ? "limit" : "before");
	if (h.is_prefix && option_given(OPT_VALUES))
		quit(EXIT_USAGE, "--prefix lists no values; for those of a key, run history KEY --values");
	while (more && h.left > 0)
		more = h.is_prefix ? print_changes(&h) : print_versions(&h);
	if (h.is_prefix && h.shown == 0)
		slash_hint_give_on_terminal(buf_bytes(&h.key));
	if (h.shown == 0)
		byline_hint_at_issuer();
	explain_history_end(&h, more);
	buf_free(&h.key);
	free(h.after);
	return EXIT_OK;
}
