/*
 * The least that three nodes must do for a durable put or a linearizable get: system calls, and nothing else.
 * There is no parser, no state, no checksum and no election. Its processor time is the floor for any store on a machine.
 *
 *   floor put|get CALLERS RATE BYTES HOP SECONDS
 *
 * The callers take the nodes in turn, as etcd's client does. RATE 0 is a closed loop. With HOP 1 each node has a second
 * process between it and its clients, as Holdfast has. It prints operations a second, and for one operation the servers'
 * processor time, syncs, wake-ups and system calls. The logs are unnamed files in the current directory.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define NODES 3
#define LINKS 3
#define BUFFER_BYTES (1 << 22)
#define RING (1 << 16)
#define LOG_BYTES (32 << 20)
/* With more bytes under way, two processes could block in writing to each other. */
#define UNDER_WAY_BYTES_MAX 200000

enum { PUT, GET, APPEND, ACK, ROUND, ROUND_ACK, ANSWER };

struct head {
	uint32_t type, size, origin, count;
};

struct link {
	int fd;
	size_t in_size, out_size;
	char in[BUFFER_BYTES], out[BUFFER_BYTES];
};

typedef void handler(int from, struct head h, const char *body);

/* A node's link 0 leads to its clients. The leader's 1 and 2 lead to the followers, and a follower's 1 to the leader. */
static struct link links[LINKS];
static char value[1 << 16], batch[BUFFER_BYTES];
static uint32_t value_bytes, batch_size;
static uint32_t last, answered, acked, reads, rounds_answered;
static int origins[RING];
static int epoll_fd, log_fd;
/* The servers share these counts. */
static _Atomic long *calls, *syncs;
static pid_t servers[2 * NODES];
static int server_count;
static long done;

static void must(bool ok, const char *what)
{
	if (!ok) {
		perror(what);
		exit(1);
	}
}

static double seconds_of(clockid_t clock)
{
	struct timespec t;

	must(!clock_gettime(clock, &t), "clock");
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static double now(void)
{
	return seconds_of(CLOCK_MONOTONIC);
}

static void tcp_pair(int fds[2])
{
	struct sockaddr_in a = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t size = sizeof(a);
	int listener = socket(AF_INET, SOCK_STREAM, 0), one = 1;

	must(!bind(listener, (void *)&a, size) && !listen(listener, 1) &&
		 !getsockname(listener, (void *)&a, &size),
	    "listen");
	fds[0] = socket(AF_INET, SOCK_STREAM, 0);
	must(!connect(fds[0], (void *)&a, size), "connect");
	fds[1] = accept(listener, NULL, NULL);
	must(fds[1] >= 0, "accept");
	for (int i = 0; i < 2; i++)
		setsockopt(fds[i], IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
	close(listener);
}

static void open_links(uint32_t n, const int *fds)
{
	epoll_fd = epoll_create1(0);
	for (uint32_t i = 0; i < n; i++) {
		links[i].fd = fds[i];
		epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fds[i], &(struct epoll_event){ EPOLLIN, { .u32 = i } });
	}
}

static void say(int to, struct head h, const void *body)
{
	struct link *l = &links[to];

	memcpy(l->out + l->out_size, &h, sizeof(h));
	memcpy(l->out + l->out_size + sizeof(h), body, h.size);
	l->out_size += sizeof(h) + h.size;
}

static void flush(void)
{
	for (struct link *l = links; l < links + LINKS; l++) {
		if (!l->out_size)
			continue;
		must(write(l->fd, l->out, l->out_size) == (ssize_t)l->out_size, "write");
		l->out_size = 0;
		++*calls;
	}
}

/* One turn of a loop: waits, and hands each whole message to the handler. */
static void receive(handler *handle, const struct timespec *timeout)
{
	struct epoll_event events[LINKS];
	int n = epoll_pwait2(epoll_fd, events, LINKS, timeout, NULL);

	*calls += 1 + n;
	for (int i = 0; i < n; i++) {
		struct link *l = &links[events[i].data.u32];
		ssize_t got = read(l->fd, l->in + l->in_size, BUFFER_BYTES - l->in_size);
		size_t at = 0;

		if (got <= 0)
			exit(0);
		l->in_size += (size_t)got;
		for (struct head h; l->in_size - at >= sizeof(h); at += sizeof(h) + h.size) {
			memcpy(&h, l->in + at, sizeof(h));
			if (l->in_size - at < sizeof(h) + h.size)
				break;
			handle((int)(l - links), h, l->in + at + sizeof(h));
		}
		l->in_size -= at;
		memmove(l->in, l->in + at, l->in_size);
	}
}

static void open_log(void)
{
	char name[] = "floor-XXXXXX";

	log_fd = mkstemp(name);
	must(log_fd >= 0 && !unlink(name), "log");
	for (int at = 0; at < LOG_BYTES; at += 4096)
		must(write(log_fd, value, 4096) > 0, "fill");
	fsync(log_fd);
}

static void add_to_batch(const char *body, uint32_t size)
{
	memcpy(batch + batch_size, body, size);
	batch_size += size;
}

static void sync_batch(void)
{
	static off_t at;

	if (at + batch_size > LOG_BYTES)
		at = 0;
	must(pwrite(log_fd, batch, batch_size, at) > 0 && !fdatasync(log_fd), "sync");
	at += batch_size;
	*calls += 2;
	++*syncs;
	batch_size = 0;
}

static void on_leader(int from, struct head h, const char *body)
{
	if (h.type == PUT) {
		add_to_batch(body, h.size);
		origins[last++ % RING] = from;
	} else if (h.type == GET && from) {
		/* The follower's question confirms the leader. */
		say(from, (struct head){ .type = ROUND_ACK }, "");
	} else if (h.type == GET) {
		reads++;
	} else if (h.type == ACK && h.count > acked) {
		acked = h.count;
	} else if (h.type == ROUND_ACK) {
		for (; rounds_answered < h.count; rounds_answered++)
			say(0, (struct head){ .type = ANSWER, .size = value_bytes }, value);
	}
}

static _Noreturn void run_leader(void)
{
	for (uint32_t asked = 0;;) {
		receive(on_leader, NULL);
		for (; answered < acked; answered++)
			say(origins[answered % RING], (struct head){ .type = ANSWER }, "");
		if (reads > asked) {
			asked = reads;
			say(1, (struct head){ .type = ROUND, .count = asked }, "");
		}
		for (int i = 1; i < NODES && batch_size; i++)
			say(i, (struct head){ .type = APPEND, .size = batch_size, .count = last }, batch);
		flush();
		if (batch_size)
			sync_batch();
	}
}

static void on_follower(int from, struct head h, const char *body)
{
	if (from == 0) {
		say(1, h, body);
	} else if (h.type == APPEND) {
		add_to_batch(body, h.size);
		last = h.count;
	} else if (h.type == ROUND) {
		say(1, (struct head){ .type = ROUND_ACK, .count = h.count }, "");
	} else {
		say(0, (struct head){ .type = ANSWER, .size = h.type == ROUND_ACK ? value_bytes : 0 }, value);
	}
}

static _Noreturn void run_follower(void)
{
	for (;;) {
		receive(on_follower, NULL);
		flush();
		if (!batch_size)
			continue;
		sync_batch();
		say(1, (struct head){ .type = ACK, .count = last }, "");
		flush();
	}
}

static void on_hop(int from, struct head h, const char *body)
{
	say(!from, h, body);
}

static _Noreturn void run_hop(void)
{
	for (;;) {
		receive(on_hop, NULL);
		flush();
	}
}

/* Returns true in the new process, which ends with its parent. */
static bool fork_server(void)
{
	pid_t pid = fork();

	must(pid >= 0, "fork");
	if (pid == 0)
		prctl(PR_SET_PDEATHSIG, SIGKILL);
	servers[server_count++] = pid;
	return pid == 0;
}

static void start_nodes(bool hop, int clients[NODES])
{
	int peers[NODES][2];

	tcp_pair(peers[1]);
	tcp_pair(peers[2]);
	for (int i = 0; i < NODES; i++) {
		int front[2], local[2];

		tcp_pair(front);
		clients[i] = front[0];
		if (hop) {
			must(!socketpair(AF_UNIX, SOCK_STREAM, 0, local), "socketpair");
			if (fork_server()) {
				open_links(2, (int[]){ front[1], local[0] });
				run_hop();
			}
			front[1] = local[1];
		}
		if (!fork_server())
			continue;
		open_log();
		if (i == 0) {
			open_links(3, (int[]){ front[1], peers[1][0], peers[2][0] });
			run_leader();
		}
		open_links(2, (int[]){ front[1], peers[i][1] });
		run_follower();
	}
}

static double processor_time(void)
{
	double sum = 0;

	for (int i = 0; i < server_count; i++) {
		clockid_t clock;

		must(!clock_getcpuclockid(servers[i], &clock), "clock");
		sum += seconds_of(clock);
	}
	return sum;
}

static long wake_ups(void)
{
	static const char field[] = "voluntary_ctxt_switches:";
	long sum = 0;

	for (int i = 0; i < server_count; i++) {
		char line[256];
		FILE *f;

		snprintf(line, sizeof(line), "/proc/%d/status", servers[i]);
		f = fopen(line, "r");
		must(f != NULL, line);
		while (fgets(line, sizeof(line), f))
			if (!strncmp(line, field, strlen(field)))
				sum += strtol(line + strlen(field), NULL, 10);
		fclose(f);
	}
	return sum;
}

static void on_client(int from, struct head h, const char *body)
{
	(void)from, (void)h, (void)body;
	done++;
}

static void run_clients(uint32_t type, long callers, double rate, double seconds)
{
	double start = now();

	for (long sent = 0; now() - start < seconds;) {
		while (sent - done < callers && (rate == 0 || (double)sent < (now() - start) * rate)) {
			say((int)(sent++ % NODES),
			    (struct head){ .type = type, .size = type == PUT ? value_bytes : 0 }, value);
			flush();
		}
		receive(on_client, &(struct timespec){ 0, rate > 0 ? 250000 : 100000000 });
	}
}

int main(int argc, char **argv)
{
	static _Atomic long client_calls;
	_Atomic long *server_calls;
	double before, start, operations;
	int clients[NODES];
	long callers, woken;

	if (argc != 7) {
		fputs("usage: floor put|get CALLERS RATE BYTES HOP SECONDS\n", stderr);
		return 2;
	}
	callers = strtol(argv[2], NULL, 10);
	value_bytes = (uint32_t)strtoul(argv[4], NULL, 10);
	if (value_bytes > sizeof(value) || callers * value_bytes > UNDER_WAY_BYTES_MAX) {
		fputs("floor: too many bytes under way for blocking sockets\n", stderr);
		return 2;
	}
	server_calls =
	    mmap(NULL, 2 * sizeof(*calls), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	must(server_calls != MAP_FAILED, "mmap");
	calls = server_calls;
	syncs = server_calls + 1;
	start_nodes(strcmp(argv[5], "0") != 0, clients);
	/* The nodes fill their logs. */
	sleep(2);
	open_links(NODES, clients);
	calls = &client_calls;
	woken = wake_ups();
	before = processor_time();
	start = now();
	run_clients(
	    strcmp(argv[1], "put") != 0 ? GET : PUT, callers, strtod(argv[3], NULL), strtod(argv[6], NULL));
	operations = (double)done;
	printf("%.0f /s, %.1f us, %.1f wake-ups, %.1f system calls, %.2f syncs\n",
	    operations / (now() - start), (processor_time() - before) * 1e6 / operations,
	    (double)(wake_ups() - woken) / operations, (double)*server_calls / operations,
	    (double)*syncs / operations);
	for (int i = 0; i < server_count; i++) {
		kill(servers[i], SIGKILL);
		waitpid(servers[i], NULL, 0);
	}
	return 0;
}
