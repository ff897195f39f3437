#include "worker/kv/format/redact.h"

/* The steps that a write can have, and whose results are kv_records. */
static bool has_key_records(enum kv_step_kind kind)
{
	return kind == STEP_PUT || kind == STEP_DELETE || kind == STEP_DELETE_RANGE || kind == STEP_GET ||
	       kind == STEP_RANGE || kind == STEP_LIST_FOLDER || kind == STEP_SELECT || kind == STEP_SET ||
	       kind == STEP_DELETE_IF || kind == STEP_CHECK || kind == STEP_LOOKUP;
}

static bool redact_records(struct bytes records, enum redaction what, struct buf *out)
{
	struct kv_record record;
	bool had_any = false;

	for (struct reader r = reader_of(records); r.left > 0 && kv_record_get(&r, &record);) {
		const size_t before = record.value.size + record.byline.size;

		if (what == REDACT_VALUES)
			record.value.size = 0;
		record.byline = byline_shown(record.byline, what == REDACT_AUTHORS);
		had_any |= record.value.size + record.byline.size < before;
		kv_record_put(out, &record);
	}
	return had_any;
}

static bool redact_step(struct kv_step_result step, enum redaction what, struct buf *out)
{
	struct buf records = { 0 };
	bool had_any = step.kind == STEP_TXN ? redact_result(step.records, what, &records)
					     : has_key_records((enum kv_step_kind)step.kind) &&
						   redact_records(step.records, what, &records);

	if (had_any) {
		step.records = buf_bytes(&records);
		step.compacted |= what == REDACT_VALUES && step.kind != STEP_TXN;
	}
	kv_step_result_put(out, &step);
	buf_free(&records);
	return had_any;
}

bool redact_result(struct bytes result, enum redaction what, struct buf *out)
{
	struct reader r = reader_of(result);
	struct kv_step_result step;
	struct buf steps = { 0 };
	struct kv_result head;
	bool had_any = false;

	kv_result_get(&r, &head);
	for (r = reader_of(head.steps); r.left > 0 && kv_step_result_get(&r, &step);)
		had_any |= redact_step(step, what, &steps);
	head.steps = buf_bytes(&steps);
	kv_result_put(out, &head);
	buf_free(&steps);
	return had_any;
}
