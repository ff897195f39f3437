#define _GNU_SOURCE
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/sim/pool.h"

/* How far the others may run ahead of a slow task. */
#define SLOTS 64

struct slot {
	pid_t pid; /* 0 once it has ended */
	FILE *output;
	void *result; /* shared with the task's process */
};

static void start_task(const struct pool *p, uint64_t task, struct slot *s)
{
	s->output = tmpfile();
	s->result = mmap(NULL, p->result_bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	assert(s->output != NULL && s->result != MAP_FAILED);
	fflush(stdout);
	s->pid = fork();
	assert(s->pid != -1);
	if (s->pid != 0)
		return;
	dup2(fileno(s->output), STDOUT_FILENO);
	dup2(fileno(s->output), STDERR_FILENO);
	p->work(p->context, task, s->result);
	_exit(fflush(stdout) == 0 ? 0 : 1);
}

static void print_output(FILE *output)
{
	fseek(output, 0, SEEK_SET);
	for (int c; (c = getc(output)) != EOF;)
		putchar(c);
}

static void reap_task(struct slot *slots)
{
	int status;
	pid_t pid = wait(&status);

	assert(pid != -1);
	for (struct slot *s = slots; s < slots + SLOTS; s++) {
		if (s->pid != pid)
			continue;
		s->pid = 0;
		if (status == 0)
			return;
		print_output(s->output);
		printf("# a process of the pool ended with the status %#x\n", (unsigned)status);
		exit(1);
	}
}

static void finish_task(const struct pool *p, struct slot *s)
{
	print_output(s->output);
	fclose(s->output);
	p->collect(p->context, s->result);
	munmap(s->result, p->result_bytes);
}

void pool_run(const struct pool *p)
{
	struct slot slots[SLOTS] = { 0 };
	uint64_t started = 0, reaped = 0, finished = 0;

	while (finished < p->count) {
		if (finished < started && slots[finished % SLOTS].pid == 0) {
			finish_task(p, &slots[finished++ % SLOTS]);
		} else if (started < p->count && started - reaped < p->processes &&
			   started - finished < SLOTS) {
			start_task(p, started + 1, &slots[started % SLOTS]);
			started++;
		} else {
			reap_task(slots);
			reaped++;
		}
	}
}
