#include "worker/kv/image/row_estimate.h"

/*
 * Rows under one prefix tend to be alike, and those under another may be a hundred times as large. So the keys are split into
 * ranges, at the first byte in which the first and the last key differ, and each range is counted and sampled by itself.
 */
#define SPLITS 64 /* of each table */
#define SAMPLE_BYTES ((uint64_t)8 * 1024) /* at each end of a range */
#define ROW_OVERHEAD_BYTES 16 /* in a page */

/* The keys from `from` on, and below `to` unless that is empty. */
struct stratum {
	enum kv_table table;
	struct bytes from, to;
	uint64_t count;
	unsigned splits; /* that it may still have */
};

struct row_sample {
	uint64_t rows_most, rows, bytes;
	struct buf first_key;
};

static bool on_sampled_row(void *arg, struct bytes key, struct bytes row)
{
	struct row_sample *s = arg;

	if (s->rows++ == 0)
		buf_append(&s->first_key, key);
	s->bytes += ROW_OVERHEAD_BYTES + key.size + row.size;
	return s->rows < s->rows_most && s->bytes < SAMPLE_BYTES;
}

/* Shortens the higher key to one that lies above the lower, and not above itself. */
static void cut_to_middle(struct bytes low, struct buf *high)
{
	size_t i = 0;

	while (i < low.size && low.data[i] == high->data[i])
		i++;
	if (i < low.size)
		high->data[i] = (uint8_t)((low.data[i] + high->data[i] + 1) / 2);
	high->size = i + 1;
}

static enum err estimate_stratum(struct table *t, struct stratum s, uint64_t *bytes);

static enum err estimate_halves(struct table *t, struct stratum s, struct bytes middle, uint64_t *bytes)
{
	struct stratum low = { .table = s.table, .from = s.from, .to = middle };
	enum err e = table_count(t, s.table, s.from, middle, &low.count);

	if (e != ERR_OK)
		return e;
	low.splits = (unsigned)((s.splits - 1) * low.count / s.count);
	if ((e = estimate_stratum(t, low, bytes)) != ERR_OK)
		return e;
	return estimate_stratum(t,
	    (struct stratum){ s.table, middle, s.to, s.count - low.count, s.splits - 1 - low.splits }, bytes);
}

/* Adds to *bytes. */
static enum err estimate_stratum(struct table *t, struct stratum s, uint64_t *bytes)
{
	struct row_sample front = { .rows_most = s.count }, back = front;
	enum err e;

	if (s.count == 0)
		return ERR_OK;
	if ((e = table_scan(t, s.table, s.from, on_sampled_row, &front)) == ERR_OK)
		e = table_scan_back(t, s.table, s.to, on_sampled_row, &back);
	if (e == ERR_OK && s.splits > 0 && front.rows < s.count &&
	    bytes_compare(buf_bytes(&front.first_key), buf_bytes(&back.first_key)) < 0) {
		cut_to_middle(buf_bytes(&front.first_key), &back.first_key);
		e = estimate_halves(t, s, buf_bytes(&back.first_key), bytes);
	} else if (e == ERR_OK && front.rows > 0) {
		*bytes += s.count * (front.bytes + back.bytes) / (front.rows + back.rows);
	}
	buf_free(&front.first_key);
	buf_free(&back.first_key);
	return e;
}

enum err row_estimate(struct table *t, uint64_t *bytes)
{
	enum err e = ERR_OK;

	*bytes = 0;
	for (enum kv_table table = TABLE_META + 1; e == ERR_OK && table <= TABLE_LAST; table++) {
		struct stratum all = { .table = table, .splits = SPLITS };

		if ((e = table_count(t, table, all.from, all.to, &all.count)) == ERR_OK)
			e = estimate_stratum(t, all, bytes);
	}
	return e;
}
