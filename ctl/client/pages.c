#include "ctl/client/pages.h"

#include <sys/param.h>

#include "ctl/client/failover.h"

#define PAGE_RECORDS_MOST 1000

struct pages pages_new(const char *path, const char *array)
{
	return (struct pages){ .first = query_new("GET", path), .array = array, .left = UINT64_MAX };
}

void pages_by_folder(struct pages *p, const char *separator)
{
	if (*separator == '\0')
		quit(EXIT_USAGE, "--separator must not be empty");
	query_parameter(&p->first, "separator", bytes_text(separator));
	p->folders = true;
}

bool pages_is_folder(const json_t *entry)
{
	return doc_has(entry, "folder") || doc_has(entry, "folder64");
}

static int compare_entries(const json_t *a, const json_t *b)
{
	static struct buf left, right;

	doc_bytes(a, pages_is_folder(a) ? "folder" : "key", &left);
	doc_bytes(b, pages_is_folder(b) ? "folder" : "key", &right);
	return (option_given(OPT_REVERSE) ? -1 : 1) * bytes_compare(buf_bytes(&left), buf_bytes(&right));
}

static void merge_folders(json_t *page)
{
	json_t *keys = json_object_get(page, "keys"), *name;

	for (size_t i = 0; (name = doc_at(page, "folders", i)) != NULL; i++)
		json_array_append_new(keys, json_pack("{sO}", "folder", name));
	for (size_t i = 0; (name = doc_at(page, "folders64", i)) != NULL; i++)
		json_array_append_new(keys, json_pack("{sO}", "folder64", name));
	doc_sort(keys, compare_entries);
}

static void fetch_page(struct pages *p)
{
	struct query q = query_new("GET", buf_text(&p->first.target));
	bool first = p->page == NULL;

	query_number(&q, "limit", (long long)MIN(p->left, PAGE_RECORDS_MOST));
	if (p->after.size > 0)
		query_parameter(&q, "after", buf_bytes(&p->after));
	if (p->revision > 0 && !p->present)
		query_number(&q, "revision", p->revision);
	json_decref(p->page);
	p->page = failover_ask(&q);
	if (p->folders)
		merge_folders(p->page);
	p->at = 0;
	p->revision = doc_number(p->page, "revision");
	if (first && !p->quiet && doc_is(p->page, "partial"))
		remark("your permissions cover only some of these %s", p->array);
}

json_t *pages_next(struct pages *p)
{
	if (p->left == 0)
		return NULL;
	/* A page may be empty although more follow. */
	while (doc_at(p->page, p->array, p->at) == NULL) {
		if (p->page != NULL && !doc_bytes(p->page, "next", &p->after))
			return NULL;
		fetch_page(p);
	}
	p->left--;
	return doc_at(p->page, p->array, p->at++);
}

void pages_free(struct pages *p)
{
	query_free(&p->first);
	buf_free(&p->after);
	json_decref(p->page);
}
