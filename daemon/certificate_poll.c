#include "daemon/certificate_poll.h"

#include "daemon/credentials.h"

static void swap_file_contents(struct conf *a, struct conf *b)
{
	const struct conf_option *o;

	for (size_t n = 0; (o = conf_option(n)) != NULL; n++) {
		struct conf_file *ours = conf_file_of(a, o), *theirs = conf_file_of(b, o);
		struct buf content;

		if (ours == NULL)
			continue;
		content = ours->content;
		ours->content = theirs->content;
		theirs->content = content;
	}
}

static void refuse_certificates(struct certificate_poll *p, struct buf *why)
{
	if (bytes_equal(buf_bytes(why), buf_bytes(&p->refusal)))
		return;
	log_errorx("changed certificates were not loaded, and the old ones stay in use: %s", buf_text(why));
	buf_clear(&p->refusal);
	buf_append(&p->refusal, buf_bytes(why));
}

bool certificate_poll_run(struct certificate_poll *p, struct conf *running, struct reload *plan)
{
	struct conf *found = conf_copy(running);
	SCOPED_BUF message = { 0 };
	bool readable = credentials_reread_pem(found, &message) == ERR_OK;
	bool loaded = false;

	if (readable && conf_equal(found, running)) {
		certificate_poll_fini(p);
	} else if (p->seen == NULL || !conf_equal(found, p->seen)) {
		/* Someone may still be writing. The first half of a chain or of a list of authorities is a valid file. */
		conf_free(p->seen);
		p->seen = found;
		found = NULL;
	} else if (!readable || credentials_check(found, running, &message) != ERR_OK ||
		   reload_plan(running, found, plan, &message) != ERR_OK) {
		/* The next poll checks them again: a certificate that is not valid yet may be valid then. */
		refuse_certificates(p, &message);
	} else {
		credentials_warn_of_names(found, running);
		log_info("changed certificates were loaded: %s", buf_text(&message));
		swap_file_contents(running, found);
		certificate_poll_fini(p);
		loaded = true;
	}
	conf_free(found);
	return loaded;
}

void certificate_poll_fini(struct certificate_poll *p)
{
	conf_free(p->seen);
	buf_free(&p->refusal);
	*p = (struct certificate_poll){ 0 };
}
