#include "daemon/reload.h"

#include <string.h>

#include "common/report/etcd_words.h"

static void put_setting(const struct conf *c, const struct conf_option *o, struct buf *told)
{
	size_t before = told->size;

	conf_put_value(c, o, told);
	if (told->size == before)
		buf_append_text(told, "not set");
}

static void put_change(
    const struct conf *from, const struct conf *to, const struct conf_option *o, struct buf *told)
{
	const struct conf_file *file = conf_file_of(to, o);

	buf_printf(told, "%s%s = ", told->size > 0 ? ", " : "",
	    etcd_words_printf("[%s] %s", o->section, o->name).text);
	put_setting(to, o, told);
	buf_append_text(told, " (");
	if (file != NULL && strcmp(file->path, conf_file_of(from, o)->path) == 0)
		buf_append_text(told, "new content");
	else
		put_setting(from, o, told);
	buf_append_text(told, ")");
}

static enum err refuse_change(
    const struct conf *from, const struct conf *to, const struct conf_option *o, struct buf *told)
{
	buf_clear(told);
	conf_put_origin(to, o, told);
	buf_printf(told, "%s: it cannot change while the node runs; it is \"",
	    etcd_words_printf("[%s] %s", o->section, o->name).text);
	conf_put_value(from, o, told);
	buf_append_text(told, "\", and the new value is \"");
	conf_put_value(to, o, told);
	buf_append_text(told, "\"");
	/* A node with data would refuse to start under another id. */
	if (strcmp(o->section, "node") != 0 || strcmp(o->name, "id") != 0)
		buf_append_text(told, "; restart the node to apply it");
	return ERR_BAD_REQUEST;
}

enum err reload_plan(const struct conf *from, const struct conf *to, struct reload *plan, struct buf *told)
{
	const struct conf_option *o;
	size_t n = 0;

	*plan = (struct reload){ 0 };
	while ((o = conf_difference(from, to, &n)) != NULL) {
		plan->changes++;
		switch (o->effect) {
		case CONF_LIVE:
			break;
		case CONF_HTTP:
			plan->replace_http = true;
			break;
		case CONF_CONSENSUS:
			plan->replace_consensus = true;
			break;
		case CONF_BACKUP:
			plan->replace_backup = true;
			break;
		case CONF_WORKERS:
			plan->replace_http = plan->replace_consensus = true;
			break;
		case CONF_NEVER:
			return refuse_change(from, to, o, told);
		}
		put_change(from, to, o, told);
	}
	return ERR_OK;
}
