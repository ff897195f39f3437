#include "common/ipc/promotion.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

int promotion_open(const char *data, bool listens)
{
	const int directory = open(data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct sockaddr_un a = { .sun_family = AF_UNIX };
	const struct sockaddr *address = (const struct sockaddr *)&a;
	int fd;

	if (directory == -1)
		return -1;
	/* The directory's own path may be too long for an address. */
	snprintf(a.sun_path, sizeof(a.sun_path), "/proc/self/fd/%d/" PROMOTION_SOCKET, directory);
	if (listens)
		unlink(a.sun_path);
	fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | (listens ? SOCK_NONBLOCK : 0), 0);
	if (fd != -1 && (listens ? bind(fd, address, sizeof(a)) == -1 || listen(fd, SOMAXCONN) == -1
				 : connect(fd, address, sizeof(a)) == -1)) {
		close(fd);
		fd = -1;
	}
	close(directory);
	return fd;
}
