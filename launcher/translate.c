#include "launcher/translate.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/net/addr.h"
#include "common/report/etcd_words.h"
#include "common/report/log.h"
#include "common/text/quantity.h"
#include "launcher/auth_token.h"
#include "launcher/cipher_suites.h"
#include "launcher/go_values.h"
#include "launcher/peer_ports.h"
#include "launcher/ports.h"

#define HOUR_MS UINT64_C(3600000)
#define QUOTA_DEFAULT (INT64_C(2) << 30)

/* Returns the position of the word in a list with commas, in any case; -1 if it is not there. */
static int position_of_word(struct bytes wanted, const char *words)
{
	struct bytes rest = bytes_text(words), word;

	for (int i = 0; addr_next(&rest, &word); i++)
		if (word.size == wanted.size &&
		    strncasecmp((const char *)word.data, (const char *)wanted.data, word.size) == 0)
			return i;
	return -1;
}

static int choose_word(const struct settings *s, enum flag_id id, const char *words)
{
	int found = position_of_word(bytes_text(settings_text(s, id)), words);

	if (found == -1)
		fatalx(EXIT_FAILURE, "--%s is %s, and must be one of: %s", etcd_flags[id].name,
		    settings_text(s, id), words);
	return found;
}

static void redirect_log(const struct settings *s)
{
	struct bytes rest = bytes_text(settings_text(s, FLAG_LOG_OUTPUTS)), first;
	char *path;
	int fd;

	addr_next(&rest, &first);
	bytes_skip(&first, bytes_text("file://"));
	path = bytes_dup_text(first);
	if (rest.size > 0)
		log_warnx("of --log-outputs, only %s is used", path);
	if (position_of_word(first, "default, stderr, systemd/journal") == -1) {
		fd = strcmp(path, "stdout") == 0
			 ? STDOUT_FILENO
			 : open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
		if (fd == -1 || dup2(fd, STDERR_FILENO) == -1)
			fatal(EXIT_FAILURE, "--log-outputs: cannot write to %s", path);
	}
	free(path);
}

static enum log_level choose_log_level(const struct settings *s)
{
	static const enum log_level levels[] = { LOG_LEVEL_DEBUG, LOG_LEVEL_INFO, LOG_LEVEL_WARN,
		LOG_LEVEL_WARN, LOG_LEVEL_ERROR, LOG_LEVEL_ERROR, LOG_LEVEL_ERROR, LOG_LEVEL_ERROR };

	return settings_is_on(s, FLAG_DEBUG)
		   ? LOG_LEVEL_DEBUG
		   : levels[choose_word(
			 s, FLAG_LOG_LEVEL, "debug, info, warn, warning, error, dpanic, panic, fatal")];
}

static bool is_log_json(const struct settings *s)
{
	return choose_word(s, FLAG_LOG_FORMAT, "console, json");
}

void translate_log_format(bool json)
{
	log_set_json(json);
	setenv(LAUNCHER_VARIABLE, json ? "json" : "console", 1);
}

void translate_log_flags(const struct settings *s, struct arguments *out)
{
	static const char *const names[] = { [LOG_LEVEL_ERROR] = "error",
		[LOG_LEVEL_WARN] = "warn",
		[LOG_LEVEL_INFO] = "info",
		[LOG_LEVEL_DEBUG] = "debug" };
	const enum log_level level = choose_log_level(s);
	const bool json = is_log_json(s);

	log_set_level(level);
	translate_log_format(json);
	redirect_log(s);
	arguments_add(out, "--log-level=%s", names[level]);
	arguments_add(out, "--etcd-json-log=%s", json ? "yes" : "no");
}

/* A check keeps its own log, so it judges these flags without following them. */
static void judge_log_flags(const struct settings *s, struct arguments *out)
{
	(void)out;
	choose_log_level(s);
	is_log_json(s);
}

/* Names all refused flags before it ends. No value is logged, because it may be a password. */
static void judge_fates(const struct settings *s, struct arguments *out)
{
	bool is_refused = false;

	(void)out;
	for (enum flag_id id = 0; id < FLAG_COUNT; id++) {
		const struct etcd_flag *f = &etcd_flags[id];

		if (f->fate == FATE_HONOURED || strcmp(settings_text(s, id), f->preset) == 0)
			continue;
		if (f->fate == FATE_IGNORED)
			log_info("--%s is ignored. %s", f->name, flag_doc(id));
		else
			log_errorx("--%s is refused. %s Remove the flag.", f->name, flag_doc(id));
		is_refused |= f->fate == FATE_REFUSED;
	}
	if (is_refused)
		_exit(EXIT_FAILURE);
}

/* Many configurations go far beyond their needs, so that does not stop the node. A number below 1 stays, and is judged later. */
static int64_t bound_number(const struct settings *s, enum flag_id id, int64_t least, int64_t most)
{
	const int64_t given = settings_number(s, id),
		      taken = given < 1 ? given : MIN(MAX(given, least), most);

	if (taken != given)
		log_warnx("--%s is %s to %" PRId64 ", the %s that Holdfast accepts", etcd_flags[id].name,
		    taken < given ? "lowered" : "raised", taken, taken < given ? "maximum" : "minimum");
	return taken;
}

static void add_limit(const struct settings *s, enum flag_id id, int64_t most, struct arguments *out)
{
	arguments_add(out, "--etcd-%s=%" PRId64, etcd_flags[id].name, bound_number(s, id, 1, most));
}

/* 0 leaves the option at its default. */
static void add_duration(
    struct arguments *out, const char *option, uint64_t ms, uint64_t least_ms, uint64_t most_ms)
{
	if (ms != 0)
		arguments_add(out, "--%s=%" PRIu64 "ms", option, MIN(MAX(ms, least_ms), most_ms));
}

static uint64_t duration_ms_of(const struct settings *s, enum flag_id id)
{
	uint64_t ms;

	return quantity_parse_ms(bytes_text(settings_text(s, id)), &ms) ? ms : 0;
}

static void translate_compaction(const struct settings *s, struct arguments *out)
{
	const char *retention = settings_text(s, FLAG_AUTO_COMPACTION_RETENTION);
	const uint64_t hours_max = 720;
	uint64_t hours, ns, ms;

	if (quantity_parse_count(bytes_text(retention + (retention[0] == '+')), &hours))
		ms = MIN(hours, hours_max) * HOUR_MS;
	else if (go_parse_duration(retention, &ns))
		ms = ns / 1000000 + (ns % 1000000 != 0);
	else
		fatalx(
		    EXIT_FAILURE, "--auto-compaction-retention must be a number, or a duration such as 30m");
	if (choose_word(s, FLAG_AUTO_COMPACTION_MODE, "periodic, revision") == 0)
		add_duration(out, "window-age", ms, 1000, hours_max * HOUR_MS);
	else if (ms != 0)
		log_info("--auto-compaction-retention is ignored: history expires by age, not by number of "
			 "revisions");
}

/* etcd takes its default for a cost that bcrypt does not know. */
static void add_bcrypt_cost(const struct settings *s, struct arguments *out)
{
	const int64_t cost = settings_number(s, FLAG_BCRYPT_COST);

	if (cost >= 4 && cost <= 31)
		arguments_add(out, "--access-bcrypt-cost=%" PRId64, bound_number(s, FLAG_BCRYPT_COST, 4, 16));
	else
		log_warnx("--bcrypt-cost is not between 4 and 31, so the default is used");
}

static void translate_auth(const struct settings *s, struct arguments *out)
{
	const uint64_t idle_ms = (uint64_t)MIN(settings_number(s, FLAG_AUTH_TOKEN_TTL), INT32_MAX) * 1000;
	const struct auth_token token = auth_token_of(s);

	add_duration(out, "access-login-ttl", token.lifetime_ms != 0 ? token.lifetime_ms : idle_ms, 1000,
	    720 * HOUR_MS);
	add_duration(out, "access-login-lifetime", token.lifetime_ms, 1000, 876000 * HOUR_MS);
	if (token.key_file != NULL)
		arguments_add(out, "--access-login-key-file=%s", token.key_file);
	free(token.key_file);
	if (token.public_key_file != NULL) {
		arguments_add(out, "--etcd-jwt-key-file=%s", token.public_key_file);
		arguments_add(
		    out, "--etcd-jwt-method=%.*s", (int)token.method.size, (const char *)token.method.data);
	}
	free(token.public_key_file);
	if (token.only_verifies)
		arguments_add(out, "--etcd-jwt-verify-only=yes");
	add_bcrypt_cost(s, out);
	arguments_add(
	    out, "--etcd-certificate-users=%s", settings_is_on(s, FLAG_CLIENT_CERT_AUTH) ? "yes" : "no");
}

static void add_option(struct arguments *out, const char *name, const char *value)
{
	SCOPED_TEXT flag = xstrdup(name);

	for (char *c = flag; (c = strchr(c, '_')) != NULL;)
		*c = '-';
	arguments_add(out, "--%s=%s", flag, value);
}

static void add_constant_options(const struct settings *s, struct arguments *out)
{
	(void)s;
	arguments_add(out, "--etcd-process=yes");
#define SUBJECT(title)
#define DIFFERENCE(NAME, holdfastd, etcd, who)
#define ALWAYS(section, name, value, why) add_option(out, #section "-" #name, value);
#define PRESET(section, name, value, flag)
#include "common/conf/etcd_mode.def"
}

static void translate_name(const struct settings *s, struct arguments *out)
{
	arguments_add(out, "--node-id=%s", settings_text(s, FLAG_NAME));
}

static void translate_cluster(const struct settings *s, struct arguments *out)
{
	arguments_add(out, "--etcd-initial-cluster-exists=%s",
	    choose_word(s, FLAG_INITIAL_CLUSTER_STATE, "new, existing") ? "yes" : "no");
	arguments_add(out, "--etcd-initial-cluster-token=%s", settings_text(s, FLAG_INITIAL_CLUSTER_TOKEN));
	add_limit(s, FLAG_MAX_LEARNERS, 32, out);
	arguments_add(
	    out, "--raft-heartbeat=%" PRId64 "ms", bound_number(s, FLAG_HEARTBEAT_INTERVAL, 5, INT64_MAX));
	arguments_add(
	    out, "--raft-election=%" PRId64 "ms", bound_number(s, FLAG_ELECTION_TIMEOUT, 30, INT64_MAX));
}

static void translate_requests(const struct settings *s, struct arguments *out)
{
	const int64_t quota = bound_number(s, FLAG_QUOTA_BACKEND_BYTES, 1, INT64_C(1) << 50);

	if (settings_number(s, FLAG_MAX_REQUEST_BYTES) != 0)
		add_limit(s, FLAG_MAX_REQUEST_BYTES, 8 << 20, out);
	add_limit(s, FLAG_MAX_TXN_OPS, 10000, out);
	arguments_add(out, "--etcd-handling-seconds=%s",
	    strcmp(settings_text(s, FLAG_METRICS), "extensive") == 0 ? "yes" : "no");
	arguments_add(
	    out, "--http-tls-min=%s", choose_word(s, FLAG_TLS_MIN_VERSION, "TLS1.2, TLS1.3") ? "1.3" : "1.2");
	arguments_add(out, "--state-quota=%" PRId64, quota == 0 ? QUOTA_DEFAULT : MAX(quota, 0));
	add_duration(
	    out, "http-watch-progress", duration_ms_of(s, FLAG_WATCH_PROGRESS_NOTIFY_INTERVAL), 100, HOUR_MS);
	add_duration(out, "log-slow", duration_ms_of(s, FLAG_WARNING_UNARY_REQUEST_DURATION), 10, HOUR_MS);
	if (s->values[FLAG_CORS] != NULL && position_of_word(bytes_text("*"), s->values[FLAG_CORS]) == -1)
		arguments_add(out, "--http-origins=%s", s->values[FLAG_CORS]);
}

const translation translations[] = { add_constant_options, judge_log_flags, judge_fates, translate_name,
	ports_translate_clients, cipher_suites_judge, peer_ports_translate, translate_compaction,
	translate_auth, translate_cluster, translate_requests, NULL };

void translate_flags(const struct settings *s, struct arguments *out)
{
	for (const translation *part = translations; *part != NULL; part++)
		(*part)(s, out);
}

void translate_own_flags(const struct settings *s, struct arguments *out)
{
	for (size_t i = 0; i < s->own.count; i++)
		arguments_add(out, "--" OWN_PREFIX "%s", s->own.list[i] + strlen("--"));
}
