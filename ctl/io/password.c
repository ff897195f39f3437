#include "ctl/io/password.h"

#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <termios.h>
#include <unistd.h>

#include "ctl/cli/options.h"
#include "ctl/io/input.h"
#include "ctl/io/output.h"

#define TYPING_MS (10 * 60 * 1000)

static json_t *read_password_line(const char *path)
{
	struct text_input in = { .file = input_open(path) };
	struct buf why = { 0 };
	json_t *password;

	if (!input_text_line(&in, &why) && why.size > 0)
		quit(EXIT_USAGE, "%s is not valid text: %s",
		    path != NULL ? "--password-file" : "the password", buf_text(&why));
	password = json_stringn((const char *)in.line.data, in.line.size);
	input_text_close(&in);
	return password;
}

json_t *password_of_option(void)
{
	return option_given(OPT_PASSWORD_FILE) ? read_password_line(option_text(OPT_PASSWORD_FILE)) : NULL;
}

/* A signal that ends the process stays blocked until the terminal has its echo back. */
json_t *password_ask(void)
{
	struct pollfd events[] = { { .fd = STDIN_FILENO, .events = POLLIN }, { .events = POLLIN } };
	struct termios usual, silent;
	sigset_t fatal, before;

	if (tcgetattr(STDIN_FILENO, &usual) == -1)
		quit(EXIT_USAGE, "there is no terminal to ask for the password on; name a --password-file");
	sigemptyset(&fatal);
	for (const int *s = (const int[]){ SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGTSTP, 0 }; *s != 0; s++)
		sigaddset(&fatal, *s);
	sigprocmask(SIG_BLOCK, &fatal, &before);
	events[1].fd = signalfd(-1, &fatal, SFD_CLOEXEC);
	silent = usual;
	silent.c_lflag &= ~(tcflag_t)ECHO;
	tcsetattr(STDIN_FILENO, TCSANOW, &silent);
	fputs("Password: ", stderr);
	poll(events, 2, TYPING_MS);
	tcsetattr(STDIN_FILENO, TCSANOW, &usual);
	fputc('\n', stderr);
	close(events[1].fd);
	sigprocmask(SIG_SETMASK, &before, NULL);
	if (events[0].revents == 0)
		quit(EXIT_FAILED, "no password was given");
	return read_password_line(NULL);
}
