#define _GNU_SOURCE
#include "common/os/owner.h"

#include <errno.h>
#include <libgen.h>
#include <linux/capability.h>
#include <stdlib.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/mem.h"

static uid_t file_uid;

/* With these ids the kernel also takes away the access to others' files, the signal at the parent's death, and core dumps. */
static void set_file_ids(uid_t uid, gid_t gid)
{
	struct __user_cap_header_struct header = { _LINUX_CAPABILITY_VERSION_3, 0 };
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
	const unsigned needed =
	    1U << CAP_SETUID | 1U << CAP_SETGID | 1U << CAP_DAC_OVERRIDE | 1U << CAP_FOWNER;
	const int dumpable = prctl(PR_GET_DUMPABLE);
	int death_signal = 0;

	/* A filter of system calls may kill for these, even if they change nothing. */
	if (uid == file_uid || geteuid() != 0 || syscall(SYS_capget, &header, sets) == -1 ||
	    (sets[0].effective & needed) != needed)
		return;
	prctl(PR_GET_PDEATHSIG, &death_signal);
	file_uid = uid;
	setfsgid(gid);
	setfsuid(uid);
	syscall(SYS_capset, &header, sets);
	prctl(PR_SET_PDEATHSIG, death_signal);
	prctl(PR_SET_DUMPABLE, dumpable);
}

void owner_create_for(const char *directory)
{
	char *copy = xstrdup(directory);
	struct stat st;

	if ((stat(directory, &st) == 0 || stat(dirname(copy), &st) == 0) && st.st_uid != 0)
		set_file_ids(st.st_uid, st.st_gid);
	free(copy);
}

void owner_create_for_self(void)
{
	const int saved = errno;

	set_file_ids(geteuid(), getegid());
	errno = saved;
}
