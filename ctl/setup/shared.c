#include "ctl/setup/shared.h"

#include <unistd.h>

#include "common/format/age_keys.h"
#include "ctl/io/output.h"
#include "ctl/setup/node_conf.h"

#define OPTIONS_HEAD                                                                                         \
	"# Options for all nodes; see holdfast.conf(5). An option in a node's own holdfast.conf wins.\n"     \
	"# The other files of this folder go to all nodes too. Name them as $CONF_DIR/NAME.\n"               \
	"# After a change, run: holdfastctl init DIR. Then install each node's folder again.\n"

/* One node's copy. */
struct sharing {
	const struct kit *kit;
	const char *folder;
	struct path source;
	struct node_conf present;
	struct buf block; /* that it is to have */
	bool writes;
};

struct conf_text shared_read_options(const struct kit *k)
{
	struct conf_text t = conf_text_read(path_join(k->dir, KIT_SHARED).text, KIT_SHARED_CONF);

	if (t.text.size == 0)
		buf_append_text(&t.text, OPTIONS_HEAD);
	return t;
}

void shared_write_file(const struct kit *k, const char *name, struct bytes content)
{
	const struct path folder = path_join(k->dir, KIT_SHARED);

	if (!files_exist(k->dir, KIT_SHARED))
		files_make_folder(folder.text);
	files_write(folder.text, name, content);
}

/* --- files --- */

static bool is_name_of_own_file(const char *name)
{
	const char *const names[] = { KIT_NODE_CONF, KIT_CLIENT_CONF, KIT_NAMES, KIT_DAYS, KIT_ALL_CAS,
		KIT_BACKUP_KEY, node_pair.certificate, node_pair.key, nodes_ca.certificate,
		clients_ca.certificate };

	for (size_t i = 0; i < countof(names); i++)
		if (strcmp(name, names[i]) == 0)
			return true;
	return false;
}

static void share_file(struct sharing *s, const char *from, const char *name)
{
	const struct path copy = path_join(s->folder, name);
	SCOPED_BUF content = files_read(from, name);
	const bool exists = files_exist(s->folder, name);
	SCOPED_BUF old = exists ? files_read(s->folder, name) : (struct buf){ 0 };
	const bool is_current = exists && bytes_equal(buf_bytes(&old), buf_bytes(&content));
	struct stat st;

	if (exists && !is_current && !node_conf_has_file(&s->present.block, name))
		quit(EXIT_FAILED, "%s would replace the node's own file %s; rename or remove one of them",
		    path_join(from, name).text, copy.text);
	node_conf_put_file(&s->block, name);
	if (s->writes && !is_current) {
		files_write(s->folder, name, buf_bytes(&content));
		/* A file that is named like a certificate may have a key too. */
		if (stat(path_join(from, name).text, &st) == -1 || (st.st_mode & S_IROTH) == 0)
			files_require(chmod(copy.text, 0600) == 0, "write", copy.text);
	}
}

static void on_shared_file(void *arg, const char *name)
{
	struct sharing *s = arg;
	const struct path p = path_join(s->source.text, name);
	struct stat st;

	if (strcmp(name, KIT_SHARED_CONF) == 0 || name[strlen(name) - 1] == '~')
		return;
	if (is_name_of_own_file(name) || strchr(name, '\n') != NULL)
		quit(EXIT_FAILED,
		    "%s cannot be copied to all nodes under that name; move it away. Shared options belong "
		    "in " KIT_SHARED_CONF,
		    p.text);
	if (stat(p.text, &st) == -1 || !S_ISREG(st.st_mode))
		quit(EXIT_FAILED,
		    "%s cannot be copied to all nodes, because it is not a regular file; move it away",
		    p.text);
	share_file(s, s->source.text, name);
}

static void on_file_of_node(void *arg, const char *name)
{
	const struct sharing *s = arg;
	const struct path p = path_join(s->folder, name);

	if (node_conf_has_file(&s->present.block, name) && !node_conf_has_file(&s->block, name))
		files_require(unlink(p.text) == 0, "remove", p.text);
}

/* --- options --- */

static void yield_to_own_options(const struct sharing *s, const struct conf *own, struct conf_text *options)
{
	struct conf *common = conf_text_parse(options);
	const struct conf_option *o;

	if (conf_text_has(common, "backup", "follow"))
		quit(EXIT_FAILED,
		    "%s sets [backup] follow, which would make every node a standby; use holdfastctl cert "
		    "node --standby",
		    options->path.text);
	for (size_t n = 0; s->writes && (o = conf_difference(own, common, &n)) != NULL;)
		if (conf_origin(own, o) != NULL && conf_origin(common, o) != NULL)
			remark("%s keeps its own [%s] %s instead of the shared one", s->present.own.path.text,
			    o->section, o->name);
	for (size_t n = 0; (o = conf_option(n)) != NULL; n++)
		if (conf_origin(own, o) != NULL && conf_origin(common, o) != NULL)
			conf_text_set(options, o->section, o->name, NULL);
	conf_free(common);
}

/* Without the comments, which may speak of "this folder". */
static void put_shared_options(struct conf_text *options, struct buf *block)
{
	for (const char *line = buf_text(&options->text), *next; *line != '\0'; line = next) {
		next = strchr(line, '\n') + 1;
		if (strchr("#;\n", line[strspn(line, " \t")]) == NULL)
			buf_append(block, bytes_of(line, (size_t)(next - line)));
	}
}

static struct age_keys read_secret_keys(const char *folder)
{
	struct age_keys keys = { 0 };
	SCOPED_BUF why = { 0 };
	struct buf file;

	if (!files_exist(folder, KIT_BACKUP_KEY))
		return keys;
	file = files_read(folder, KIT_BACKUP_KEY);
	if (!age_parse_identities(buf_bytes(&file), &keys, &why))
		keys.count = 0;
	buf_free(&file);
	return keys;
}

/* The operator may keep the kit's file elsewhere, and then the standby's folder has the only one at hand. */
static void share_backup_key(struct sharing *s, const struct holder *node, struct conf_text *options)
{
	const struct age_keys of_kit = read_secret_keys(s->kit->dir);
	const struct age_keys of_node = read_secret_keys(s->folder);
	const struct path source = path_join(s->kit->dir, KIT_BACKUP_KEY);
	bool has_more = false;

	for (size_t i = 0; i < of_node.count; i++)
		has_more |= !age_keys_contain(&of_kit, of_node.keys[i]);
	if (has_more && node_conf_has_file(&s->present.block, KIT_BACKUP_KEY)) {
		node_conf_put_file(&s->block, KIT_BACKUP_KEY);
		if (s->writes)
			remark("the standby %s keeps its " KIT_BACKUP_KEY
			       ", because it contains a key that %s lacks. To replace the copy, delete it",
			    node->name, source.text);
	} else if (files_exist(s->kit->dir, KIT_BACKUP_KEY)) {
		share_file(s, s->kit->dir, KIT_BACKUP_KEY);
	} else {
		if (s->writes && strstr(buf_text(&options->text), "age1") != NULL)
			remark("warning: the standby %s cannot read the backup, because %s is missing; put "
			       "it back, and run: holdfastctl init DIR",
			    node->name, source.text);
		return;
	}
	conf_text_set(options, "backup", "identity_file", "$CONF_DIR/" KIT_BACKUP_KEY);
}

static void plan_shared_block(struct sharing *s, const struct holder *node)
{
	struct conf *own = node_conf_own_options(s->folder);
	struct conf_text options = shared_read_options(s->kit);

	files_visit(s->source.text, on_shared_file, s);
	yield_to_own_options(s, own, &options);
	/* With a target, a promotion by mistake would ship beside the living primary. */
	if (node->is_standby)
		conf_text_set(&options, "backup", "target", NULL);
	if (node->is_standby && !conf_text_has(own, "backup", "identity_file"))
		share_backup_key(s, node, &options);
	put_shared_options(&options, &s->block);
	buf_free(&options.text);
	conf_free(own);
}

/* --- a node --- */

static void share_with_node(const struct kit *k, const struct holder *node, const char *folder, bool writes)
{
	struct sharing s = { k, folder, path_join(k->dir, KIT_SHARED), node_conf_read(folder),
		.writes = writes };

	if (s.present.is_edited)
		quit(EXIT_FAILED,
		    "the shared options in %s were edited. Move that change to %s/" KIT_SHARED_CONF
		    " or below them, and remove the lines from BEGIN SHARED to END SHARED",
		    s.present.own.path.text, s.source.text);
	if (files_exist(k->dir, KIT_SHARED))
		plan_shared_block(&s, node);
	else if (s.present.block.size > 0)
		quit(EXIT_FAILED,
		    "%s has shared options, but %s is missing. Restore it, or create it as an empty "
		    "directory to drop them, including the backup's target and recipients. To rebuild it, "
		    "copy the lines between BEGIN SHARED and END SHARED from a node that is not a standby "
		    "into %s, put the shared files that they list beside it, and repeat this command",
		    s.present.own.path.text, s.source.text, path_join(s.source.text, KIT_SHARED_CONF).text);
	if (writes) {
		files_visit(folder, on_file_of_node, &s);
		buf_clear(&s.present.block);
		buf_append(&s.present.block, buf_bytes(&s.block));
		node_conf_write(&s.present, folder);
	}
	node_conf_free(&s.present);
	buf_free(&s.block);
}

void shared_check(const struct kit *k)
{
	for (const struct holder *h = k->holders; h < k->holders + k->count; h++)
		if (h->is_node && files_exist(k->dir, h->name))
			share_with_node(k, h, path_join(k->dir, h->name).text, false);
}

static void warn_of_missing_backup_key(const struct kit *k)
{
	struct conf_text options = shared_read_options(k);
	struct conf *common = conf_text_parse(&options);

	if (common->backup_target[0] != '\0' && common->backup_recipients[0] != '\0' &&
	    !files_exist(k->dir, KIT_BACKUP_KEY))
		remark("warning: the backup is encrypted, but %s is missing. Unless you keep a key "
		       "elsewhere, nothing can be restored: put it back, or repeat init --backup to "
		       "create a new one",
		    path_quote(path_join(k->dir, KIT_BACKUP_KEY).text).text);
	conf_free(common);
	buf_free(&options.text);
}

void shared_copy(const struct kit *k, const struct holder *node, const char *folder)
{
	static bool has_looked;

	if (!has_looked)
		warn_of_missing_backup_key(k);
	has_looked = true;
	share_with_node(k, node, folder, true);
}
