#define _GNU_SOURCE
#undef _FORTIFY_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <poll.h>
#include <sched.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include <valgrind/callgrind.h>

/*
 * Preloaded into a node's processes, so that they do the same work on every machine and under any load. tests/bench/lockstep.py
 * sets their clock, and tells each event loop when it may take a turn. The environment names
 *
 *	LOCKSTEP_SOCKET	the abstract name of the socket of that scheduler
 *	LOCKSTEP_SEED	a number from which the random bytes of this node follow
 *
 * Its own calls go through syscall(), whose instructions the scheduler leaves out, as it does those of this file.
 */

#define NS 1000000000
#define BLOCK_BYTES 4096
#define VOLUME_BLOCKS (16 << 20)
/* Later than any real clock, so that no timed wait of a library's thread ends. lockstep.py has this number too. */
#define START_SECONDS INT64_C(3000000000)

/* A loop sends this, with its epoll descriptor, and waits for an order. The counts are sums since the start. */
struct report {
	int64_t timeout_ms;
	int64_t syncs;
	int64_t own_calls; /* system calls that the process would not make without this library */
	int64_t copied; /* bytes */
};

enum command { RUN, INSTRUMENT, DUMP };

struct order {
	int64_t command;
	int64_t now_ns;
};

static _Atomic int64_t now_ns = START_SECONDS * NS, syncs, own_calls, copied;

/* --- turns --- */

static void must(int ok, const char *what)
{
	if (!ok) {
		perror(what);
		_exit(1);
	}
}

static int connect_to_scheduler(void)
{
	struct sockaddr_un to = { .sun_family = AF_UNIX };
	const char *name = getenv("LOCKSTEP_SOCKET");
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);

	must(name != NULL && fd != -1, "lockstep: socket");
	snprintf(to.sun_path + 1, sizeof(to.sun_path) - 1, "%s", name);
	must(connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0, "lockstep: connect");
	return fd;
}

static struct order ask_scheduler(int epoll_fd, int timeout_ms)
{
	static int fd = -1;
	struct report report = { timeout_ms, atomic_load(&syncs), atomic_fetch_add(&own_calls, 2) + 2,
		copied };
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))] = { 0 };
	struct iovec part = { &report, sizeof(report) };
	struct msghdr m = { NULL, 0, &part, 1, control, sizeof(control), 0 };
	struct cmsghdr *c = CMSG_FIRSTHDR(&m);
	struct order order;

	if (fd == -1)
		fd = connect_to_scheduler();
	*c = (struct cmsghdr){ CMSG_LEN(sizeof(int)), SOL_SOCKET, SCM_RIGHTS };
	memcpy(CMSG_DATA(c), &epoll_fd, sizeof(int));
	must(syscall(SYS_sendmsg, fd, &m, MSG_NOSIGNAL) == sizeof(report), "lockstep: send");
	must(TEMP_FAILURE_RETRY(syscall(SYS_read, fd, &order, sizeof(order))) == sizeof(order),
	    "lockstep: receive");
	return order;
}

static void wait_for_turn(int epoll_fd, int timeout_ms)
{
	struct order order;

	while ((order = ask_scheduler(epoll_fd, timeout_ms)).command != RUN)
		if (order.command == INSTRUMENT)
			CALLGRIND_START_INSTRUMENTATION;
		else
			CALLGRIND_DUMP_STATS;
	now_ns = order.now_ns;
}

/* The main thread runs the loop. NNG's threads wait as they always do. */
int epoll_wait(int epfd, struct epoll_event *events, int maxevents, int timeout)
{
	static _Thread_local int is_main = -1;

	if (is_main == -1)
		is_main = gettid() == getpid();
	if (is_main)
		wait_for_turn(epfd, timeout);
	return epoll_pwait(epfd, events, maxevents, is_main ? 0 : timeout, NULL);
}

/* --- time, chance and processors --- */

/* No time passes within a turn, so every turn of a lane is brief enough to borrow the loop's thread. */
int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
	int64_t ns = now_ns;

	(void)clock_id;
	*tp = (struct timespec){ ns / NS, ns % NS };
	return 0;
}

/* For the same reason the deputy's timer never expires. */
int timerfd_settime(int ufd, int flags, const struct itimerspec *utmr, struct itimerspec *otmr)
{
	(void)utmr;
	return (int)syscall(SYS_timerfd_settime, ufd, flags, &(struct itimerspec){ 0 }, otmr);
}

/* Only the supervisor's watch on the data directory waits here. It would wake each real second, and for any mount on the machine. */
int poll(struct pollfd *fds, nfds_t nfds, int timeout)
{
	return timeout == 0 ? ppoll(fds, nfds, &(struct timespec){ 0 }, NULL) : pause();
}

/* The same node wins the election at the same time, and hash tables collide alike. The kernel is still asked, as that counts. */
ssize_t getrandom(void *buffer, size_t length, unsigned flags)
{
	static _Atomic unsigned calls;
	const char *seed = getenv("LOCKSTEP_SEED");
	unsigned short state[3] = { 0, (unsigned short)calls++, 0 };

	must(seed != NULL, "lockstep: seed");
	state[0] = (unsigned short)strtoul(seed, NULL, 10);
	nrand48(state);
	for (size_t i = 0; i < length; i++)
		((unsigned char *)buffer)[i] = (unsigned char)(nrand48(state) >> 16);
	syscall(SYS_getrandom, NULL, 0, flags);
	return (ssize_t)length;
}

/* The number of lanes and of NNG's threads follows this. */
int sched_getaffinity(pid_t pid, size_t cpusetsize, cpu_set_t *cpuset)
{
	(void)pid;
	CPU_ZERO_S(cpusetsize, cpuset);
	CPU_SET_S(0, cpusetsize, cpuset);
	return 0;
}

/* Real waits for a processor would become findings of the nodes, which they then word and send to each other. */
int open(const char *file, int oflag, ...)
{
	va_list more;
	mode_t mode;

	va_start(more, oflag);
	mode = (oflag & O_CREAT) != 0 || (oflag & O_TMPFILE) == O_TMPFILE ? va_arg(more, mode_t) : 0;
	va_end(more);
	return openat(AT_FDCWD, strcmp(file, "/proc/self/schedstat") == 0 ? "/dev/null" : file, oflag, mode);
}

/* --- copied bytes --- */

static ssize_t count_copy(ssize_t size)
{
	copied += size > 0 ? size : 0;
	return size;
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */
void *__memmove_chk(void *dest, const void *src, size_t n, size_t room);
void *__libc_realloc(void *ptr, size_t size);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */

/* The compiler would turn a direct call back into memmove(). */
static void *(*volatile move_bytes)(void *, const void *, size_t, size_t) = __memmove_chk;

void *memmove(void *dest, const void *src, size_t n)
{
	return move_bytes(dest, src, (size_t)count_copy((ssize_t)n), n);
}

void *memcpy(void *dest, const void *src, size_t n)
{
	return move_bytes(dest, src, (size_t)count_copy((ssize_t)n), n);
}

void *realloc(void *ptr, size_t size)
{
	const size_t before = malloc_usable_size(ptr);
	void *now = __libc_realloc(ptr, size);

	count_copy(now != ptr ? (ssize_t)before : 0);
	return now;
}

ssize_t recv(int fd, void *buf, size_t n, int flags)
{
	return count_copy(recvfrom(fd, buf, n, flags, NULL, NULL));
}

ssize_t readv(int fd, const struct iovec *iovec, int count)
{
	return count_copy(syscall(SYS_readv, fd, iovec, count));
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
	return count_copy(syscall(SYS_sendmsg, fd, message, flags));
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
	return count_copy(pread64(fd, buf, nbytes, offset));
}

/* --- the disk --- */

/* Every read counts as cached, also on a filesystem that cannot tell. */
ssize_t preadv2(int fp, const struct iovec *iovec, int count, off_t offset, int flags)
{
	(void)flags;
	return count_copy(preadv(fp, iovec, count, offset));
}

/* Defaults follow the size of the volume, and a leader compares the free space of its members. */
static int fix_space(int failed, const struct statvfs64 *real, struct statvfs *buf)
{
	if (failed)
		return failed;
	*buf = (struct statvfs){ .f_bsize = BLOCK_BYTES, .f_frsize = BLOCK_BYTES, .f_flag = real->f_flag };
	buf->f_blocks = buf->f_bfree = buf->f_bavail = VOLUME_BLOCKS;
	buf->f_files = buf->f_ffree = buf->f_favail = VOLUME_BLOCKS;
	return 0;
}

int statvfs(const char *file, struct statvfs *buf)
{
	struct statvfs64 real;

	return fix_space(statvfs64(file, &real), &real, buf);
}

int fstatvfs(int fildes, struct statvfs *buf)
{
	struct statvfs64 real;

	return fix_space(fstatvfs64(fildes, &real), &real, buf);
}

int fsync(int fd)
{
	syncs++;
	return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fildes)
{
	syncs++;
	return (int)syscall(SYS_fdatasync, fildes);
}

/* O_SYNC includes the bit of O_DSYNC. */
static void note_write(int fd, int rwf_flags)
{
	long flags = syscall(SYS_fcntl, fd, F_GETFL);

	own_calls++;
	syncs += (rwf_flags & (RWF_DSYNC | RWF_SYNC)) != 0 || (flags != -1 && (flags & O_DSYNC) != 0);
}

ssize_t write(int fd, const void *buf, size_t n)
{
	note_write(fd, 0);
	return count_copy(syscall(SYS_write, fd, buf, n));
}

ssize_t writev(int fd, const struct iovec *iovec, int count)
{
	note_write(fd, 0);
	return count_copy(syscall(SYS_writev, fd, iovec, count));
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
	note_write(fd, 0);
	return count_copy(pwrite64(fd, buf, n, offset));
}

ssize_t pwritev(int fd, const struct iovec *iovec, int count, off_t offset)
{
	note_write(fd, 0);
	return count_copy(pwritev64(fd, iovec, count, offset));
}

ssize_t pwritev2(int fd, const struct iovec *iodev, int count, off_t offset, int flags)
{
	note_write(fd, flags);
	return count_copy(pwritev64v2(fd, iodev, count, offset, flags));
}
