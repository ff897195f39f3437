#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/ipc/ipc_shortcut.h"

static unsigned logged;

void __wrap_log_info(const char *format, ...);
void __wrap_log_info(const char *format, ...)
{
	(void)format;
	logged++;
}

/* A killed process closes its connections first. So the dialer may connect once more, and then find its socket shut. */
static void a_missing_socket_is_logged_unless_the_peer_has_gone(void **state)
{
	char folder[] = "/tmp/holdfast-ipc-XXXXXX";
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	int listener = socket(AF_UNIX, SOCK_STREAM, 0), dialer = socket(AF_UNIX, SOCK_STREAM, 0);

	(void)state;
	assert_non_null(mkdtemp(folder));
	snprintf(address.sun_path, sizeof(address.sun_path), "%s/http-0.sock", folder);
	assert_int_equal(bind(listener, (struct sockaddr *)&address, sizeof(address)), 0);
	assert_int_equal(listen(listener, 1), 0);
	assert_int_equal(connect(dialer, (struct sockaddr *)&address, sizeof(address)), 0);
	close(listener);
	unlink(address.sun_path);
	rmdir(folder);

	assert_null(ipc_shortcut_open(NULL, NULL, address.sun_path, false, NULL, NULL));
	assert_int_equal(logged, 0);
	close(dialer);
	assert_null(ipc_shortcut_open(NULL, NULL, address.sun_path, false, NULL, NULL));
	assert_int_equal(logged, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_missing_socket_is_logged_unless_the_peer_has_gone),
	};

	return cmocka_run_group_tests_name("ipc_shortcut", tests, NULL, NULL);
}
