#include "ctl/pages.h"

#include <sys/param.h>

#include "ctl/failover.h"

#define PAGE_RECORDS_MOST 1000

struct pages pages_new(const char *path, const char *array)
{
	return (struct pages){ .first = query_new("GET", path), .array = array, .left = UINT64_MAX };
}

static void fetch_page(struct pages *p)
{
	struct query q = query_new("GET", buf_text(&p->first.target));
	bool first = p->page == NULL;

	query_number(&q, "limit", (long long)MIN(p->left, PAGE_RECORDS_MOST));
	if (p->after.size > 0)
		query_parameter(&q, "after", buf_bytes(&p->after));
	if (p->revision > 0)
		query_number(&q, "revision", p->revision);
	json_decref(p->page);
	p->page = failover_ask(&q);
	p->at = 0;
	p->revision = doc_number(p->page, "revision");
	if (first && doc_is(p->page, "partial"))
		remark("your grants cover only a part of these keys");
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
