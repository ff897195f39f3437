#include "daemon/conf_report.h"

#include "common/report/status.h"

static void report_option(
    const struct conf *running, const struct conf *wanted, const struct conf_option *o, struct buf *to)
{
	const char *origin = conf_origin(running, o);
	struct buf value = { 0 }, next = { 0 };

	conf_put_value(running, o, &value);
	conf_put_value(wanted, o, &next);
	status_option_put(to, &(struct status_option){ .section = bytes_text(o->section),
				  .name = bytes_text(o->name),
				  .value = buf_bytes(&value),
				  .wanted = buf_bytes(&next),
				  .origin = bytes_text(origin != NULL ? origin : "") });
	buf_free(&value);
	buf_free(&next);
}

void conf_report(const struct conf *running, const struct conf *wanted, const char *refused, struct buf *to)
{
	struct buf options = { 0 };

	for (size_t n = 0; n < CONF_OPTIONS; n++)
		report_option(running, wanted != NULL ? wanted : running, conf_option(n), &options);
	buf_clear(to);
	status_config_put(to, &(struct status_config){ bytes_text(refused), buf_bytes(&options) });
	buf_free(&options);
}
