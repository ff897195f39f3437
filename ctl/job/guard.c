#define _GNU_SOURCE
#include "ctl/job/guard.h"

#include <errno.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "ctl/job/offspring.h"
#include "ctl/io/output.h"
#include "ctl/job/program.h"
#include "ctl/job/signals.h"

#define TITLE "holdfast-guard"
#define WATCHDOG_MS 150
#define LINGER_MS 3000

/* The last request to end that was passed on. */
struct notice {
	int number; /* 0: none */
	pid_t target; /* as in kill(2) */
	struct instant at;
};

struct guard {
	struct guard_board *board;
	pid_t owner, owner_group;
	struct span grace;
	timer_t watchdog;
	/* `leads` becomes false when its group is empty, since the number may be reused. */
	struct program program;
	bool program_ended;
	struct notice notice;
	struct job_deadline plan; /* what is due; it only moves closer */
	bool terminated;
	int vain_kills;
	struct job_result result;
};

/* Unless it is wound again, the timer sends SIGCONT. So not even SIGSTOP keeps the guard from its work. */
static timer_t create_watchdog(void)
{
	struct sigevent event = { .sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGCONT };
	timer_t timer;

	if (timer_create(CLOCK_MONOTONIC, &event, &timer) == -1)
		quit(EXIT_CANNOT_RUN, "cannot create a timer: %s", strerror(errno));
	return timer;
}

/* The timer must not fire at each tick: SIGSTOP discards a pending SIGCONT, and the timer would then stand still. */
static void wind_watchdog(const struct guard *g)
{
	struct timespec delay = { .tv_nsec = WATCHDOG_MS * 1000000L };

	timer_settime(g->watchdog, 0, &(struct itimerspec){ delay, delay }, NULL);
}

/* Whoever kills every holdfastctl by its name or its arguments must not hit the guard too. */
static void set_guard_title(void)
{
	FILE *arguments = fopen("/proc/self/cmdline", "re");
	size_t size = 0;

	prctl(PR_SET_NAME, TITLE);
	if (arguments == NULL)
		return;
	while (getc(arguments) != EOF)
		size++;
	fclose(arguments);
	/* Under a loader that was named in the command, the arguments begin earlier. */
	if (size > sizeof(TITLE) && getauxval(AT_BASE) != 0) {
		memset(program_invocation_name, 0, size);
		memcpy(program_invocation_name, TITLE, sizeof(TITLE));
	}
}

static void signal_job(const struct guard *g, int number, struct notice spared)
{
	pid_t known = g->program.leads ? -g->program.pid : g->program.pid;

	if ((g->program_ended && !g->program.leads) || spared.target == known) {
		offspring_signal(number, spared.target, spared.number);
		return;
	}
	/* This call needs no /proc. For a group, it also reaches a process that is being forked. */
	kill(known, number);
	offspring_signal(number, known, 0);
}

static void pass_signal_on(struct guard *g, int number, bool from_terminal)
{
	pid_t target;

	if (g->program_ended) {
		offspring_signal(number, from_terminal ? -g->owner_group : 0, 0);
		return;
	}
	target = program_signal(g->program, number, from_terminal);
	if (signal_asks_to_end(number))
		g->notice = (struct notice){ number, target != 0 ? target : -g->owner_group, clock_now() };
}

/* Signals from strangers are dropped: a service manager sends its own to every process anyway. */
static void await_tick(struct guard *g)
{
	siginfo_t info;
	sigset_t all;

	sigfillset(&all);
	wind_watchdog(g);
	if (sigtimedwait(&all, &info, &(struct timespec){ .tv_nsec = GUARD_TICK_MS * 1000000L }) == -1)
		return;
	if (info.si_code == SI_QUEUE && info.si_pid == g->owner)
		pass_signal_on(g, info.si_signo, info.si_value.sival_int != 0);
	else if (info.si_code == SI_USER && info.si_pid == g->program.pid && getppid() == g->owner)
		kill(g->owner, info.si_signo); /* kill $PPID */
}

static void hasten_plan(struct guard *g, struct instant terminate, struct instant kill)
{
	g->plan.terminate = instant_least(g->plan.terminate, terminate);
	g->plan.kill = instant_least(g->plan.kill, kill);
}

static bool has_fresh_notice(const struct guard *g, struct instant now)
{
	return g->notice.number != 0 && !instant_passed(instant_add(g->notice.at, g->grace), now);
}

/* After an ordinary end, the other processes may be about to finish, like the last command of a pipeline. */
static void on_program_end(struct guard *g, int wait_status)
{
	struct instant now = clock_now(), terminate = now;

	if (WIFEXITED(wait_status) && !has_fresh_notice(g, now))
		terminate = instant_add(now, span_ms(LINGER_MS));
	hasten_plan(g, terminate, instant_add(terminate, g->grace));
	g->result.status = program_status(wait_status);
	g->program_ended = true;
}

/* Returns whether any process is left. Every orphan becomes our child, so the kernel knows that exactly. */
static bool reap_job(struct guard *g)
{
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG | __WALL)) > 0)
		if (pid == g->program.pid && !g->program_ended)
			on_program_end(g, status);
	if (g->program_ended && g->program.leads && kill(-g->program.pid, 0) == -1)
		g->program.leads = false;
	return pid == 0;
}

static void heed_deadline(struct guard *g, struct instant now)
{
	struct instant terminate = { g->board->terminate_ns }, kill = { g->board->kill_ns };

	if (getppid() != g->owner)
		terminate = kill = now;
	if (!instant_passed(terminate, now))
		return;
	hasten_plan(g, terminate, kill);
	g->result.end = JOB_OVERDUE;
}

/* Processes that have just been asked to end are cleaning up, and a second signal would interrupt that. */
static void terminate_job(struct guard *g, struct instant now)
{
	struct notice nobody = { 0 };
	bool asked = g->program_ended && has_fresh_notice(g, now);

	signal_job(g, SIGTERM, asked ? g->notice : nobody);
	signal_job(g, SIGCONT, nobody);
	g->terminated = true;
	if (g->result.end == JOB_FINISHED && !asked)
		g->result.end = JOB_SWEPT;
}

static void follow_plan(struct guard *g, struct instant now)
{
	if (instant_passed(g->plan.kill, now)) {
		signal_job(g, SIGKILL, (struct notice){ 0 });
		if (g->result.end == JOB_FINISHED)
			g->result.end = JOB_SWEPT;
		/* As long as the lease is renewed, it covers a process that cannot be killed. */
		if (g->result.end == JOB_OVERDUE)
			g->result.survivors = ++g->vain_kills > GUARD_KILLS_MOST;
	} else if (instant_passed(g->plan.terminate, now) && !g->terminated) {
		terminate_job(g, now);
	}
}

static void watch_over_job(struct guard *g)
{
	bool any_left;

	do {
		await_tick(g);
		any_left = reap_job(g);
		/* The deadline is checked after the end too: if the machine was suspended, the job may have run too long. */
		heed_deadline(g, clock_now());
		if (any_left)
			follow_plan(g, clock_now());
	} while (any_left && !g->result.survivors);
}

void guard_run(struct guard_board *board, pid_t owner, char **argv, struct span grace, const sigset_t *mask)
{
	struct guard g = { .board = board,
		.owner = owner,
		.owner_group = getpgrp(),
		.grace = grace,
		.watchdog = create_watchdog(),
		.plan = { INSTANT_NEVER, INSTANT_NEVER } };

	wind_watchdog(&g);
	offspring_adopt();
	heed_deadline(&g, clock_now());
	if (g.result.end != JOB_OVERDUE) {
		g.program = program_start(argv, STDIN_FILENO, mask);
		/* CMD stays in the owner's session. The guard leaves it, so no signal for a group or a terminal comes here. */
		setsid();
		closefrom(0);
		set_guard_title();
		watch_over_job(&g);
	}
	board->result = g.result;
	_exit(EXIT_OK);
}
