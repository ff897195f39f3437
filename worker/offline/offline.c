#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/conf/etcd_mode.h"
#include "common/net/addr.h"
#include "common/os/owner.h"
#include "common/report/log.h"
#include "worker/offline/offline.h"
#include "worker/offline/target_input.h"
#include "worker/replica/replica.h"
#include "worker/store/store.h"

#define CONF_VARIABLE "HOLDFAST_CONF"

bool offline_is_wanted(void)
{
	return getenv(CONF_VARIABLE) != NULL;
}

struct conf *offline_take_conf(void)
{
	struct buf text = { 0 };
	struct stat st;
	struct conf *c;
	int fd = atoi(getenv(CONF_VARIABLE));

	if (fstat(fd, &st) == -1)
		fatal(EX_USAGE, "descriptor %d was not inherited; workers are started only by holdfastd", fd);
	buf_extend(&text, (size_t)st.st_size);
	if (pread(fd, text.data, text.size, 0) != st.st_size || conf_decode(buf_bytes(&text), &c) != ERR_OK)
		fatalx(EX_SOFTWARE,
		    "the configuration cannot be read; supervisor and worker are from different builds");
	close(fd);
	unsetenv(CONF_VARIABLE);
	buf_free(&text);
	return c;
}

struct offline offline_open(const struct conf *c)
{
	struct offline o = { .conf = c, .http = endpoint_url(c->http_advertise) };
	struct store_options state = {
		.data_dir = c->node_data,
		.cache_bytes = c->state_cache,
		.log_file_bytes = (uint32_t)replica_state_log_bytes(c->log_segment),
		.value_file_bytes = replica_value_file_bytes(c->log_segment),
		.has_atomic_pages = !c->state_doublewrite,
	};

	if (etcd_mode_has(c, ETCD_MODE_FILES_FOR_OWNER))
		owner_create_for(c->node_data);
	state.disk = o.disk = disk_posix_new(c->node_data);
	if (o.disk == NULL)
		fatalx(EX_CONFIG, "there is no data directory %s", c->node_data);
	o.tables = store_new(&state);
	return o;
}

/* The plan tells whether the point can be reached, before the directory is touched. */
static int restore_target(struct offline *o, const char *url, const char *until)
{
	struct target_input in;
	const char *problem;
	int status;
	enum err e;

	target_input_open(&in, o->conf, url);
	if (until != NULL &&
	    (problem = restore_parse_goal(until, clock_wall_ms(), &in.playback.goal)) != NULL)
		fatalx(EX_USAGE, "--until: \"%s\" %s", until, problem);
	if ((e = target_input_plan(&in)) != ERR_OK)
		fatalx(
		    target_input_status(e), "nothing was restored from %s: %s", url, target_input_why(&in));
	status = restore(o, url, &in);
	target_input_close(&in);
	return status;
}

void offline_run(char **argv)
{
	const char *what = argv[1] != NULL ? argv[1] : "", *floor = argv[1] != NULL ? argv[2] : NULL;
	const char *base = floor != NULL ? argv[3] : NULL, *word = base != NULL ? argv[4] : NULL;
	struct conf *c;
	struct offline o;
	int status;

	log_open(what);
	c = offline_take_conf();
	log_set_level(c->log_level);
	log_set_json(conf_logs_json(c));
	o = offline_open(c);
	o.revision_floor = floor != NULL ? strtoull(floor, NULL, 10) : 0;
	o.revision_base = base != NULL ? strtoull(base, NULL, 10) : 0;
	if (strcmp(what, "restore") == 0 && word != NULL)
		status = restore(&o, word, NULL);
	else if (strcmp(what, "restore-target") == 0 && word != NULL)
		status = restore_target(&o, word, argv[5]);
	else if (strcmp(what, "recover-alone") == 0)
		status = recover_alone(&o, word != NULL);
	else if (strcmp(what, "reset-access") == 0)
		status = reset_access(&o);
	else
		fatalx(EX_SOFTWARE, "unknown task \"%s\"", what);
	store_free(o.tables);
	disk_posix_free(o.disk);
	free(o.http);
	conf_free(c);
	exit(status);
}
