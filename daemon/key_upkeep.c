#include "daemon/key_upkeep.h"

#include "common/random.h"
#include "daemon/advertised.h"
#include "daemon/backup_keys.h"
#include "daemon/conf_report.h"
#include "daemon/credentials.h"

/* How often the key of session tickets is replaced, and certificates that expire are logged. */
#define TLS_UPKEEP_MS ((int64_t)6 * 3600 * 1000)
/* How often a file of [backup] is looked for, while the node has none to work with. */
#define AWAITED_POLL_MS 1000

/* Whoever gets a ticket key can decrypt the TLS 1.2 sessions of its time, so none is kept for long. The workers get the
 * new one with their next configuration. */
static void keep_up_tls(struct key_upkeep *u)
{
	struct child_env *env = u->workers->env;

	random_secret_bytes(&env->ticket_key, sizeof(env->ticket_key));
	credentials_report(u->conf, env->metrics);
	loop_timer_set(u->ticket_due, instant_add(loop_now(env->loop), span_ms(TLS_UPKEEP_MS)));
}

static void on_ticket_key_due(void *arg)
{
	struct key_upkeep *u = arg;

	keep_up_tls(u);
	workers_reload(u->workers, (struct reload){ 0 });
}

static void schedule_key_poll(struct key_upkeep *u)
{
	const struct span every = u->conf->supervisor_certificate_poll;

	loop_timer_set(u->poll_due, every.ns == 0 ? INSTANT_NEVER : instant_add(clock_now(), every));
}

static void follow_certificate(struct key_upkeep *u, struct reload *plan)
{
	if (!advertised_settle(u->conf))
		return;
	log_info("with its new certificate, this node advertises %s", u->conf->http_advertise);
	plan->replace_consensus = true;
	conf_report_amend(&u->workers->env->conf_report, "http", "advertise", u->conf->http_advertise);
	workers_report_conf(u->workers);
}

static void on_key_poll_due(void *arg)
{
	struct key_upkeep *u = arg;
	struct reload plan;

	if (certificate_poll_run(&u->certificates, u->conf, &plan)) {
		follow_certificate(u, &plan);
		keep_up_tls(u);
		workers_reload(u->workers, plan);
	}
	schedule_key_poll(u);
}

static void schedule_backup_poll(struct key_upkeep *u)
{
	const struct span every = u->conf->supervisor_certificate_poll;
	struct instant due = every.ns == 0 ? INSTANT_NEVER : instant_add(clock_now(), every);

	if (backup_keys_are_awaited(u->conf))
		due = instant_least(due, instant_add(clock_now(), span_ms(AWAITED_POLL_MS)));
	loop_timer_set(u->backup_poll_due, due);
}

static void on_backup_poll_due(void *arg)
{
	struct key_upkeep *u = arg;

	if (backup_keys_poll(&u->seen_backup_keys, u->conf))
		workers_reload(u->workers, (struct reload){ 0 });
	schedule_backup_poll(u);
}

void key_upkeep_init(struct key_upkeep *u, struct workers *workers)
{
	*u = (struct key_upkeep){ .workers = workers,
		.backup_poll_due = loop_timer_new(workers->env->loop, on_backup_poll_due, u),
		.ticket_due = loop_timer_new(workers->env->loop, on_ticket_key_due, u),
		.poll_due = loop_timer_new(workers->env->loop, on_key_poll_due, u) };
}

void key_upkeep_start(struct key_upkeep *u, struct conf *conf)
{
	u->conf = conf;
	keep_up_tls(u);
	schedule_key_poll(u);
	schedule_backup_poll(u);
}

void key_upkeep_stop(struct key_upkeep *u)
{
	loop_timer_set(u->ticket_due, INSTANT_NEVER);
	loop_timer_set(u->poll_due, INSTANT_NEVER);
	loop_timer_set(u->backup_poll_due, INSTANT_NEVER);
}

void key_upkeep_fini(struct key_upkeep *u)
{
	loop_timer_free(u->ticket_due);
	loop_timer_free(u->poll_due);
	certificate_poll_fini(&u->certificates);
	loop_timer_free(u->backup_poll_due);
	conf_free(u->seen_backup_keys);
}
