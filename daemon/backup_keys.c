#include "daemon/backup_keys.h"

#include "daemon/backup_check.h"
#include "daemon/credentials.h"

/* Returns the next option of [backup] that names a file, beginning with number *n; or NULL. */
static const struct conf_option *next_backup_key(const struct conf *c, size_t *n)
{
	const struct conf_option *o;

	while ((o = conf_option((*n)++)) != NULL &&
	       (conf_file_of(c, o) == NULL || strcmp(o->section, "backup") != 0))
		;
	return o;
}

static void load_backup_key(struct conf *c, const struct conf_option *o, const struct conf *running)
{
	struct conf_file *f = conf_file_of(c, o);
	const struct conf_file *old = running != NULL ? conf_file_of(running, o) : NULL;

	buf_clear(&f->problem);
	if (credentials_read_file(c, o, &f->problem) == ERR_OK &&
	    backup_check_file(c, f, backup_check_url(c), &f->problem)) {
		/* A file that is rightly empty must differ from none. */
		buf_append_text(&f->content, f->path[0] != '\0' && f->content.size == 0 ? "\n" : "");
		return;
	}
	buf_clear(&f->content);
	f->writer = 0;
	/* The old file names the server of the old target. */
	if (old != NULL && strcmp(old->path, f->path) == 0 &&
	    (f == &c->backup_identity_file || strcmp(running->backup_target, c->backup_target) == 0)) {
		buf_append(&f->content, buf_bytes(&old->content));
		f->writer = old->writer;
	}
}

static void read_backup_key(struct conf *c, const struct conf_option *o, const struct conf *running)
{
	struct conf_file *f = conf_file_of(c, o);
	SCOPED_BUF why = { 0 };

	load_backup_key(c, o, running);
	if (f->path[0] != '\0' && credentials_check_size(c, &why) != ERR_OK) {
		buf_clear(&f->content);
		buf_clear(&f->problem);
		buf_move(&f->problem, &why);
	}
}

static void log_backup_key(const struct conf *c, const struct conf_option *o)
{
	struct conf_file *f = conf_file_of(c, o);

	if (f->problem.size == 0)
		backup_check_warn(c, f, backup_check_url(c));
	else if (f->content.size > 0)
		log_warnx("changed keys of the continuous backup were not loaded, and the old ones stay in "
			  "use: [backup] %s: %s",
		    o->name, buf_text(&f->problem));
	else
		log_warnx("the continuous backup waits for its keys: [backup] %s: %s", o->name,
		    buf_text(&f->problem));
}

void backup_keys_read(struct conf *c, const struct conf *running)
{
	const struct conf_option *o;

	for (size_t n = 0; (o = next_backup_key(c, &n)) != NULL;) {
		read_backup_key(c, o, running);
		log_backup_key(c, o);
	}
}

bool backup_keys_are_awaited(const struct conf *c)
{
	const struct conf_option *o;

	for (size_t n = 0; (o = next_backup_key(c, &n)) != NULL;)
		if (conf_file_of(c, o)->path[0] != '\0' && conf_file_of(c, o)->content.size == 0)
			return true;
	return false;
}

static bool is_same_key_file(const struct conf_file *a, const struct conf_file *b)
{
	return a->writer == b->writer && bytes_equal(buf_bytes(&a->content), buf_bytes(&b->content)) &&
	       bytes_equal(buf_bytes(&a->problem), buf_bytes(&b->problem));
}

bool backup_keys_poll(struct conf **seen, struct conf *running)
{
	struct conf *found = conf_copy(running);
	bool has_changed = false, is_unsettled = false;
	const struct conf_option *o;

	for (size_t n = 0; (o = next_backup_key(running, &n)) != NULL;) {
		struct conf_file *ours = conf_file_of(running, o), *theirs = conf_file_of(found, o),
				 former = *ours;

		read_backup_key(found, o, running);
		if (is_same_key_file(ours, theirs))
			continue;
		/* Someone may still be writing. The keys without the endpoint are a valid file. */
		if (*seen == NULL || !is_same_key_file(conf_file_of(*seen, o), theirs)) {
			is_unsettled = true;
			continue;
		}
		*ours = *theirs;
		*theirs = former;
		has_changed = true;
		if (ours->problem.size == 0)
			log_info("changed keys of the continuous backup were loaded: [backup] %s = %s",
			    o->name, ours->path);
		log_backup_key(running, o);
	}
	conf_free(*seen);
	*seen = is_unsettled ? found : NULL;
	conf_free(is_unsettled ? NULL : found);
	return has_changed;
}
