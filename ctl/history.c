/* The command history. */
#include <string.h>
#include <sys/param.h>

#include "ctl/command.h"
#include "ctl/failover.h"
#include "ctl/input.h"

#define PAGE_VERSIONS_MOST 1000
#define TIME_COLUMNS 24
#define SIZE_COLUMNS 8

struct history {
	struct buf key;
	long long before; /* the next page begins below this revision; 0: at the present */
	long long floor; /* the oldest revision that the nodes keep */
	uint64_t left, shown;
	int revision_columns;
};

/* The newest revision is the widest, so no line has to wait for the others. */
static void print_history_heading(struct history *h, const json_t *newest)
{
	h->revision_columns =
	    MAX(snprintf(NULL, 0, "%lld", doc_number(newest, "revision")), (int)strlen("REVISION"));
	printf("%-*s  %-*s  CHANGE  %-*s  VALUE\n", h->revision_columns, "REVISION", TIME_COLUMNS, "TIME",
	    SIZE_COLUMNS, "SIZE");
}

static void print_history_row(const struct history *h, const json_t *version)
{
	const char *time = doc_has(version, "time") ? doc_text(version, "time") : "-";
	struct buf value = { 0 };

	printf("%-*lld  ", h->revision_columns, doc_number(version, "revision"));
	output_escaped(stdout, bytes_text(time));
	printf("%*s  ", MAX(TIME_COLUMNS - (int)strlen(time), 0), "");
	if (doc_is(version, "deleted")) {
		puts("delete");
		return;
	}
	doc_bytes(version, "value", &value);
	printf("put     %-*s  ", SIZE_COLUMNS, quantity_bytes((double)value.size).text);
	(option_given(OPT_VALUES) ? output_escaped : output_brief)(stdout, buf_bytes(&value));
	putchar('\n');
	buf_free(&value);
}

/* Returns whether older versions may follow. */
static bool print_history_page(struct history *h)
{
	struct query q = query_new("GET", "/v1/history/");
	const json_t *version;
	json_t *page;

	percent_encode(&q.target, buf_bytes(&h->key));
	query_number(&q, "limit", (long long)MIN(h->left, PAGE_VERSIONS_MOST));
	query_option(&q, OPT_LEVEL);
	if (h->before > 0)
		query_number(&q, "before", h->before);
	page = failover_ask_recent(&q, "show the history of a key");
	for (size_t i = 0; h->left > 0 && (version = doc_at(page, "versions", i)) != NULL; i++) {
		if (h->shown == 0 && !option_wants_json())
			print_history_heading(h, version);
		if (option_wants_json())
			doc_print(stdout, version);
		else
			print_history_row(h, version);
		h->shown++;
		h->left--;
	}
	if (h->before > 0 && doc_number(page, "next") >= h->before)
		quit(EXIT_FAILED, "the node repeats a page of the history");
	h->before = doc_number(page, "next");
	h->floor = doc_number(page, "floor");
	json_decref(page);
	output_flush(stdout);
	return h->before > 0;
}

int command_history(const struct call *call)
{
	struct history h = { .key = input_key(call->words[0]),
		.before = (long long)option_number(OPT_BEFORE),
		.left = option_given(OPT_LIMIT) ? option_number(OPT_LIMIT) : UINT64_MAX };
	bool more = true;

	output_require();
	if (h.left == 0 || (option_given(OPT_BEFORE) && h.before == 0))
		quit(EXIT_USAGE, "--%s must be at least 1", h.left == 0 ? "limit" : "before");
	while (more && h.left > 0)
		more = print_history_page(&h);
	buf_free(&h.key);
	if (more)
		remark("for older versions, add --before %lld", h.before);
	else if (h.shown == 0)
		quit(EXIT_ABSENT, "the key has no version; the nodes keep the revisions from %lld on",
		    h.floor);
	else if (h.floor > 1)
		remark("the history ends here; the nodes keep the revisions from %lld on", h.floor);
	return EXIT_OK;
}
