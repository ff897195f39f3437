#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/report/metric_inside.h"
#include "common/report/metric_text.h"
#include "common/report/status.h"
#include "common/text/url.h"

#define NS_IN_SECOND 1000000000

static const size_t axis_cap[AXIS_COUNT] = {
	[AXIS_NONE] = 1,
	[AXIS_VERSION] = METRIC_CELLS_VERSION,
	[AXIS_WORKER] = METRIC_CELLS_WORKER,
	[AXIS_ROLE] = METRIC_CELLS_ROLE,
	[AXIS_CERTIFICATE] = METRIC_CELLS_CERTIFICATE,
	[AXIS_ROUTE] = SIZE_MAX,
	[AXIS_CODE] = METRIC_CODES,
	[AXIS_PROCESS] = 1,
	[AXIS_ETCD] = 1,
	[AXIS_SERVER_VERSION] = 1,
	[AXIS_CLUSTER_VERSION] = 1,
	[AXIS_GRPC_METHOD] = METRIC_CELLS_GRPC_METHOD,
	[AXIS_GRPC_CODE] = METRIC_CELLS_GRPC_CODE,
};

struct metric_words {
	struct axis {
		char **words;
		size_t count;
	} axes[AXIS_COUNT];
	bool hides_prefixes;
	const char *const *selected; /* NULL: all */
};

static void put_escaped(struct buf *to, const char *text, bool quotes)
{
	for (; *text != '\0'; text++) {
		if (*text == '\n')
			buf_append_text(to, "\\n");
		else if (*text == '\\' || (*text == '"' && quotes))
			buf_printf(to, "\\%c", *text);
		else
			buf_append(to, bytes_of(text, 1));
	}
}

void metric_put_label(struct buf *to, const char *name, const char *value)
{
	buf_printf(to, "%s%s=\"", to->size > 0 ? "," : "", name);
	put_escaped(to, value, true);
	buf_append_text(to, "\"");
}

static void add_one(struct metric_words *w, enum metric_axis axis, const char *name, const char *value)
{
	struct buf label = { 0 };

	metric_put_label(&label, name, value);
	metric_words_add(w, axis, buf_bytes(&label));
	buf_free(&label);
}

struct metric_words *metric_words_new(void)
{
	struct metric_words *w = xcalloc(1, sizeof(*w));

	metric_words_add(w, AXIS_NONE, (struct bytes){ 0 });
	add_one(w, AXIS_WORKER, "worker", "consensus"); /* in the order of enum metric_worker */
	add_one(w, AXIS_WORKER, "worker", "http");
	add_one(w, AXIS_WORKER, "worker", "backup");
	for (int role = ROLE_UNFORMED; role < METRIC_CELLS_ROLE; role++)
		add_one(w, AXIS_ROLE, "role", node_role_name((enum node_role)role));
#define CERTIFICATE(section, name, own) add_one(w, AXIS_CERTIFICATE, "option", #section "_" #name);
#include "common/report/certificate.def"
#undef CERTIFICATE
	return w;
}

void metric_words_free(struct metric_words *w)
{
	if (w == NULL)
		return;
	for (int axis = 0; axis < AXIS_COUNT; axis++) {
		for (size_t i = 0; i < w->axes[axis].count; i++)
			free(w->axes[axis].words[i]);
		free(w->axes[axis].words);
	}
	free(w);
}

void metric_words_add(struct metric_words *w, enum metric_axis axis, struct bytes labels)
{
	struct axis *a = &w->axes[axis];

	assert(a->count < axis_cap[axis]);
	a->words = xreallocarray(a->words, a->count + 1, sizeof(*a->words));
	a->words[a->count++] = bytes_dup_text(labels);
}

/* --- the sums --- */

static size_t slots_used(const struct metric_board *b)
{
	return atomic_load_explicit(&b->used, memory_order_relaxed);
}

/* One series of a row. `route` counts only with AXIS_ROUTE. */
struct cell {
	size_t route, number;
	size_t slot, slots_end; /* those that are added up */
};

static const void *metric_field_of(
    const struct metric_board *b, size_t slot, const struct metric_row *row, size_t route)
{
	if (row->axes[0] == AXIS_ROUTE)
		return (const char *)&b->routes[route][slot] + row->offset;
	return (const char *)&b->slots[slot] + row->offset;
}

static uint64_t sum_values(const struct metric_board *b, const struct metric_row *row, struct cell cell)
{
	uint64_t sum = 0;

	for (size_t slot = cell.slot; slot < cell.slots_end; slot++) {
		const _Atomic uint64_t *values = metric_field_of(b, slot, row, cell.route);

		sum += atomic_load_explicit(&values[cell.number], memory_order_relaxed);
	}
	return sum;
}

/* Counters, gauges and readings are single numbers. */
_Static_assert(sizeof(struct metric_counter) == sizeof(uint64_t), "a counter is a number");
_Static_assert(sizeof(struct metric_gauge) == sizeof(uint64_t), "a gauge is a number");
_Static_assert(sizeof(struct metric_reading) == sizeof(uint64_t), "a reading is a number");

struct sums {
	uint64_t buckets[METRIC_BOUNDS + 1], sum, count;
};

/* The count is the sum of the buckets that were read, so that the two agree while other processes write. */
static struct sums sum_histograms(
    const struct metric_board *b, const struct metric_row *row, struct cell cell)
{
	struct sums s = { 0 };

	for (size_t slot = cell.slot; slot < cell.slots_end; slot++) {
		const struct metric_histogram *h =
		    (const struct metric_histogram *)metric_field_of(b, slot, row, cell.route) + cell.number;

		for (size_t i = 0; i <= METRIC_BOUNDS; i++)
			s.buckets[i] += atomic_load_explicit(&h->buckets[i], memory_order_relaxed);
		s.sum += atomic_load_explicit(&h->sum, memory_order_relaxed);
	}
	for (size_t i = 0; i <= METRIC_BOUNDS; i++)
		s.count += s.buckets[i];
	return s;
}

/* --- the text --- */

static void put_metric_number(struct buf *to, enum metric_unit unit, uint64_t value)
{
	unsigned digits = 9;
	uint64_t rest = value % NS_IN_SECOND;

	if (unit == METRIC_ONE) {
		buf_printf(to, "%" PRIu64, value);
		return;
	}
	buf_printf(to, "%" PRIu64, value / NS_IN_SECOND);
	if (rest == 0)
		return;
	for (; rest % 10 == 0; rest /= 10)
		digits--;
	buf_printf(to, ".%0*" PRIu64, (int)digits, rest);
}

/* Writes name{labels,le="bound"} and a blank. */
static void begin_sample(struct buf *to, const char *name, const char *suffix, struct bytes labels)
{
	buf_printf(to, "%s%s", name, suffix);
	if (labels.size > 0) {
		buf_append_text(to, "{");
		buf_append(to, labels);
		buf_append_text(to, "}");
	}
	buf_append_text(to, " ");
}

static void put_bucket(
    struct buf *to, const struct metric_row *row, struct bytes labels, size_t n, uint64_t cumulative)
{
	struct buf with = { 0 }, bound = { 0 };

	if (n < METRIC_BOUNDS)
		put_metric_number(&bound, row->unit, metric_bounds[row->unit][n]);
	else
		buf_append_text(&bound, "+Inf");
	buf_append(&with, labels);
	metric_put_label(&with, "le", buf_text(&bound));
	begin_sample(to, row->name, "_bucket", buf_bytes(&with));
	buf_printf(to, "%" PRIu64 "\n", cumulative);
	buf_free(&with);
	buf_free(&bound);
}

static void put_histogram(
    struct buf *to, const struct metric_row *row, struct bytes labels, const struct sums *s)
{
	uint64_t cumulative = 0;

	for (size_t i = 0; i <= METRIC_BOUNDS; i++) {
		cumulative += s->buckets[i];
		put_bucket(to, row, labels, i, cumulative);
	}
	begin_sample(to, row->name, "_sum", labels);
	put_metric_number(to, row->unit, s->sum);
	buf_append_text(to, "\n");
	begin_sample(to, row->name, "_count", labels);
	buf_printf(to, "%" PRIu64 "\n", s->count);
}

static bool is_shown(const struct metric_row *row, uint64_t count)
{
	if (row->axes[0] == AXIS_GRPC_METHOD && row->type == METRIC_HISTOGRAM)
		return count > 0;
	if (row->axes[0] == AXIS_ETCD)
		return count != UINT64_MAX; /* it is not known */
	return count > 0 || (row->axes[0] != AXIS_ROUTE && row->axes[0] != AXIS_CERTIFICATE);
}

static void put_cell(struct buf *to, const struct metric_board *b, const struct metric_row *row,
    struct cell cell, struct bytes labels)
{
	if (row->type == METRIC_HISTOGRAM) {
		struct sums s = sum_histograms(b, row, cell);

		if (is_shown(row, s.count))
			put_histogram(to, row, labels, &s);
	} else {
		uint64_t value = sum_values(b, row, cell);

		if (!is_shown(row, value))
			return;
		begin_sample(to, row->name, "", labels);
		put_metric_number(to, row->unit, value);
		buf_append_text(to, "\n");
	}
}

static void put_metric_head(struct buf *to, const struct metric_row *row)
{
	static const char *const types[] = { "counter", "gauge", "histogram", "counter" };

	buf_printf(to, "# HELP %s ", row->name);
	put_escaped(to, row->help, false);
	buf_printf(to, "\n# TYPE %s %s\n", row->name, types[row->type]);
}

/* --- the processes --- */

static uint32_t name_of(const struct metric_board *b, size_t slot)
{
	return atomic_load_explicit(&b->names[slot], memory_order_relaxed);
}

/* While a worker is being replaced, two processes have its name. Only the newer one is shown. */
static bool is_latest(const struct metric_board *b, size_t slot)
{
	uint64_t start = b->slots[slot].process_start_time_seconds->value;

	for (size_t other = 0; other < slots_used(b); other++) {
		uint64_t its = b->slots[other].process_start_time_seconds->value;

		if (name_of(b, other) == name_of(b, slot) && (its > start || (its == start && other > slot)))
			return false;
	}
	return true;
}

static void put_process_label(struct buf *to, uint32_t name)
{
	char text[32];

	switch (name - 1) {
	case PROCESS_SUPERVISOR:
		metric_put_label(to, "process", "supervisor");
		return;
	case PROCESS_BACKUP:
		metric_put_label(to, "process", "backup");
		return;
	case PROCESS_CONSENSUS:
		metric_put_label(to, "process", "consensus");
		return;
	}
	snprintf(text, sizeof(text), "http-%u", (unsigned)(name - 1 - PROCESS_HTTP));
	metric_put_label(to, "process", text);
}

static void put_processes(struct buf *to, const struct metric_board *b, const struct metric_row *row)
{
	struct buf labels = { 0 };

	for (size_t slot = 0; slot < slots_used(b); slot++) {
		const _Atomic uint64_t *value = metric_field_of(b, slot, row, 0);
		uint32_t name = name_of(b, slot);

		if (name == 0 || !is_latest(b, slot))
			continue;
		buf_clear(&labels);
		put_process_label(&labels, name);
		begin_sample(to, row->name, "", buf_bytes(&labels));
		put_metric_number(to, row->unit, atomic_load_explicit(value, memory_order_relaxed));
		buf_append_text(to, "\n");
	}
	buf_free(&labels);
}

/* --- the quotas --- */

#define QUOTA_READS_MAX 100

void metric_words_hide_prefixes(struct metric_words *w)
{
	w->hides_prefixes = true;
}

/* A prefix is any bytes, and a label must be UTF-8. So the prefix is percent-encoded, as in a URL. */
static void put_quota_labels(
    struct buf *to, const struct metric_words *w, const struct metric_quota_name *name)
{
	const uint32_t size = name->prefix_size;
	const uint64_t number = name->number;

	if (number == 0)
		buf_append_text(to, "quota=\"state\"");
	else
		buf_printf(to, "quota=\"%" PRIu64 "\"", number);
	if (size == UINT32_MAX || w->hides_prefixes)
		return;
	buf_append_text(to, ",prefix=\"");
	for (size_t i = 0; i < size && i < METRIC_PREFIX_BYTES_MAX; i++) {
		const uint8_t c = name->prefix[i];

		percent_escape(to, bytes_of(&c, 1), " %\"\\<>&");
	}
	buf_append_text(to, size > METRIC_PREFIX_BYTES_MAX ? "...\"" : "\"");
}

/* Returns false if the cells have changed meanwhile. */
static bool try_to_put_quotas(
    struct buf *to, const struct metrics *m, const struct metric_words *w, const struct metric_row *row)
{
	const _Atomic uint64_t *values = (const void *)((const char *)m + row->offset);
	const uint64_t edition = m->quota_edition;
	struct buf labels = { 0 };

	for (size_t cell = 0; cell < m->quotas->value && cell < METRIC_CELLS_QUOTA; cell++) {
		if (values[cell] == UINT64_MAX)
			continue;
		buf_clear(&labels);
		put_quota_labels(&labels, w, &m->quota_names[cell]);
		begin_sample(to, row->name, "", buf_bytes(&labels));
		put_metric_number(to, row->unit, values[cell]);
		buf_append_text(to, "\n");
	}
	buf_free(&labels);
	return edition % 2 == 0 && edition == m->quota_edition;
}

static void put_quota_series(
    struct buf *to, const struct metric_board *b, const struct metric_words *w, const struct metric_row *row)
{
	for (size_t slot = 0; slot < slots_used(b); slot++) {
		const size_t start = to->size;

		for (int i = 0; i < QUOTA_READS_MAX && !try_to_put_quotas(to, &b->slots[slot], w, row); i++)
			to->size = start;
	}
}

/* --- etcd's metrics --- */

static void put_known_peers(struct buf *to, const struct metrics *m, const struct metric_row *row)
{
	const uint64_t own = m->etcd_server_id->value;

	for (size_t cell = 0; cell <= METRIC_MEMBERS; cell++) {
		const uint64_t id = cell < METRIC_MEMBERS ? m->member_ids[cell] : own;

		if (id != 0)
			buf_printf(
			    to, "%s{Local=\"%" PRIx64 "\",Remote=\"%" PRIx64 "\"} 1\n", row->name, own, id);
	}
}

static void put_member_series(
    struct buf *to, const struct metric_board *b, const struct metric_row *row, size_t slot)
{
	const struct metrics *m = &b->slots[slot];
	char label[32];

	if (row->axes[0] == AXIS_REMOTE) {
		put_known_peers(to, m, row);
		return;
	}
	if (row->axes[0] == AXIS_SERVER_ID) {
		buf_printf(
		    to, "%s{server_id=\"%" PRIx64 "\"} 1\n", row->name, (uint64_t)m->etcd_server_id->value);
		return;
	}
	for (size_t cell = 0; cell < METRIC_MEMBERS; cell++) {
		const uint64_t id = m->member_ids[cell];

		snprintf(
		    label, sizeof(label), "%s=\"%" PRIx64 "\"", row->axes[0] == AXIS_TO ? "To" : "From", id);
		if (id != 0)
			put_cell(to, b, row, (struct cell){ 0, cell, slot, slot + 1 }, bytes_text(label));
	}
}

/* Only a running consensus worker has an id. The cells of an earlier one may stand for other members. */
static void put_series_of_members(struct buf *to, const struct metric_board *b, const struct metric_row *row)
{
	for (size_t slot = 0; slot < slots_used(b); slot++)
		if (b->slots[slot].etcd_server_id->value != 0)
			put_member_series(to, b, row, slot);
}

/* etcd is one process, so its tools expect one series. */
static bool is_summed_for_etcd(const struct metric_row *row)
{
	return row->offset == offsetof(struct metrics, process_resident_memory_bytes) ||
	       row->offset == offsetof(struct metrics, process_cpu_seconds_total);
}

/* Each process has a limit of descriptors of its own, so a sum would hide the one that runs out. */
static struct cell choose_slots_for_etcd(const struct metric_board *b, const struct metric_row *row)
{
	struct cell cell = { .slots_end = slots_used(b) };
	double most = 0;

	if (row->offset != offsetof(struct metrics, os_fd_used) &&
	    row->offset != offsetof(struct metrics, os_fd_limit))
		return cell;
	for (size_t slot = 0; slot < slots_used(b); slot++) {
		const double used = (double)b->slots[slot].os_fd_used->value,
			     limit = (double)b->slots[slot].os_fd_limit->value;

		if (limit > 0 && used / limit > most) {
			most = used / limit;
			cell = (struct cell){ .slot = slot, .slots_end = slot + 1 };
		}
	}
	return cell;
}

void metric_words_select(struct metric_words *w, const char *const *beginnings)
{
	w->selected = beginnings;
}

static bool is_row_selected(const struct metric_words *w, const struct metric_row *row)
{
	for (const char *const *name = w->selected; name != NULL && *name != NULL; name++)
		if (strncmp(row->name, *name, strlen(*name)) == 0)
			return true;
	return w->selected == NULL;
}

void metric_put_text(const struct metric_board *b, const struct metric_words *w, struct buf *to)
{
	const bool as_etcd = w->axes[AXIS_ETCD].count > 0;
	const struct metric_row *row;
	struct buf labels = { 0 };

	for (size_t n = 0; (row = metric_row(n)) != NULL; n++) {
		const struct axis *first = &w->axes[row->axes[0]], *second = &w->axes[row->axes[1]];

		if (row->axes[0] >= AXIS_ETCD && !as_etcd)
			continue;
		if (!is_row_selected(w, row))
			continue;
		if (w->selected == NULL)
			put_metric_head(to, row);
		if (row->axes[0] == AXIS_SERVER_ID || row->axes[0] == AXIS_TO || row->axes[0] == AXIS_FROM ||
		    row->axes[0] == AXIS_REMOTE)
			put_series_of_members(to, b, row);
		if (row->axes[0] == AXIS_PROCESS && as_etcd && is_summed_for_etcd(row))
			put_cell(
			    to, b, row, (struct cell){ .slots_end = slots_used(b) }, (struct bytes){ 0 });
		else if (row->axes[0] == AXIS_PROCESS)
			put_processes(to, b, row);
		if (row->axes[0] == AXIS_QUOTA)
			put_quota_series(to, b, w, row);
		if (row->axes[0] == AXIS_ETCD) {
			put_cell(to, b, row, choose_slots_for_etcd(b, row), (struct bytes){ 0 });
			continue;
		}
		for (size_t i = 0; i < first->count; i++)
			for (size_t k = 0; k < second->count; k++) {
				buf_clear(&labels);
				buf_append_text(&labels, first->words[i]);
				if (row->axes[1] != AXIS_NONE)
					buf_printf(&labels, ",%s", second->words[k]);
				put_cell(to, b, row,
				    (struct cell){ i, row->axes[0] == AXIS_ROUTE ? k : i, 0, slots_used(b) },
				    buf_bytes(&labels));
			}
	}
	buf_free(&labels);
}
