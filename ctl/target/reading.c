#include "ctl/target/reading.h"

#include <poll.h>
#include <stdlib.h>

#include "ctl/cli/options.h"
#include "ctl/io/draft.h"
#include "ctl/io/input.h"
#include "ctl/io/output.h"
#include "worker/backup/target/open.h"
#include "worker/store/store.h"

#define KEY_FILE_BYTES_MOST ((size_t)1 << 20)

static enum err show_reading_progress(struct playback *p, struct kv *kv)
{
	struct target_reading *r = p->arg;

	progress_bar_show(&r->bar, kv != NULL ? kv_meta(kv)->applied_index - r->first_index : 0, p->bytes);
	return ERR_OK;
}

static void remark_on_reading(struct playback *p, const char *text)
{
	(void)p;
	remark("%s", text);
}

static void wait_for_reading(struct playback *p, unsigned ms)
{
	struct target_reading *r = p->arg;

	if (!r->has_waited)
		remark("waiting for the cluster's next heartbeat, which says that the target has all writes "
		       "up to that time");
	r->has_waited = true;
	poll(NULL, 0, (int)ms);
}

void reading_open(struct target_reading *r, const char *url)
{
	struct buf credentials = { 0 }, identities = { 0 }, why = { 0 };
	struct inventory v = { 0 };
	char *root = restore_split_url(url, &v.history);

	if (option_given(OPT_CREDENTIALS))
		input_read(option_text(OPT_CREDENTIALS), KEY_FILE_BYTES_MOST, &credentials);
	if ((v.target = target_open(root, buf_bytes(&credentials), 0, &why)) == NULL)
		quit(EXIT_USAGE, "%s", buf_text(&why));
	*r = (struct target_reading){ .playback = { .inventory = v,
					  .on_progress = show_reading_progress,
					  .on_remark = remark_on_reading,
					  .now_ms = clock_wall_ms(),
					  .wait = wait_for_reading,
					  .arg = r } };
	if (option_given(OPT_IDENTITY)) {
		input_read(option_text(OPT_IDENTITY), KEY_FILE_BYTES_MOST, &identities);
		if (!age_parse_identities(buf_bytes(&identities), &r->playback.identities, &why))
			quit(EXIT_USAGE, "--identity: %s", buf_text(&why));
	}
	r->tables = store_new(&(struct store_options){ .data_dir = draft_temporary_directory() });
	buf_free(&credentials);
	buf_free(&identities);
	buf_free(&why);
	free(root);
}

void reading_close(struct target_reading *r)
{
	tables_drop(r->tables, r->table);
	store_free(r->tables);
	target_close(r->playback.inventory.target);
}

struct backup_goal reading_goal(const struct target_reading *r, const char *option, const char *text)
{
	struct backup_goal goal;
	const char *problem = restore_parse_goal(text, r->playback.now_ms, &goal);

	if (problem != NULL)
		quit(EXIT_USAGE, "%s: \"%s\" %s", option, text, problem);
	return goal;
}

void reading_begin_state(struct target_reading *r, uint64_t first_index, uint64_t last_index)
{
	tables_drop(r->tables, r->table);
	if (tables_scratch(r->tables, &r->table) != ERR_OK)
		quit(EXIT_FAILED, "cannot make a temporary file in %s; name another folder in TMPDIR",
		    draft_temporary_directory());
	r->first_index = first_index;
	r->bar.total = last_index - first_index;
}

const char *reading_why(const struct target_reading *r)
{
	return buf_text(&r->playback.inventory.target->why);
}

void reading_require(const struct target_reading *r, enum err e)
{
	if (e == ERR_OK)
		return;
	quit(e == ERR_DAMAGED      ? EXIT_DAMAGED
	     : e == ERR_NOT_FOUND  ? EXIT_COMPACTED
	     : e == ERR_PERMISSION ? EXIT_DENIED
	     : e == ERR_CONFLICT   ? EXIT_USAGE
				   : EXIT_FAILED,
	    "%s", reading_why(r));
}
