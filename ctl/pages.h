#ifndef CTL_PAGES_H
#define CTL_PAGES_H

#include "ctl/query.h"

/* Reads a list of the API record by record. Keys come from one revision. A failure ends the process. */
struct pages {
	struct query first; /* the GET without `after`, `limit` and `revision`; owned */
	const char *array; /* the member of a page that has the records */
	struct buf after; /* empty: from the beginning; owned */
	long long revision; /* 0: that of the first page */
	uint64_t left; /* the most records that are still wanted */
	json_t *page;
	size_t at;
};

struct pages pages_new(const char *path, const char *array);
/* NULL at the end. Borrows; valid until the next call. */
json_t *pages_next(struct pages *p);
void pages_free(struct pages *p);

#endif
