#include "tests/sim/what_if.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/sim/universe.h"

void what_if(struct universe *u, const char *name, void (*future)(struct universe *u))
{
	const size_t size = sizeof(u->deeds.cases);
	void *cases = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	int status;
	pid_t pid;

	fflush(stdout);
	pid = fork();
	assert(cases != MAP_FAILED && pid != -1);
	if (pid == 0) {
		story_tell(u, NOBODY, "what if %s?", name);
		future(u);
		story_tell(u, NOBODY, "that held, and the universe goes on from where it was");
		memcpy(cases, u->deeds.cases, size);
		fflush(stdout);
		_exit(0);
	}
	while (waitpid(pid, &status, 0) == -1)
		assert(errno == EINTR);
	/* The copy has told its story. */
	if (status != 0)
		_exit(1);
	memcpy(u->deeds.cases, cases, size);
	munmap(cases, size);
}
