#include "worker/check/peers.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/ipc/member.h"
#include "common/report/log.h"
#include "worker/check/survey.h"
#include "worker/consensus/peers/peer_routes.h"
#include "worker/kv/format/feature.h"

#define CALL_SECONDS 10

struct member_calls {
	struct bytes urls[PEER_ROUTES_MOST];
	struct probe_result results[PEER_ROUTES_MOST]; /* written by the callers' processes */
	size_t count;
};

/* Returns true in the child. */
static bool fork_caller(void)
{
	const pid_t child = fork();

	if (child == -1)
		fatal(EX_OSERR, "cannot fork");
	if (child == 0) {
		signal(SIGPIPE, SIG_IGN);
		alarm(CALL_SECONDS);
	}
	return child == 0;
}

bool peers_is_port_taken(const struct conf *c)
{
	int status;

	if (fork_caller())
		_exit(probe_own_listener(c) ? EXIT_SUCCESS : EXIT_FAILURE);
	return wait(&status) != -1 && status == 0;
}

/* Without its name, which may be one that Holdfast refuses. */
static struct raft_member make_listed_member(const struct etcd_directory *d, size_t i)
{
	return (struct raft_member){ .incarnation = i + 1,
		.roles = RAFT_VOTER,
		.listing = { .member_id = d->members.list[i].id,
		    .peer_urls = buf_bytes(&d->members.list[i].peer_urls) } };
}

static bool list_etcd_members(const struct etcd_directory *d, struct raft_config *out)
{
	struct buf data = { 0 };
	struct blob *blob;
	bool is_valid;

	raft_config_begin(&data, FEATURE_LEVEL_MOST);
	for (size_t i = 0; i < d->members.count; i++) {
		const struct raft_member m = make_listed_member(d, i);

		raft_config_put(&data, FEATURE_LEVEL_MOST, &m);
	}
	blob = blob_new(buf_bytes(&data));
	is_valid = raft_config_get(out, 0, blob);
	blob_unref(blob);
	buf_free(&data);
	return is_valid;
}

static bool is_dialed_in_plain(const struct probe_plan *plan, const struct etcd_directory *d)
{
	const struct conf *c = plan->conf;
	bool has_plain_url = false;

	for (size_t i = 0; i < d->members.count; i++) {
		const struct raft_member m = make_listed_member(d, i);

		has_plain_url |= m.listing.member_id == d->wal.member_id && peer_routes_have_plain_url(&m);
	}
	return has_plain_url && (!conf_has_peer_tls(c) || peer_routes_need_plain(c, plan->members));
}

static void call_member(struct probe_plan plan, const struct raft_member *m, struct member_calls *calls)
{
	for (struct bytes rest = m->listing.peer_urls;
	    calls->count < PEER_ROUTES_MOST && member_urls_next(&rest, &plan.url); calls->count++) {
		struct probe_result *result = &calls->results[calls->count];

		calls->urls[calls->count] = plan.url;
		if (fork_caller()) {
			probe_url(&plan, result);
			_exit(EXIT_SUCCESS);
		}
	}
}

/* --- findings --- */

/* Appends "URL: cause; " for each URL that has failed. Returns the best outcome. */
static enum probe_outcome describe_calls(const struct member_calls *calls, struct buf *text)
{
	enum probe_outcome best = PROBE_SILENT;

	for (size_t i = 0; i < calls->count; i++) {
		const struct probe_result *r = &calls->results[i];

		if (r->outcome != PROBE_GOOD)
			buf_printf(text, "%s%.*s: %s", text->size > 0 ? ". " : "", (int)calls->urls[i].size,
			    (const char *)calls->urls[i].data, r->why);
		best = r->outcome > best ? r->outcome : best;
	}
	return best;
}

static void report_other_member(struct etcd_member *m, const struct member_calls *calls, bool is_running)
{
	char *name = xasprintf(
	    "member %" PRIx64 " (%s)", m->id, m->name.size > 0 ? buf_text(&m->name) : "never started");
	struct buf failures = { 0 };
	const enum probe_outcome best = describe_calls(calls, &failures);

	if (best == PROBE_GOOD)
		log_info("%s can be reached%s%s", name, failures.size > 0 ? ", though not at " : "",
		    buf_text(&failures));
	else if (best == PROBE_UNFIT)
		log_errorx("Holdfast would not be able to reach %s at %s", name, buf_text(&failures));
	else
		/* If this etcd is stopped, then the whole cluster may be. */
		(is_running && m->name.size > 0 ? log_errorx : log_warnx)(
		    "%s does not answer at %s. Start it, make it reachable, or use etcdctl member update or "
		    "member remove",
		    name, buf_text(&failures));
	buf_free(&failures);
	free(name);
}

/* An address that no listener has may still lead to one, through NAT or a proxy. That shows only while etcd has the listener. */
static void report_own_member(struct etcd_member *m, const struct member_calls *calls, bool is_running)
{
	bool is_forwarded = false, may_be_forwarded = false, is_unfit = true;
	struct buf failures = { 0 };

	for (const struct probe_result *r = calls->results; r < calls->results + calls->count; r++) {
		if (r->is_listened_on && r->outcome != PROBE_UNFIT) {
			log_info("this member's peer listen address matches the one that the others dial");
			return;
		}
		is_unfit &= r->outcome == PROBE_UNFIT;
		is_forwarded |= r->outcome == PROBE_GOOD && is_running;
		may_be_forwarded |= r->outcome == PROBE_SILENT && !r->is_local;
	}
	describe_calls(calls, &failures);
	if (is_unfit)
		log_errorx(
		    "the other members would not be able to reach this member at %s", buf_text(&failures));
	else
		(is_forwarded || may_be_forwarded ? log_warnx : log_errorx)(
		    "the other members connect to this member at %s, where it would not listen. Unless "
		    "connections are forwarded from there, correct --listen-peer-urls, or use etcdctl member "
		    "update",
		    buf_text(&m->peer_urls));
	buf_free(&failures);
}

/* --- the running etcd --- */

static void survey_in_child(
    struct probe_plan plan, struct etcd_directory *d, const struct member_calls *calls)
{
	struct bytes urls[ETCD_MEMBERS_MAX] = { 0 };
	int status;

	for (size_t i = 0; i < d->members.count; i++)
		for (size_t u = calls[i].count; u-- > 0;)
			if (calls[i].results[u].outcome == PROBE_GOOD)
				urls[i] = calls[i].urls[u];
	if (fork_caller()) {
		survey_members(plan, d, urls);
		_exit(EXIT_SUCCESS);
	}
	if (wait(&status) == -1 || status != 0)
		log_warnx("not checked: the members and their data, because an etcd member did not respond "
			  "in time");
}

void peers_check(const struct conf *c, struct etcd_directory *d, bool is_running)
{
	const size_t bytes = ETCD_MEMBERS_MAX * sizeof(struct member_calls);
	struct member_calls *calls =
	    mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	struct raft_config members = { 0 };
	struct probe_plan plan = { c, list_etcd_members(d, &members) ? &members : NULL,
		.cluster_id = d->wal.cluster_id };

	if (calls == MAP_FAILED)
		fatal(EX_OSERR, "cannot share memory");
	for (size_t i = 0; i < d->members.count; i++) {
		const struct raft_member m = make_listed_member(d, i);

		plan.is_own = m.listing.member_id == d->wal.member_id;
		plan.is_dialed_in_plain = !plan.is_own && is_dialed_in_plain(&plan, d);
		call_member(plan, &m, &calls[i]);
	}
	while (wait(NULL) != -1)
		;
	/* Nobody dials the only member. */
	for (size_t i = 0; i < d->members.count && d->members.count > 1; i++)
		(d->members.list[i].id == d->wal.member_id ? report_own_member : report_other_member)(
		    &d->members.list[i], &calls[i], is_running);
	survey_in_child(plan, d, calls);
	raft_config_free(&members);
	munmap(calls, bytes);
}
