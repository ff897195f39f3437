/*
 * The command install, which makes a node's folder that of this machine's service. The same command brings a first folder and each
 * later one, so it must tell an update of the running node from a folder that would cut that node off, or abandon its data.
 */
#define _GNU_SOURCE /* renameat2 */
#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/conf/conf_input.h"
#include "common/conf/conf_type.h"
#include "common/format/age_keys.h"
#include "ctl/cli/options.h"
#include "ctl/cli/settings.h"
#include "ctl/command.h"
#include "ctl/io/output.h"
#include "ctl/setup/kit.h"
#include "ctl/setup/node_conf.h"
#include "ctl/setup/old_data.h"
#include "ctl/setup/revival.h"
#include "ctl/setup/service.h"

#define INSTALLED SETTINGS_NODE_FOLDER
/* It is read first, so that the operator's files in conf.d win. */
#define LINK SETTINGS_FOLDER "/conf.d/00-node.conf"

struct installation {
	const char *source;
	struct conf *wanted; /* of the source */
	struct conf *present; /* all that the service reads now */
	const char *present_data;
	const char *data; /* that the service will use */
	gid_t group;
	struct path staged;
};

/* --- checks --- */

/* The other nodes have either the installed files or the new ones, so each side must trust the other's certificate. */
static bool is_trust_mutual(const char *source)
{
	return certificate_is_signed(source, node_pair.certificate, INSTALLED, &nodes_ca) &&
	       certificate_is_signed(INSTALLED, node_pair.certificate, source, &nodes_ca);
}

static bool is_update_of_node(const struct installation *in)
{
	return files_exist("", LINK) && strcmp(in->present->node_id, in->wanted->node_id) == 0 &&
	       is_trust_mutual(in->source);
}

static bool is_option_among(const struct conf_option *o, const char *names)
{
	SCOPED_TEXT word = xasprintf(" %s.%s ", o->section, o->name);

	return strstr(names, word) != NULL;
}

static bool is_origin_below(const char *origin, const char *place)
{
	return origin != NULL && bytes_begins(bytes_text(origin), bytes_text(place));
}

/* The leftovers of an earlier set-up would win over the folder, and could open the node. */
static void refuse_competing_options(const struct installation *in)
{
	const struct conf_option *o;
	bool competes = false;

	for (size_t n = 0; (o = conf_difference(in->present, in->wanted, &n)) != NULL;) {
		const char *origin = conf_origin(in->present, o);

		if (origin == NULL || is_origin_below(origin, LINK ":") ||
		    (conf_origin(in->wanted, o) == NULL &&
			!is_option_among(o, " cluster.members peer.secret_file peer.protect ")))
			continue;
		remark("%s sets [%s] %s differently from the directory being installed", origin, o->section,
		    o->name);
		competes |= !is_option_among(o, " http.listen http.dialects http.tls_clients peer.listen ");
	}
	if (competes)
		quit(EXIT_FAILED, "nothing was installed; remove those lines, and repeat the command");
}

/* One slip of the host name, while another node is dead, would cost the quorum. A set-up script with --set-aside that runs again
 * would empty the whole cluster. */
static void refuse_running_member(const struct installation *in)
{
	if (!is_trust_mutual(in->source) || !old_data_exists(in->present_data) || !service_is_running())
		return;
	if (option_given(OPT_RESTORE))
		quit(EXIT_FAILED,
		    "nothing was installed, because this machine runs %s of the same cluster. To replace "
		    "that cluster with its backup, stop it first on every machine",
		    in->present->node_id);
	else
		quit(EXIT_FAILED,
		    "nothing was installed, because this machine runs %s of the same cluster. To update it, "
		    "install its own directory without --set-aside. To replace it with an empty %s, stop it "
		    "first",
		    in->present->node_id, in->wanted->node_id);
}

/* With an empty directory, the nodes would found an empty cluster. */
static void refuse_other_directory(const struct installation *in)
{
	if (!option_given(OPT_SET_ASIDE) && old_data_exists(in->present_data) && !old_data_exists(in->data))
		quit(EXIT_FAILED,
		    "nothing was installed, because the node's data is in %s, but with the directory being "
		    "installed it would use %s, which has none. Set [node] data in that directory's "
		    "holdfast.conf, or stop the node and move the data. To start without it, add --set-aside",
		    in->present_data, in->data);
}

/* A folder from another run of init lacks what an operator has added to the old one, such as the target of the backup. */
static void warn_of_dropped_options(const struct conf *before, const struct conf *after)
{
	const bool ends_standby = before->backup_follow[0] != '\0' && after->backup_follow[0] == '\0' &&
				  after->backup_target[0] != '\0';
	const struct conf_option *o;

	for (size_t n = 0; (o = conf_difference(before, after, &n)) != NULL;)
		if (conf_origin(before, o) != NULL && conf_origin(after, o) == NULL &&
		    !(ends_standby && is_option_among(o, " backup.follow backup.identity_file ")))
			remark(
			    "warning: the previously installed directory set [%s] %s, and this one does not",
			    o->section, o->name);
}

/* The key in DIR would not open what such a node ships, and a rebuilt machine would ship elsewhere. */
static void warn_of_overridden_backup(const struct conf *folder, const struct conf *now)
{
	const struct conf_option *o;

	for (size_t n = 0; (o = conf_difference(folder, now, &n)) != NULL;)
		if (strcmp(o->section, "backup") == 0 && conf_origin(folder, o) != NULL &&
		    !is_origin_below(conf_origin(now, o), LINK ":"))
			remark("warning: %s overrides [backup] %s of the directory being installed; move "
			       "what you need to DIR/" KIT_SHARED "/" KIT_SHARED_CONF
			       ", and remove that line",
			    conf_origin(now, o), o->name);
}

/* Options in holdfast.conf lose to the folder, and whoever has only the former key would learn that at a restore. */
static void warn_of_changed_backup(const struct conf *before, const struct conf *after)
{
	struct age_keys former, keys;
	SCOPED_BUF text = { 0 };

	if (before->backup_target[0] == '\0' || after->backup_target[0] == '\0')
		return;
	if (strcmp(before->backup_target, after->backup_target) != 0)
		remark("warning: the [backup] target was %s, and is now %s", before->backup_target,
		    after->backup_target);
	if (age_parse_recipients(before->backup_recipients, &former, &text) &&
	    age_parse_recipients(after->backup_recipients, &keys, &text))
		for (size_t i = 0; i < former.count; i++) {
			if (age_keys_contain(&keys, former.keys[i]))
				continue;
			buf_clear(&text);
			age_put_recipient(&text, former.keys[i]);
			remark("warning: %s is no longer among the [backup] recipients, so its key decrypts "
			       "only older files",
			    buf_text(&text));
		}
}

static void refuse_abandoned_data(const struct installation *in)
{
	const bool has_folder = files_exist(INSTALLED, node_pair.certificate);
	char *id;

	if (option_given(OPT_SET_ASIDE) || !old_data_exists(in->data))
		return;
	/* holdfastd starts a failed restore over, and refuses the other kinds. */
	if (option_given(OPT_RESTORE) && old_data_is_unfinished(in->data))
		return;
	if (option_given(OPT_RESTORE))
		quit(EXIT_FAILED,
		    "nothing was installed, because %s has data; --set-aside moves it away before the "
		    "restore",
		    in->data);
	id = conf_input_stored_id(in->data);
	/* The other nodes would join the cluster of kept data, so an open one must never be kept. */
	if (id == NULL || strcmp(id, in->wanted->node_id) != 0 ||
	    !(has_folder || old_data_began_protected(in->data)))
		quit(EXIT_FAILED,
		    "nothing was installed, because %s has the data of an earlier node (%s). If this is the "
		    "machine for %s, add --set-aside, which moves that data away. To keep its keys, first "
		    "run: holdfastctl export >keys.jsonl",
		    in->data, id != NULL ? id : "without an id", in->wanted->node_id);
	if (!option_given(OPT_KEEP_DATA))
		quit(EXIT_FAILED,
		    "nothing was installed, because %s has data, and %s. --set-aside moves the data away, "
		    "for a new cluster. --keep-data keeps it, if the other members get directories with the "
		    "same CA",
		    in->data,
		    has_folder ? "the directory being installed is from another run of init, or skips a step "
				 "of cert replace-ca"
			       : "the directory that it was installed with is gone");
	free(id);
}

/* Only a warning, because the address may be that of a NAT, and the record may come later. */
static void warn_of_other_machine(const struct conf *c)
{
	struct sockaddr_storage address;
	socklen_t size;
	struct addr a;
	int fd;

	if (!addr_parse(bytes_text(c->peer_advertise), &a))
		return;
	if (addr_resolve(&a, &address, &size) != ERR_OK) {
		remark("warning: the name %s does not resolve here; all nodes must find each other by their "
		       "names",
		    a.host);
	} else if ((fd = socket(address.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0)) != -1) {
		if (bind(fd, (struct sockaddr *)&address, size) == -1 && errno == EADDRNOTAVAIL)
			remark("warning: %s is not an address of this machine; is this the right directory?",
			    a.host);
		close(fd);
	}
}

/* --- files --- */

/* The service may read its keys, but not change them. */
static void stage_installed_file(void *arg, const char *name)
{
	const struct installation *in = arg;
	const struct path copy = path_join(in->staged.text, name);
	struct buf content;
	struct stat st;
	mode_t hidden;

	if (stat(path_join(in->source, name).text, &st) == -1 || !S_ISREG(st.st_mode)) {
		remark("%s was skipped, because it is not a regular file", path_join(in->source, name).text);
		return;
	}
	content = files_read(in->source, name);
	files_write(in->staged.text, name, buf_bytes(&content));
	/* A file that is named like a certificate may have a key too. */
	hidden = ~st.st_mode & S_IRWXO;
	files_require(stat(copy.text, &st) == 0 && chown(copy.text, 0, in->group) == 0 &&
			  chmod(copy.text, (st.st_mode | S_IRGRP) & ~hidden) == 0,
	    "set the owner and mode of", copy.text);
	buf_free(&content);
}

static void stage_installation(struct installation *in)
{
	in->staged = files_stage(INSTALLED);
	files_visit(in->source, stage_installed_file, in);
	files_require(chmod(in->staged.text, 0755) == 0, "set the mode of", in->staged.text);
	if (!service_accepts(in->staged.text))
		quit(
		    EXIT_FAILED, "nothing was installed, because holdfastd refuses a copy of %s", in->source);
}

/* A standby's copy of the key must not outlast its promotion. */
static void remove_shared_key(const char *folder)
{
	const struct path key = path_join(folder, KIT_BACKUP_KEY);
	struct node_conf n = node_conf_read(folder);

	if (node_conf_has_file(&n.block, KIT_BACKUP_KEY))
		files_require(unlink(key.text) == 0 || errno == ENOENT, "remove", key.text);
	node_conf_free(&n);
}

/* A node that starts or reloads meanwhile finds all old files, or all new ones. The old folder stays, because an operator may
 * have put a key there. */
static void publish_installation(const struct installation *in)
{
	if (files_exist("", INSTALLED)) {
		const struct path before = path_date(INSTALLED ".before");

		files_require(renameat2(AT_FDCWD, in->staged.text, AT_FDCWD, INSTALLED, RENAME_EXCHANGE) == 0,
		    "replace", INSTALLED);
		files_rename(in->staged.text, before.text);
		if (files_exist(before.text, KIT_BACKUP_KEY))
			remove_shared_key(before.text);
	} else {
		files_rename(in->staged.text, INSTALLED);
	}
	/* Without the link, a reboot would bring back a node without TLS. */
	if (!files_exist("", LINK))
		files_link("../node/" KIT_NODE_CONF, LINK);
}

static void claim_system_folder(void)
{
	struct stat st;
	int fd;

	umask(022);
	mkdir(SETTINGS_FOLDER, 0755);
	mkdir(SETTINGS_FOLDER "/conf.d", 0755);
	fd = open(SETTINGS_FOLDER "/conf.d", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	files_require(fd != -1, "open", SETTINGS_FOLDER "/conf.d");
	if (flock(fd, LOCK_EX | LOCK_NB) == -1 && errno == EWOULDBLOCK)
		quit(EXIT_FAILED, "another holdfastctl is installing a node");
	if (lstat(LINK, &st) == 0 && !S_ISLNK(st.st_mode))
		quit(EXIT_FAILED, LINK " is in the way, and nothing was installed; rename it");
	if (files_exist("", INSTALLED) && !files_exist(INSTALLED, clients_ca.certificate))
		quit(EXIT_FAILED, INSTALLED " is in the way, and nothing was installed; rename it");
	/* A link to nowhere would hide the files behind it from the checks. */
	if (!files_exist(INSTALLED, KIT_NODE_CONF))
		unlink(LINK);
}

/* --- the command --- */

static const char *data_directory_of(const struct conf *c)
{
	return c->node_data[0] != '\0' ? c->node_data : SERVICE_DATA;
}

/* The service reads holdfast.conf, then the folder, and then the operator's files in conf.d. */
static bool stays_in_directory(const struct installation *in)
{
	const struct conf_type *type;
	const char *origin = conf_origin(in->present, conf_find("node", "data", &type));

	return !is_origin_below(origin, LINK ":") &&
	       (in->wanted->node_data[0] == '\0' || is_origin_below(origin, SETTINGS_FOLDER "/conf.d/"));
}

static struct installation survey_installation(const char *source)
{
	struct installation in = { .source = source };

	if (source[0] == '\0' || !files_exist(source, KIT_NODE_CONF) ||
	    !files_exist(source, node_pair.certificate))
		quit(EXIT_FAILED,
		    "%s is not a node's directory; name a copy of DIR/HOST from holdfastctl init", source);
	in.wanted = files_read_conf(path_join(source, KIT_NODE_CONF).text);
	in.group = service_prepare();
	claim_system_folder();
	in.present = files_read_conf(SETTINGS_FOLDER);
	in.present_data = data_directory_of(in.present);
	in.data = data_directory_of(stays_in_directory(&in) ? in.present : in.wanted);
	return in;
}

/* The data goes before the folder comes. Otherwise a repeated command would take old data for that of the new node. */
static void retire_present_node(const struct installation *in)
{
	refuse_competing_options(in);
	refuse_running_member(in);
	refuse_abandoned_data(in);
	warn_of_other_machine(in->wanted);
	service_stop();
	/* A write may have come before the stop. */
	refuse_abandoned_data(in);
	if (!old_data_exists(in->data))
		old_data_rename_node(in->data, in->wanted->node_id);
	else if (option_given(OPT_SET_ASIDE))
		printf("moved the old data to %s\n", old_data_set_aside(in->data).text);
	else if (!option_given(OPT_RESTORE))
		remark("the existing data keeps its members and access control settings; check them with: "
		       "holdfastctl doctor");
}

static bool differs_beyond_reload(const struct conf *before, const struct conf *after)
{
	const struct conf_option *o;

	for (size_t n = 0; (o = conf_difference(before, after, &n)) != NULL;)
		if (o->effect == CONF_NEVER)
			return true;
	return false;
}

/* Returns what it has done to the service. */
static const char *activate_installation(const struct installation *in)
{
	struct conf *now = files_read_conf(SETTINGS_FOLDER);
	bool needs_restart = differs_beyond_reload(in->present, now);
	/* A standby has data, but is never ready. */
	const bool is_member = now->backup_follow[0] == '\0';

	warn_of_dropped_options(in->present, now);
	warn_of_overridden_backup(in->wanted, now);
	warn_of_changed_backup(in->present, now);
	needs_restart |= service_allow_writes(in->wanted->backup_target);
	needs_restart |= service_allow_writes(in->wanted->backup_directory);
	conf_free(now);
	if (!service_is_running()) {
		service_start();
		return "started";
	}
	if (!needs_restart) {
		service_reload();
		/* No failure: after certificates have expired, no node is ready until most have new ones. */
		if (is_member && old_data_exists(in->data) &&
		    !service_is_ready(INSTALLED "/" KIT_CLIENT_CONF, in->wanted->http_advertise))
			remark("warning: the node is not ready; do not restart another node until it is");
		return "reloaded";
	}
	service_stop();
	service_start();
	/* The next machine must not restart before this member is back. */
	if (is_member && old_data_exists(in->data))
		service_wait_ready(INSTALLED "/" KIT_CLIENT_CONF, in->wanted->http_advertise);
	return "restarted";
}

static void check_install_options(void)
{
	static const enum option_id of_restore[] = { OPT_FROM, OPT_UNTIL, OPT_IDENTITY };

	option_exclude(OPT_SET_ASIDE, OPT_KEEP_DATA);
	option_exclude(OPT_RESTORE, OPT_KEEP_DATA);
	for (size_t i = 0; i < countof(of_restore); i++)
		if (option_given(of_restore[i]) && !option_given(OPT_RESTORE))
			quit(EXIT_USAGE, "--%s needs --restore", option_rows[of_restore[i]].name);
}

int command_install(const struct call *call)
{
	const bool restores = option_given(OPT_RESTORE);
	struct installation in;

	check_install_options();
	in = survey_installation(call->words[0]);
	refuse_other_directory(&in);
	stage_installation(&in);
	if (restores)
		revival_prepare(in.staged.text, in.wanted,
		    (in.wanted->backup_target[0] != '\0' ? in.wanted : in.present)->backup_target);
	if (restores || option_given(OPT_SET_ASIDE) || !is_update_of_node(&in))
		retire_present_node(&in);
	publish_installation(&in);
	if (restores)
		revival_run(in.data);
	printf("installed %s in " INSTALLED ", and %s holdfast.service\n", in.wanted->node_id,
	    activate_installation(&in));
	if (restores && in.wanted->cluster_join[0] != '\0')
		puts("Now install the other nodes without --restore. Add --set-aside on machines that still "
		     "have data.");
	conf_free(in.present);
	conf_free(in.wanted);
	return EXIT_OK;
}
