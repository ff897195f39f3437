#ifndef CTL_CLIENT_PAGES_H
#define CTL_CLIENT_PAGES_H

#include "ctl/client/query.h"

/* Reads a list of the API record by record. Keys come from one revision. A failure ends the process. */
struct pages {
	struct query first; /* the GET without `after`, `limit` and `revision`; owned */
	const char *array; /* the member of a page that has the records */
	struct buf after; /* empty: from the beginning; owned */
	long long revision; /* 0: that of the first page */
	uint64_t left; /* the most records that are still wanted */
	bool present; /* the list has no past, so each page is of its own revision */
	bool folders; /* set by pages_by_folder() */
	bool quiet; /* it does not remark on a list that the grants cut short */
	json_t *page;
	size_t at;
};

struct pages pages_new(const char *path, const char *array);
/* Makes it a list of one level of keys. A folder comes in its place among them, as a record with only "folder". */
void pages_by_folder(struct pages *p, const char *separator);
bool pages_is_folder(const json_t *entry);
/* NULL at the end. Borrows; valid until the next call. */
json_t *pages_next(struct pages *p);
void pages_free(struct pages *p);

#endif
