#include "ctl/setup/backup_plan.h"

#include "common/conf/s3_profile.h"
#include "common/conf/target_url.h"
#include "common/random.h"
#include "common/text/unicode.h"
#include "ctl/cli/options.h"
#include "ctl/io/input.h"
#include "ctl/io/output.h"
#include "ctl/setup/node_conf.h"
#include "ctl/setup/shared.h"
#include "worker/backup/chain/age.h"

#define CREDENTIALS "backup-credentials"
#define CREDENTIALS_BYTES_MOST ((size_t)64 * 1024)

static struct buf credentials;

/* --- the options of the command --- */

static void check_planned_target(const char *url)
{
	struct conf *c = conf_new();
	SCOPED_BUF why = { 0 };

	if (target_url_problem(url) != NULL)
		quit(EXIT_USAGE, "--backup: %s", target_url_problem(url));
	if (url[0] != '/' && !target_url_is_s3(url))
		quit(EXIT_USAGE, "--backup takes s3://BUCKET/PREFIX, or the absolute path of a directory "
				 "that all nodes share");
	if (target_url_names_history(url))
		quit(EXIT_USAGE, "--backup: remove the generation's name from the end, because each cluster "
				 "creates its own");
	if (unicode_find_hidden(bytes_text(url), &why))
		quit(EXIT_USAGE, "--backup: the target has %s", buf_text(&why));
	if (conf_set(c, "backup", "target", url, &why) != ERR_OK)
		quit(EXIT_USAGE, "--backup: %s", buf_text(&why));
	conf_free(c);
}

/* The nodes will not have this shell's variables, so the file must do alone. */
static void read_planned_credentials(const char *path)
{
	struct buf why = { 0 };
	struct s3_profile *p;

	input_read(path, CREDENTIALS_BYTES_MOST, &credentials);
	s3_profile_unset_variables();
	if (getenv("AWS_PROFILE") != NULL)
		remark("warning: the nodes do not have your AWS_PROFILE, so they use the file's [default], "
		       "or its only profile");
	unsetenv("AWS_PROFILE");
	if ((p = s3_profile_read(buf_bytes(&credentials), &why)) == NULL)
		quit(EXIT_USAGE, "--credentials: %s: %s", path, buf_text(&why));
	if (p->warning != NULL)
		remark("--credentials: %s", p->warning);
	if (p->has_others)
		remark("warning: %s has several profiles, and every node gets the keys of all; prefer a file "
		       "with only one profile",
		    path);
	s3_profile_free(p);
}

void backup_plan_read(void)
{
	if (option_given(OPT_CREDENTIALS) && !option_given(OPT_BACKUP))
		quit(EXIT_USAGE, "--credentials needs --backup");
	if (!option_given(OPT_BACKUP))
		return;
	check_planned_target(option_text(OPT_BACKUP));
	if (option_given(OPT_CREDENTIALS) && !target_url_is_s3(option_text(OPT_BACKUP)))
		quit(EXIT_USAGE, "--credentials is for s3://BUCKET/PREFIX; a directory needs none");
	if (option_given(OPT_CREDENTIALS))
		read_planned_credentials(option_text(OPT_CREDENTIALS));
}

/* --- keys --- */

static void add_planned_recipients(struct age_keys *all, const struct age_keys *more)
{
	for (size_t i = 0; i < more->count; i++) {
		if (age_keys_contain(all, more->keys[i]))
			continue;
		if (all->count == AGE_KEYS_MAX)
			quit(EXIT_FAILED, "the backup would have more than %d recipients; remove some",
			    AGE_KEYS_MAX);
		memcpy(all->keys[all->count++], more->keys[i], AGE_KEY_BYTES);
	}
}

static void keep_recipients_of(struct age_keys *all, const struct conf *c)
{
	struct age_keys keys;
	struct buf problem = { 0 };
	struct buf why = { 0 };

	if (!age_parse_recipients(c->backup_recipients, &keys, &problem)) {
		(void)conf_refuse(c, &why, "backup", "recipients", "%s", buf_text(&problem));
		quit(EXIT_FAILED, "%s", buf_text(&why));
	}
	add_planned_recipients(all, &keys);
}

/* Returns the text of a key file that the kit lacks, or an empty one. Of several keys in a file, the last is the newest. */
static struct buf settle_backup_key(const struct kit *k, struct age_keys *recipients)
{
	const bool exists = files_exist(k->dir, KIT_BACKUP_KEY);
	struct buf file = exists ? files_read(k->dir, KIT_BACKUP_KEY) : (struct buf){ 0 };
	struct age_keys secret = { .count = 1 };
	struct age_keys own;
	struct buf why = { 0 };

	if (!exists)
		random_secret_bytes(secret.keys[0], AGE_KEY_BYTES);
	else if (!age_parse_identities(buf_bytes(&file), &secret, &why))
		quit(EXIT_FAILED, "%s: %s; nothing was changed", path_join(k->dir, KIT_BACKUP_KEY).text,
		    buf_text(&why));
	memmove(secret.keys[0], secret.keys[secret.count - 1], AGE_KEY_BYTES);
	secret.count = 1;
	age_recipients_of(&secret, &own);
	add_planned_recipients(recipients, &own);
	buf_clear(&file);
	if (!exists) {
		buf_append_text(&file,
		    "# The secret key of the backup. Without it, nothing can be restored.\n# public key: ");
		age_put_recipient(&file, own.keys[0]);
		buf_append_text(&file, "\n");
		age_put_identity(&file, secret.keys[0]);
		buf_append_text(&file, "\n");
	}
	return file;
}

/* --- the kit --- */

static bool has_node_folder(const struct kit *k, const struct holder *h)
{
	return h->is_node && files_exist(k->dir, h->name);
}

static void remark_on_former_target(const struct conf *c, const char *path)
{
	if (c->backup_target[0] != '\0' && strcmp(c->backup_target, option_text(OPT_BACKUP)) != 0)
		remark("%s had the target %s. The files there remain until you delete them", path,
		    c->backup_target);
}

/* `follow` may have the name of a generation at its end. */
static bool follows_planned_target(const char *follow)
{
	const char *target = option_text(OPT_BACKUP);
	size_t size = strlen(target);

	while (size > 0 && target[size - 1] == '/')
		size--;
	if (strncmp(follow, target, size) != 0 || (follow[size] != '\0' && follow[size] != '/'))
		return false;
	return follow[size + strspn(follow + size, "/")] == '\0' || target_url_names_history(follow);
}

/* Its recipients are among the shared ones now. A standby may have credentials that can only read. */
static void drop_own_backup_options(const struct holder *h, const char *folder)
{
	struct node_conf n = node_conf_read(folder);
	struct conf *own = conf_text_parse(&n.own);

	remark_on_former_target(own, n.own.path.text);
	if (h->is_standby && !follows_planned_target(own->backup_follow))
		remark("warning: the standby %s follows another target; change [backup] follow in %s",
		    h->name, n.own.path.text);
	conf_text_set(&n.own, "backup", "target", NULL);
	conf_text_set(&n.own, "backup", "recipients", NULL);
	if (option_given(OPT_CREDENTIALS) && !h->is_standby)
		conf_text_set(&n.own, "backup", "credentials_file", NULL);
	node_conf_write(&n, folder);
	node_conf_free(&n);
	conf_free(own);
}

static void set_shared_backup_options(struct conf_text *options, const struct age_keys *recipients)
{
	SCOPED_BUF list = { 0 };

	for (size_t i = 0; i < recipients->count; i++) {
		buf_append_text(&list, i > 0 ? ", " : "");
		age_put_recipient(&list, recipients->keys[i]);
	}
	conf_text_set(options, "backup", "target", option_text(OPT_BACKUP));
	conf_text_set(options, "backup", "recipients", buf_text(&list));
	if (option_given(OPT_CREDENTIALS))
		conf_text_set(options, "backup", "credentials_file", "$CONF_DIR/" CREDENTIALS);
}

/* All is read before anything is written. The key comes before its recipient, and the nodes lose their own options last. So an
 * interrupted command can be repeated. */
void backup_plan_apply(const struct kit *k)
{
	struct conf_text options = shared_read_options(k);
	struct conf *common = conf_text_parse(&options);
	struct age_keys recipients = { 0 };
	struct buf key;

	shared_check(k);
	keep_recipients_of(&recipients, common);
	for (const struct holder *h = k->holders; h < k->holders + k->count; h++)
		if (has_node_folder(k, h)) {
			struct conf *own = node_conf_own_options(path_join(k->dir, h->name).text);

			keep_recipients_of(&recipients, own);
			conf_free(own);
		}
	key = settle_backup_key(k, &recipients);
	set_shared_backup_options(&options, &recipients);

	if (key.size > 0)
		files_write(k->dir, KIT_BACKUP_KEY, buf_bytes(&key));
	if (key.size > 0 && recipients.count > 1)
		remark("created the key " KIT_BACKUP_KEY
		       ", and kept the other recipients. Keep their keys too, for the older files");
	if (option_given(OPT_CREDENTIALS))
		shared_write_file(k, CREDENTIALS, buf_bytes(&credentials));
	else if (target_url_is_s3(option_text(OPT_BACKUP)) &&
		 !conf_text_has(common, "backup", "credentials_file"))
		remark("warning: without --credentials, a rebuilt machine will have no S3 credentials, "
		       "unless its environment has them");
	shared_write_file(k, KIT_SHARED_CONF, buf_bytes(&options.text));
	remark_on_former_target(common, options.path.text);
	for (const struct holder *h = k->holders; h < k->holders + k->count; h++)
		if (has_node_folder(k, h))
			drop_own_backup_options(h, path_join(k->dir, h->name).text);
	buf_free(&key);
	buf_free(&options.text);
	conf_free(common);
}

char *backup_plan_target(const struct kit *k)
{
	struct conf_text options = shared_read_options(k);
	struct conf *common = conf_text_parse(&options);
	char *target = xstrdup(common->backup_target);

	conf_free(common);
	buf_free(&options.text);
	return target;
}

/* The check names the target, because the nodes have a former one until they are installed again. */
void backup_plan_print(const struct kit *k)
{
	const struct path shared = path_join(k->dir, KIT_SHARED);
	const struct path key = path_join(k->dir, KIT_BACKUP_KEY);
	struct conf_text options = shared_read_options(k);
	struct conf *common = conf_text_parse(&options);
	const char *target = common->backup_target;

	if (target[0] == '\0') {
		printf("For a backup:        holdfastctl init %s --backup s3://BUCKET/PREFIX --credentials "
		       "FILE\n",
		    path_quote(k->dir).text);
	} else {
		const bool has_key = files_exist(k->dir, KIT_BACKUP_KEY);

		printf("To check the backup: holdfastctl backup --check %s", path_quote(target).text);
		if (target_url_is_s3(target) && files_exist(shared.text, CREDENTIALS))
			printf(
			    " --credentials %s", path_quote(path_join(shared.text, CREDENTIALS).text).text);
		if (has_key)
			printf(" --identity %s\n\nNo restore is possible without that key, so keep a copy of "
			       "%s outside the cluster.",
			    path_quote(key.text).text, path_quote(k->dir).text);
		puts("");
		if (!target_url_is_s3(target))
			printf("The directory %s must be the same shared mount on all machines, writable by "
			       "the user holdfast with the same uid on each.\n",
			    target);
	}
	conf_free(common);
	buf_free(&options.text);
}
