#include "ctl/target/reading.h"

#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/conf/target_url.h"
#include "ctl/cli/options.h"
#include "ctl/io/draft.h"
#include "ctl/io/input.h"
#include "ctl/io/output.h"
#include "ctl/target/sealed.h"
#include "worker/backup/target/credential_fetch.h"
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
		remark("waiting for the cluster's next heartbeat, to confirm that the target has all writes "
		       "up to that time");
	r->has_waited = true;
	poll(NULL, 0, (int)ms);
}

/* The file may be a pipe or standard input, which cannot be read again. */
static void read_credentials_file(const char *path, struct conf_file *file)
{
	const bool is_input = path_is_standard(path);
	struct stat st;

	file->path = xstrdup(is_input ? "" : path);
	if ((is_input ? fstat(STDIN_FILENO, &st) : stat(path, &st)) == -1 ||
	    (S_ISREG(st.st_mode) && !is_input))
		file->writer = CONF_FILE_ANYBODY;
	else
		file->writer = conf_file_writer(&st);
	if (file->writer != CONF_FILE_ANYBODY ||
	    !credential_read_file(file->path, &file->content, &file->writer))
		input_read(path, KEY_FILE_BYTES_MOST, &file->content);
}

static struct credential_source *open_credentials(const char *root)
{
	struct conf_file file = { 0 };
	struct credential_source *source;
	struct s3_profile *p = NULL;
	struct buf why = { 0 };

	if (option_given(OPT_CREDENTIALS))
		read_credentials_file(option_text(OPT_CREDENTIALS), &file);
	else
		file.path = xstrdup("");
	if (target_url_problem(root) != NULL)
		quit(EXIT_USAGE, "%s", target_url_problem(root));
	if (target_url_is_s3(root) && (p = s3_profile_read(buf_bytes(&file.content), &why)) == NULL)
		quit(EXIT_USAGE, "the credentials for S3: %s", buf_text(&why));
	/* A web identity of the environment would go to Amazon, although the file may be meant to name another server. */
	if (p != NULL && p->key_id == NULL && file.path[0] != '\0' && file.content.size == 0)
		quit(EXIT_USAGE, "the credentials for S3: %s is empty", file.path);
	if (p != NULL && p->warning != NULL)
		remark("the credentials for S3: %s", p->warning);
	source = credential_source_new(root, &file);
	s3_profile_free(p);
	credential_wipe(&file.content);
	free(file.path);
	return source;
}

void reading_open(struct target_reading *r, const char *url)
{
	SCOPED_BUF why = { 0 };
	struct inventory v = { 0 };
	char *root = restore_split_url(url, &v.history);
	struct credential_source *credentials = open_credentials(root);

	v.target = target_open(root, credentials, 0, &why);
	*r = (struct target_reading){ .playback = { .inventory = v,
					  .on_progress = show_reading_progress,
					  .on_remark = remark_on_reading,
					  .now_ms = clock_wall_ms(),
					  .wait = wait_for_reading,
					  .arg = r } };
	r->root = root;
	r->credentials = credentials;
	sealed_read_identities(&r->playback.identities);
	r->tables = store_new(&(struct store_options){ .data_dir = draft_temporary_directory() });
}

void reading_close(struct target_reading *r)
{
	tables_drop(r->tables, r->table);
	store_free(r->tables);
	target_close(r->playback.inventory.target);
	credential_source_free(r->credentials);
	free(r->root);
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
		quit(EXIT_FAILED, "cannot create a temporary file in %s; set TMPDIR to another directory",
		    draft_temporary_directory());
	r->first_index = first_index;
	r->bar.total = last_index - first_index;
}

json_t *reading_json_of_point(struct backup_point p)
{
	const struct chain_text time = chain_describe_time(p.time_ms);

	return json_pack("{sIss}", "revision", (json_int_t)p.revision, "time", time.text);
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
