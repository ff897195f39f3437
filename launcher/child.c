#include "launcher/child.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/report/log.h"

pid_t child_fork(void)
{
	const pid_t child = fork();

	if (child == -1)
		fatal(EXIT_FAILURE, "cannot fork");
	if (child == 0)
		prctl(PR_SET_PDEATHSIG, SIGKILL);
	return child;
}

bool child_has_succeeded(pid_t child)
{
	int status;

	return waitpid(child, &status, 0) == child && status == 0;
}
