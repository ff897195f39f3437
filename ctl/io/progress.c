#include "ctl/io/progress.h"

#include <sys/param.h>

#include "ctl/io/output.h"

#define BAR "##############################"
#define REDRAW_MS 200

void progress_bar_show(struct progress_bar *p, uint64_t done, uint64_t bytes)
{
	struct instant now = clock_now();
	SCOPED_BUF line = { 0 };
	int width = sizeof(BAR) - 1;

	if (!instant_passed(p->due, now))
		return;
	if (p->due.ns == 0)
		p->began = now;
	p->due = instant_add(now, span_ms(REDRAW_MS));
	if (p->total > 0) {
		int percent = (int)(MIN(done, p->total) * 100 / p->total);

		buf_printf(&line, "[%-*.*s] %3d%%  ", width, width * percent / 100, BAR, percent);
	}
	buf_printf(&line, "%s  %s", quantity_bytes((double)bytes).text,
	    quantity_duration((uint64_t)span_to_ms(instant_between(p->began, now))).text);
	output_live(buf_text(&line));
}
