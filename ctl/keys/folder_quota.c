#include "ctl/keys/folder_quota.h"

#include <string.h>
#include <sys/param.h>

#include "common/diagnosis/quota_share.h"
#include "ctl/client/failover.h"
#include "ctl/io/output.h"

#define COLUMN_GAP 2

struct quota_cell {
	char text[64];
	enum colour colour;
};

static struct quota_cell describe_folder_quota(const json_t *quota)
{
	const double share = quota_share(quota), max_bytes = (double)doc_number(quota, "max_bytes");
	const long long percent = quota_percent(quota);
	struct quota_cell cell = { "-", COLOUR_NONE };

	if (quota_is_closed(quota))
		return (struct quota_cell){ "closed", COLOUR_NONE };
	if (doc_is(quota, "counting"))
		snprintf(cell.text, sizeof(cell.text), "counting");
	else if (max_bytes > 0 && (double)doc_number(quota, "bytes") / max_bytes >= share)
		snprintf(
		    cell.text, sizeof(cell.text), "%lld%% of %s", percent, quantity_bytes(max_bytes).text);
	else if (doc_has(quota, "max_keys"))
		snprintf(cell.text, sizeof(cell.text), "%lld%% of %lld keys", percent,
		    doc_number(quota, "max_keys"));
	if (share >= QUOTA_NEARLY_USED)
		cell.colour = share >= 1 ? COLOUR_RED : COLOUR_YELLOW;
	return cell;
}

static const char *quota_name_of(struct bytes prefix)
{
	return prefix.size > 0 ? (const char *)prefix.data : "";
}

static void keep_folder_quota(struct folder_quotas *q, struct bytes prefix, json_t *quota)
{
	const size_t width = MAX(strlen(describe_folder_quota(quota).text), strlen("QUOTA"));

	json_object_setn_nocheck(q->by_prefix, quota_name_of(prefix), prefix.size, quota);
	q->column_width = MAX(q->column_width, width + COLUMN_GAP);
}

struct folder_quotas folder_quotas_fetch(struct bytes prefix)
{
	struct query query = query_new("GET", "/v1/quotas");
	struct verdict v = failover_try(&query);
	struct folder_quotas q = { .by_prefix = json_object() };
	const json_t *all = v.status == EXIT_OK ? trip_json(v.trip) : NULL;
	SCOPED_BUF name = { 0 };
	json_t *quota;

	if (all == NULL)
		remark("the quotas are left out; to see why, try: holdfastctl quota list");
	if (prefix.size == 0 && doc_has(all, "state"))
		keep_folder_quota(&q, prefix, json_object_get(all, "state"));
	for (size_t i = 0; (quota = doc_at(all, "quotas", i)) != NULL; i++)
		if (doc_bytes(quota, "prefix", &name) && bytes_begins(buf_bytes(&name), prefix))
			keep_folder_quota(&q, buf_bytes(&name), quota);
	verdict_free(&v);
	return q;
}

void folder_quotas_free(struct folder_quotas *q)
{
	json_decref(q->by_prefix);
}

json_t *folder_quotas_find(const struct folder_quotas *q, struct bytes prefix)
{
	return json_object_getn(q->by_prefix, quota_name_of(prefix), prefix.size);
}

void folder_quotas_print_cell(const struct folder_quotas *q, const json_t *quota)
{
	const struct quota_cell cell = describe_folder_quota(quota);

	if (q->column_width == 0)
		return;
	if (cell.colour == COLOUR_NONE)
		fputs(cell.text, stdout);
	else
		output_coloured(cell.colour, cell.text);
	printf("%*s", (int)(q->column_width - strlen(cell.text)), "");
}
