#include "daemon/conf_report.h"

#include "common/report/status.h"

static void report_option(
    const struct conf *running, const struct conf *wanted, const struct conf_option *o, struct buf *to)
{
	const char *origin = conf_origin(running, o);
	SCOPED_BUF value = { 0 }, next = { 0 };

	conf_put_value(running, o, &value);
	conf_put_value(wanted, o, &next);
	status_option_put(to, &(struct status_option){ .section = bytes_text(o->section),
				  .name = bytes_text(o->name),
				  .value = buf_bytes(&value),
				  .wanted = buf_bytes(&next),
				  .origin = bytes_text(origin != NULL ? origin : "") });
}

void conf_report(const struct conf *running, const struct conf *wanted, const char *refused, struct buf *to)
{
	SCOPED_BUF options = { 0 };

	for (size_t n = 0; n < CONF_OPTIONS; n++)
		report_option(running, wanted != NULL ? wanted : running, conf_option(n), &options);
	buf_clear(to);
	status_config_put(to, &(struct status_config){ bytes_text(refused), buf_bytes(&options) });
}

void conf_report_amend(struct buf *report, const char *section, const char *name, const char *value)
{
	SCOPED_BUF old = *report, options = { 0 };
	struct reader r = reader_of(buf_bytes(&old));
	struct status_config config = { 0 };
	struct status_option o;

	status_config_get(&r, &config);
	for (r = reader_of(config.options); r.left > 0 && status_option_get(&r, &o);) {
		if (bytes_equal(o.section, bytes_text(section)) && bytes_equal(o.name, bytes_text(name)))
			o.value = o.wanted = bytes_text(value);
		status_option_put(&options, &o);
	}
	*report = (struct buf){ 0 };
	status_config_put(report, &(struct status_config){ config.refused, buf_bytes(&options) });
}
