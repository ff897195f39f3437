#include "worker/kv/table/tables.h"

bool tables_exist(struct tables *ts)
{
	return ts->ops->exist(ts);
}

enum err tables_open(struct tables *ts, struct table **out)
{
	return ts->ops->open(ts, out);
}

enum err tables_sweep(struct tables *ts, enum err outcome)
{
	enum err e = ERR_OK;

	if (ts->ops->sweep != NULL && (outcome == ERR_OK || outcome == ERR_NO_SPACE))
		e = ts->ops->sweep(ts);
	return outcome != ERR_OK ? outcome : e;
}

enum err tables_make(struct tables *ts, struct table **out)
{
	return ts->ops->make(ts, out);
}

enum err tables_prepare(struct tables *ts, struct table *t)
{
	return ts->ops->prepare(ts, t);
}

enum err tables_adopt(struct tables *ts, struct table *t)
{
	return ts->ops->adopt(ts, t);
}

bool tables_drop(struct tables *ts, struct table *t)
{
	return t == NULL || ts->ops->drop(ts, t);
}

void tables_close(struct tables *ts, struct table *t)
{
	if (t != NULL)
		ts->ops->close(ts, t);
}

enum err tables_scratch(struct tables *ts, struct table **out)
{
	return ts->ops->scratch(ts, out);
}

enum err tables_set_aside(struct tables *ts, const char *suffix)
{
	return ts->ops->set_aside(ts, suffix);
}
