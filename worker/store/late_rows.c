#include "worker/store/late_rows.h"

#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "worker/store/page_format.h"

/* Keys in random order hardly ever rise this often. */
#define RISING_KEYS_MIN 8
/* Every second row of seven is late. A half-full page then gets seven eighths full, which leaves its records room to grow. */
#define ROWS_A_ROUND 7
/* A page holds too few larger rows to take three more for every four. */
#define LATE_ROW_BYTES_MAX (PAGE_BYTES / 16)
/* What a row takes in a page beside its key and its record. */
#define ROW_OVERHEAD_BYTES 12

void late_rows_init(struct late_rows *l)
{
	*l = (struct late_rows){ 0 };
	STAILQ_INIT(&l->rows);
}

void late_rows_free(struct late_rows *l)
{
	while (!STAILQ_EMPTY(&l->rows))
		free(late_rows_take(l, true));
	buf_free(&l->last_key);
}

bool late_rows_rise_to(const struct late_rows *l, struct bytes key)
{
	return bytes_compare(key, buf_bytes(&l->last_key)) > 0;
}

static void keep_late_row(struct late_rows *l, struct bytes key, struct bytes record)
{
	struct late_row *row = xmalloc(sizeof(*row) + key.size + record.size);

	row->key = bytes_of(memcpy(row->room, key.data, key.size), key.size);
	row->record = bytes_of(row->room + key.size, record.size);
	if (record.size > 0)
		memcpy(row->room + key.size, record.data, record.size);
	row->due = l->inserted_bytes + PAGE_BYTES;
	STAILQ_INSERT_TAIL(&l->rows, row, link);
}

bool late_rows_offer(struct late_rows *l, struct bytes key, struct bytes record)
{
	const size_t bytes = key.size + record.size + ROW_OVERHEAD_BYTES;

	l->rising = late_rows_rise_to(l, key) ? l->rising + 1 : 0;
	buf_clear(&l->last_key);
	buf_append(&l->last_key, key);
	if (l->rising < RISING_KEYS_MIN || l->rising % ROWS_A_ROUND % 2 == 0 || bytes > LATE_ROW_BYTES_MAX) {
		l->inserted_bytes += bytes;
		return false;
	}
	keep_late_row(l, key, record);
	return true;
}

struct late_row *late_rows_take(struct late_rows *l, bool any)
{
	struct late_row *row = STAILQ_FIRST(&l->rows);

	if (row == NULL || (!any && row->due > l->inserted_bytes))
		return NULL;
	STAILQ_REMOVE_HEAD(&l->rows, link);
	return row;
}

const struct late_row *late_rows_from(const struct late_rows *l, struct bytes key)
{
	const struct late_row *row = STAILQ_FIRST(&l->rows);

	if (row == NULL || late_rows_rise_to(l, key))
		return NULL;
	while (row != NULL && bytes_compare(row->key, key) < 0)
		row = STAILQ_NEXT(row, link);
	return row;
}
