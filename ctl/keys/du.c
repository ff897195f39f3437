/* The command du. The nodes add up a page of keys at a time, and this adds up the pages. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "ctl/client/failover.h"
#include "ctl/command.h"
#include "ctl/io/output.h"
#include "ctl/io/progress.h"
#include "ctl/keys/folder_quota.h"
#include "ctl/keys/slash_hint.h"

#define DEPTH_MOST 32
#define LARGEST_KEYS 10 /* as many as a page names */
#define LISTED_NAMES_MOST 1000 /* of a folder, to see whether it has one subfolder */
#define QUIET_MS 300 /* a shorter scan shows no progress */

struct sums {
	uint64_t keys, bytes;
};

struct folder {
	struct blob *name; /* owned */
	struct sums sums; /* with the folders below it */
	uint64_t depth; /* 0: the prefix */
};

struct usage {
	/* After merge_folders_by_name(), the prefix is first, and each folder is followed by those below it. */
	struct folder *folders;
	size_t count, capacity;
	json_t *largest; /* keys as the pages name them, in falling order */
	struct folder_quotas quotas;
	uint64_t depth; /* the levels of folders to ask for */
	bool partial; /* the grants hide some keys */
};

/* --- the depth --- */

/* Returns how many subfolders a folder has, and 0 if one page does not tell. Replaces *folder by the subfolder if there is one. */
static size_t enter_sole_subfolder(struct buf *folder)
{
	struct query q = query_new("GET", "/v1/kv");
	const json_t *page, *first;
	struct verdict v;
	size_t count;

	query_parameter(&q, "prefix", buf_bytes(folder));
	query_parameter(
	    &q, "separator", bytes_text(option_given(OPT_SEPARATOR) ? option_text(OPT_SEPARATOR) : "/"));
	query_number(&q, "keys", 1);
	query_number(&q, "limit", LISTED_NAMES_MOST);
	query_option(&q, OPT_LEVEL);
	v = failover_try(&q);
	/* A terminal asks before the scan, which would wait or be refused a second time. */
	if (output_is_for_person(stdout) && (v.status == EXIT_UNAVAILABLE || v.status == EXIT_DENIED))
		verdict_require(&v);
	page = v.status == EXIT_OK ? trip_json(v.trip) : NULL;
	first = doc_at(page, "folders", 0);
	count = json_array_size(json_object_get(page, "folders")) +
		json_array_size(json_object_get(page, "folders64"));
	if (count == 1 && (!json_is_string(first) || doc_has(page, "next") || doc_has(page, "next64")))
		count = 0;
	if (count == 1) {
		buf_clear(folder);
		buf_append(folder, bytes_of(json_string_value(first), json_string_length(first)));
	}
	verdict_free(&v);
	return count;
}

/* Returns the first depth at which there are several folders, such as 3 for /registry/pods/. If there is none, it is 1. */
static uint64_t find_branching_depth(struct bytes prefix)
{
	SCOPED_BUF folder = { 0 };
	uint64_t depth = 1;
	size_t count;

	buf_append(&folder, prefix);
	while ((count = enter_sole_subfolder(&folder)) == 1 && depth < DEPTH_MOST)
		depth++;
	return count > 1 ? depth : 1;
}

/* --- asking --- */

static void add_usage_row(struct usage *u, struct bytes name, uint64_t depth, const json_t *sums)
{
	if (u->count == u->capacity) {
		u->capacity = MAX(2 * u->capacity, 64);
		u->folders = xreallocarray(u->folders, u->capacity, sizeof(*u->folders));
	}
	u->folders[u->count++] = (struct folder){ .name = blob_new(name),
		.sums = { (uint64_t)doc_number(sums, "keys"), (uint64_t)doc_number(sums, "bytes") },
		.depth = depth };
}

/* Pages come in the order of their keys, so of equal keys the first stays. */
static void rank_large_key(json_t *largest, json_t *key)
{
	size_t place = json_array_size(largest);

	while (
	    place > 0 && doc_number(json_array_get(largest, place - 1), "bytes") < doc_number(key, "bytes"))
		place--;
	json_array_insert(largest, place, key);
	json_array_remove(
	    largest, option_given(OPT_LIMIT) ? MIN(option_number(OPT_LIMIT), LARGEST_KEYS) : LARGEST_KEYS);
}

static void add_usage_page(struct usage *u, struct bytes prefix, const json_t *page)
{
	SCOPED_BUF name = { 0 };
	const json_t *folder;

	add_usage_row(u, prefix, 0, page);
	for (size_t i = 0; (folder = doc_at(page, "folders", i)) != NULL; i++) {
		const long long depth = doc_number(folder, "depth");

		if (!doc_bytes(folder, "folder", &name) || name.size <= prefix.size ||
		    !bytes_begins(buf_bytes(&name), prefix) || depth < 1 || depth > DEPTH_MOST)
			quit(EXIT_FAILED, "the node lists a folder that is not below the prefix");
		add_usage_row(u, buf_bytes(&name), (uint64_t)depth, folder);
	}
	for (size_t i = 0; doc_at(page, "largest", i) != NULL; i++)
		rank_large_key(u->largest, doc_at(page, "largest", i));
	u->partial |= doc_is(page, "partial");
}

static json_t *ask_usage_page(struct bytes prefix, uint64_t depth, struct bytes after)
{
	struct query q = query_new("GET", "/v1/usage");

	query_parameter(&q, "prefix", prefix);
	query_option(&q, OPT_SEPARATOR);
	query_number(&q, "depth", (long long)depth);
	query_option(&q, OPT_LEVEL);
	if (after.size > 0)
		query_parameter(&q, "after", after);
	else
		query_number(&q, "count", 1);
	return failover_ask(&q);
}

static void scan_usage(struct usage *u, struct bytes prefix)
{
	const struct instant began = clock_now();
	struct progress_bar bar = { .began = began, .due = instant_add(began, span_ms(QUIET_MS)) };
	struct sums done = { 0 };
	SCOPED_BUF after = { 0 };

	for (bool more = true; more;) {
		json_t *page = ask_usage_page(prefix, u->depth, buf_bytes(&after));

		add_usage_page(u, prefix, page);
		bar.total = MAX(bar.total, (uint64_t)doc_number(page, "count"));
		done.keys += (uint64_t)doc_number(page, "keys");
		done.bytes += (uint64_t)doc_number(page, "bytes");
		progress_bar_show(&bar, done.keys, done.bytes);
		more = doc_bytes(page, "next", &after);
		json_decref(page);
	}
	output_live("");
}

/* --- adding up --- */

static int compare_folder_names(const void *a, const void *b)
{
	return bytes_compare(
	    blob_bytes(((const struct folder *)a)->name), blob_bytes(((const struct folder *)b)->name));
}

static void add_sums(struct sums *to, struct sums more)
{
	to->keys += more.keys;
	to->bytes += more.bytes;
}

/* A folder has a row from each page that holds some of its keys. */
static void merge_folders_by_name(struct usage *u)
{
	size_t last = 0;

	qsort(u->folders, u->count, sizeof(*u->folders), compare_folder_names);
	for (size_t i = 1; i < u->count; i++) {
		if (compare_folder_names(&u->folders[last], &u->folders[i]) != 0) {
			u->folders[++last] = u->folders[i];
			continue;
		}
		add_sums(&u->folders[last].sums, u->folders[i].sums);
		blob_unref(u->folders[i].name);
	}
	u->count = last + 1;
}

static int compare_folder_sizes(const void *left, const void *right)
{
	const struct folder *a = *(const struct folder *const *)left,
			    *b = *(const struct folder *const *)right;

	if (a->sums.bytes != b->sums.bytes)
		return a->sums.bytes < b->sums.bytes ? 1 : -1;
	return compare_folder_names(a, b);
}

/* Returns the folders directly below this one, largest first. The caller frees the array. */
static const struct folder **list_subfolders(
    const struct usage *u, const struct folder *parent, size_t *count)
{
	const struct folder *end = parent + 1, **found;

	while (end < u->folders + u->count && end->depth > parent->depth)
		end++;
	found = xcalloc((size_t)(end - parent), sizeof(const struct folder *));
	*count = 0;
	for (const struct folder *f = parent + 1; f < end; f++)
		if (f->depth == parent->depth + 1)
			found[(*count)++] = f;
	qsort(found, *count, sizeof(const struct folder *), compare_folder_sizes);
	return found;
}

/* --- printing --- */

static double percent_of_total(const struct usage *u, uint64_t bytes)
{
	const uint64_t total = u->folders[0].sums.bytes;

	return total == 0 ? 0 : 100.0 * (double)bytes / (double)total;
}

/* Prints all of a line but its name. */
static void print_usage_figures(const struct usage *u, struct sums sums, const json_t *quota, uint64_t depth)
{
	printf("%10s  %9" PRIu64 "  %5.1f%%  ", quantity_bytes((double)sums.bytes).text, sums.keys,
	    percent_of_total(u, sums.bytes));
	folder_quotas_print_cell(&u->quotas, quota);
	printf("%*s", depth > 1 ? (int)(2 * (depth - 1)) : 0, "");
}

static void print_usage_record(const struct usage *u, const struct folder *f, json_t *quota)
{
	json_t *record = json_object();

	doc_set_bytes(record, f->depth > 0 ? "folder" : "prefix", blob_bytes(f->name));
	json_object_set_new(record, "depth", json_integer((json_int_t)f->depth));
	json_object_set_new(record, "keys", json_integer((json_int_t)f->sums.keys));
	json_object_set_new(record, "bytes", json_integer((json_int_t)f->sums.bytes));
	if (quota != NULL)
		json_object_set(record, "quota", quota);
	if (f->depth == 0)
		json_object_set(record, "largest", u->largest);
	if (f->depth == 0 && u->partial)
		json_object_set_new(record, "partial", json_true());
	doc_print(stdout, record);
	json_decref(record);
}

static void print_usage_folder(const struct usage *u, const struct folder *f)
{
	json_t *quota = folder_quotas_find(&u->quotas, blob_bytes(f->name));

	if (option_wants_json()) {
		print_usage_record(u, f, quota);
		return;
	}
	print_usage_figures(u, f->sums, quota, f->depth);
	output_escaped(stdout, f->depth > 0 ? blob_bytes(f->name) : bytes_text("total"));
	putchar('\n');
}

/* Prints the lines that make those of the folders add up to their parent. The first `shown` folders have lines of their own. */
static void print_usage_remainder(const struct usage *u, const struct folder *parent,
    const struct folder **below, size_t count, size_t shown)
{
	struct sums hidden = { 0 }, loose = parent->sums;

	for (size_t i = 0; i < count; i++) {
		loose.keys -= below[i]->sums.keys;
		loose.bytes -= below[i]->sums.bytes;
		if (i >= shown)
			add_sums(&hidden, below[i]->sums);
	}
	if (count > shown) {
		print_usage_figures(u, hidden, NULL, parent->depth + 1);
		printf("(%zu more folder%s)\n", count - shown, count - shown == 1 ? "" : "s");
	}
	if (count > 0 && loose.keys > 0) {
		print_usage_figures(u, loose, NULL, parent->depth + 1);
		puts("(other keys)");
	}
}

/* DEPTH_MOST bounds the recursion. */
static void print_usage_below(const struct usage *u, const struct folder *parent)
{
	size_t count, shown;
	const struct folder **below = list_subfolders(u, parent, &count);

	shown = option_given(OPT_LIMIT) ? MIN(count, option_number(OPT_LIMIT)) : count;
	for (size_t i = 0; i < shown && !ferror(stdout); i++) {
		print_usage_folder(u, below[i]);
		print_usage_below(u, below[i]);
	}
	if (!option_wants_json())
		print_usage_remainder(u, parent, below, count, shown);
	free(below);
}

static void print_usage_heading(const struct usage *u)
{
	char heading[128];

	snprintf(heading, sizeof(heading), "%10s  %9s  %6s  %-*s%s", "SIZE", "KEYS", "SHARE",
	    (int)u->quotas.column_width, u->quotas.column_width > 0 ? "QUOTA" : "", "FOLDER");
	output_coloured(COLOUR_BOLD, heading);
	putchar('\n');
}

static void print_largest_keys(const struct usage *u)
{
	SCOPED_BUF name = { 0 };
	const json_t *key;

	putchar('\n');
	output_coloured(COLOUR_BOLD, "      SIZE   SHARE  LARGEST KEYS");
	putchar('\n');
	for (size_t i = 0; doc_bytes(key = json_array_get(u->largest, i), "key", &name); i++) {
		const uint64_t bytes = (uint64_t)doc_number(key, "bytes");

		printf("%10s  %5.1f%%  ", quantity_bytes((double)bytes).text, percent_of_total(u, bytes));
		output_escaped(stdout, buf_bytes(&name));
		putchar('\n');
	}
}

/* A pipe gets one level unless it asks for more, because scripts read it. So it gets a hint where a terminal gets more levels. */
static void remark_on_usage(const struct usage *u, const char *prefix)
{
	const bool is_empty = u->folders[0].sums.keys == 0;
	uint64_t depth;

	if (is_empty && strchr(prefix, '*') != NULL)
		remark(ARGUMENT_NO_WILDCARD, prefix);
	else if (is_empty)
		slash_hint_give(bytes_text(prefix));
	if (u->partial)
		remark("your permissions cover only some of these keys");
	if (u->count == 2 && !option_given(OPT_DEPTH) && !option_wants_json() &&
	    !output_is_for_person(stdout) && (depth = find_branching_depth(bytes_text(prefix))) > 1)
		remark("there is only one folder at this depth; to see more, add --depth %" PRIu64, depth);
}

int command_du(const struct call *call)
{
	const char *word = call->words[0] != NULL ? call->words[0] : "";
	const struct bytes prefix = bytes_text(word);
	struct usage u = { .largest = json_array(), .depth = 1 };

	if (option_given(OPT_SEPARATOR) && *option_text(OPT_SEPARATOR) == '\0')
		quit(EXIT_USAGE, "--separator must not be empty");
	if (option_number(OPT_DEPTH) > DEPTH_MOST)
		quit(EXIT_USAGE, "--depth must be at most %d", DEPTH_MOST);
	output_require();
	if (option_given(OPT_DEPTH))
		u.depth = option_number(OPT_DEPTH);
	else if (!option_wants_json() && output_is_for_person(stdout))
		u.depth = find_branching_depth(prefix);
	scan_usage(&u, prefix);
	merge_folders_by_name(&u);
	u.quotas = folder_quotas_fetch(prefix);
	remark_on_usage(&u, word);
	if (!option_wants_json())
		print_usage_heading(&u);
	print_usage_below(&u, &u.folders[0]);
	print_usage_folder(&u, &u.folders[0]);
	if (!option_wants_json() && json_array_size(u.largest) > 0)
		print_largest_keys(&u);
	json_decref(u.largest);
	for (size_t i = 0; i < u.count; i++)
		blob_unref(u.folders[i].name);
	free(u.folders);
	folder_quotas_free(&u.quotas);
	return EXIT_OK;
}
