#ifndef CTL_KEYS_FOLDER_QUOTA_H
#define CTL_KEYS_FOLDER_QUOTA_H

#include "ctl/client/doc.h"

/* The quotas that du shows beside its folders. */
struct folder_quotas {
	json_t *by_prefix; /* an object; its names are bytes, and need not be UTF-8 */
	size_t column_width; /* with the gap to the next column; 0: there is no quota, and so no column */
};

/* Asks for the quotas at and below a prefix. That of the whole state counts as one on the empty prefix. A failure gets a remark. */
struct folder_quotas folder_quotas_fetch(struct bytes prefix);
void folder_quotas_free(struct folder_quotas *q);

/* Returns the quota on exactly this prefix, as GET /v1/quotas has it; NULL if there is none. Borrows. */
json_t *folder_quotas_find(const struct folder_quotas *q, struct bytes prefix);
/* Prints how full a quota is, by the limit that is nearer. `quota` may be NULL. */
void folder_quotas_print_cell(const struct folder_quotas *q, const json_t *quota);

#endif
