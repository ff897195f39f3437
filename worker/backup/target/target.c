#include "worker/backup/target/target.h"

#include <stdio.h>

#include "common/report/etcd_words.h"

enum err target_fail(struct target *t, enum err e, const char *format, ...)
{
	struct etcd_words why;
	va_list ap;

	va_start(ap, format);
	why = etcd_words_vprintf(format, ap);
	va_end(ap);
	buf_clear(&t->why);
	buf_append_text(&t->why, why.text);
	return e;
}

void target_announce(struct target *t, const char *name, uint64_t size)
{
	if (t->ops->announce != NULL)
		t->ops->announce(t, name, size);
}

enum err target_list_deleted(struct target *t, const struct target_listing *l)
{
	return t->ops->list_deleted != NULL ? t->ops->list_deleted(t, l) : ERR_OK;
}

void target_close(struct target *t)
{
	if (t == NULL)
		return;
	t->ops->abandon(t);
	buf_free(&t->why);
	t->ops->close(t);
}
