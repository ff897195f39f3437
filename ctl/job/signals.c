#include "ctl/job/signals.h"

#include <errno.h>
#include <stddef.h>

static volatile sig_atomic_t caught;
static void (*volatile relay_signal)(int number, bool from_terminal);

bool signal_asks_to_end(int number)
{
	return number == SIGHUP || number == SIGINT || number == SIGQUIT || number == SIGTERM;
}

/* The signals that report a fault of this process are not relayed. */
static bool is_relayed_signal(int number)
{
	return signal_asks_to_end(number) || number == SIGUSR1 || number == SIGUSR2 || number == SIGALRM ||
	       number == SIGPWR || number >= SIGRTMIN;
}

static void on_caught_signal(int number, siginfo_t *info, void *context)
{
	int saved = errno;

	(void)context;
	caught = number;
	if (relay_signal != NULL)
		relay_signal(number, info->si_code == SI_KERNEL && (number == SIGINT || number == SIGQUIT));
	errno = saved;
}

static void set_signal_actions(struct sigaction action)
{
	struct sigaction before;

	for (int number = 1; number <= SIGRTMAX; number++)
		if (is_relayed_signal(number) && sigaction(number, NULL, &before) == 0 &&
		    before.sa_handler != SIG_IGN)
			sigaction(number, &action, NULL);
}

void signals_catch(void)
{
	set_signal_actions(
	    (struct sigaction){ .sa_sigaction = on_caught_signal, .sa_flags = SA_SIGINFO | SA_RESTART });
}

void signals_release(void)
{
	set_signal_actions((struct sigaction){ .sa_handler = SIG_DFL });
}

int signals_status(void)
{
	return caught != 0 ? SIGNALLED + caught : 0;
}

void signals_relay(void (*relay)(int number, bool from_terminal))
{
	relay_signal = relay;
}
