#define _GNU_SOURCE /* program_invocation_short_name */
#include <ctype.h>
#include <err.h>
#include <errno.h>
#include <nss.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include <openssl/crypto.h>

#include "common/mem.h"
#include "common/os/one_program.h"
#include "common/report/etcd_words.h"

/* All programs in one file, which acts by the name that it is called by (docs/decisions/0088). */

/* The Makefile gives each program's main() the name of its folder. */
int ctl_main(int argc, char **argv);
int daemon_main(int argc, char **argv);
int launcher_main(int argc, char **argv);
int worker_main(int argc, char **argv);

static const struct {
	const char *name;
	int (*run)(int argc, char **argv);
} programs[] = {
	{ "etcd", launcher_main },
	{ "holdfastd", daemon_main },
	{ "holdfastctl", ctl_main },
	{ "holdfast-worker", worker_main },
};

static const char *const authority_bundles[] = {
	"/etc/ssl/certs/ca-certificates.crt", /* Debian, Ubuntu, Alpine */
	"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* RHEL, Fedora */
	"/etc/pki/tls/certs/ca-bundle.crt", /* their older name */
	"/etc/ssl/ca-bundle.pem", /* SUSE */
	"/etc/ssl/cert.pem",
};

char *one_program_path(void)
{
	char *path = realpath("/proc/self/exe", NULL);

	/* The link also leads to a file that has been deleted. */
	return path != NULL ? path : xstrdup("/proc/self/exe");
}

/* A static program's thread-local storage leaves the break within a page. If the break then cannot grow, as under an emulator, glibc's
 * malloc() with huge pages maps a heap of an odd size, and later aborts. */
static void align_program_break(void)
{
	sbrk((intptr_t)(-(uintptr_t)sbrk(0) % (uintptr_t)getpagesize()));
}

/* The host's modules are built for its own C library. glibc has these two services built in. */
static void refuse_host_modules(void)
{
	__nss_configure_lookup("hosts", "files dns");
	__nss_configure_lookup("passwd", "files");
	__nss_configure_lookup("services", "files");
	/* The host's openssl.cnf may name providers, which are modules too. */
	OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL);
}

/* OpenSSL knows only the path of the system that has built it. */
static void find_host_authorities(void)
{
	for (size_t i = 0; i < countof(authority_bundles); i++)
		if (access(authority_bundles[i], R_OK) == 0) {
			setenv("SSL_CERT_FILE", authority_bundles[i], 0);
			return;
		}
}

/* etcd-3.6 and etcd.new are etcd, but etcdctl is not. */
static bool is_called(const char *name)
{
	return strncmp(program_invocation_short_name, name, strlen(name)) == 0 &&
	       !isalpha((unsigned char)program_invocation_short_name[strlen(name)]);
}

int main(int argc, char **argv)
{
	align_program_break();
	refuse_host_modules();
	find_host_authorities();
	/* The program etcd keeps its command line when it becomes holdfastd. */
	if (getenv(LAUNCHER_VARIABLE "_0") != NULL)
		return daemon_main(argc, argv);
	for (size_t i = 0; i < countof(programs); i++)
		if (is_called(programs[i].name))
			return programs[i].run(argc, argv);
	errx(EX_USAGE, "this file acts by its name; call it etcd, holdfastd or holdfastctl, or make a link "
		       "of that name");
}
