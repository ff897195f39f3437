#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>
#include <openssl/pem.h>

#include "common/mem.h"
#include "daemon/certificate_poll.h"
#include "daemon/credentials.h"
#include "tests/common/folder.h"
#include "tests/common/tls_case.h"

#define SOME_POLLS 4

static char *folder;
static struct conf *running;
static struct certificate_poll polled;
static struct reload plan;
static X509 *certificates[2];
static EVP_PKEY *keys[2];

static void write_certificate(const struct conf_file *file, const char *mode, X509 *certificate)
{
	FILE *f = fopen(file->path, mode);

	assert_int_equal(PEM_write_X509(f, certificate), 1);
	assert_int_equal(fclose(f), 0);
}

static void write_key(EVP_PKEY *key)
{
	FILE *f = fopen(running->http_tls_key.path, "w");

	assert_int_equal(PEM_write_PrivateKey(f, key, NULL, NULL, 0, NULL, NULL), 1);
	assert_int_equal(fclose(f), 0);
}

static void write_token(const char *token)
{
	FILE *f = fopen(running->cluster_token_file.path, "w");

	assert_true(fputs(token, f) >= 0);
	assert_int_equal(fclose(f), 0);
}

static void name_file(const char *section, const char *name)
{
	char *path = xasprintf("%s/%s", folder, name);
	struct buf why = { 0 };

	assert_int_equal(conf_set(running, section, name, path, &why), ERR_OK);
	free(path);
}

static int begin_with_the_first_pair(void **state)
{
	struct buf why = { 0 };

	(void)state;
	umask(S_IRWXG | S_IRWXO);
	folder = folder_new("certificates");
	running = conf_new();
	running->http_tls_clients = CLIENTS_ASK;
	name_file("http", "tls_certificate");
	name_file("http", "tls_key");
	name_file("http", "tls_client_ca");
	name_file("cluster", "token_file");
	for (size_t i = 0; i < 2; i++)
		certificates[i] = tls_case_certificate(i == 0 ? "first" : "second", &keys[i]);
	write_certificate(&running->http_tls_certificate, "w", certificates[0]);
	write_certificate(&running->http_tls_client_ca, "w", certificates[0]);
	write_key(keys[0]);
	write_token("first");
	assert_int_equal(credentials_read(running, NULL, &why), ERR_OK);
	return 0;
}

static int free_the_case(void **state)
{
	(void)state;
	for (size_t i = 0; i < 2; i++) {
		X509_free(certificates[i]);
		EVP_PKEY_free(keys[i]);
	}
	certificate_poll_fini(&polled);
	conf_free(running);
	folder_remove(folder);
	return 0;
}

static bool poll_once(void)
{
	return certificate_poll_run(&polled, running, &plan);
}

/* `refusal` is a part of the logged reason; NULL if there must be none. */
static void expect_no_change(const char *refusal)
{
	struct buf before = { 0 }, after = { 0 };

	conf_encode(running, NULL, &before);
	for (int i = 0; i < SOME_POLLS; i++)
		assert_false(poll_once());
	conf_encode(running, NULL, &after);
	assert_true(bytes_equal(buf_bytes(&before), buf_bytes(&after)));
	if (refusal == NULL)
		assert_int_equal(polled.refusal.size, 0);
	else
		assert_non_null(strstr(buf_text(&polled.refusal), refusal));
	buf_free(&before);
	buf_free(&after);
}

static void a_certificate_waits_for_its_key(void **state)
{
	(void)state;
	expect_no_change(NULL);
	write_certificate(&running->http_tls_certificate, "w", certificates[1]);
	expect_no_change("tls_key");
	write_key(keys[1]);
	assert_false(poll_once());
	assert_true(poll_once());
	assert_int_equal(plan.changes, 2);
	assert_false(plan.replace_http);
	expect_no_change(NULL);
}

static void a_list_of_authorities_is_not_taken_while_it_grows(void **state)
{
	size_t one = running->http_tls_client_ca.content.size;

	(void)state;
	write_certificate(&running->http_tls_client_ca, "w", certificates[1]);
	assert_false(poll_once());
	write_certificate(&running->http_tls_client_ca, "a", certificates[0]);
	assert_false(poll_once());
	assert_true(poll_once());
	assert_true(plan.replace_http);
	assert_true(running->http_tls_client_ca.content.size > one + one / 2);
}

static void cut_missing_and_open_files_are_refused(void **state)
{
	const struct conf_file *certificate = &running->http_tls_certificate;

	(void)state;
	assert_int_equal(truncate(certificate->path, (off_t)certificate->content.size / 2), 0);
	expect_no_change("corrupt");
	assert_int_equal(truncate(certificate->path, 0), 0);
	expect_no_change("tls_certificate");
	assert_int_equal(unlink(certificate->path), 0);
	expect_no_change("cannot read");
	write_certificate(certificate, "w", certificates[1]);
	write_key(keys[1]);
	assert_int_equal(chmod(running->http_tls_key.path, S_IRUSR | S_IROTH), 0);
	expect_no_change("other users");
}

static void an_expired_certificate_is_refused(void **state)
{
	(void)state;
	X509_gmtime_adj(X509_getm_notAfter(certificates[0]), -1);
	assert_true(X509_sign(certificates[0], keys[0], EVP_sha256()) > 0);
	write_certificate(&running->http_tls_certificate, "w", certificates[0]);
	expect_no_change("is not currently valid");
}

static void a_token_waits_for_a_reload(void **state)
{
	(void)state;
	write_token("second");
	expect_no_change(NULL);
}

int main(void)
{
#define CASE(test) cmocka_unit_test_setup_teardown(test, begin_with_the_first_pair, free_the_case)
	const struct CMUnitTest tests[] = {
		CASE(a_certificate_waits_for_its_key),
		CASE(a_list_of_authorities_is_not_taken_while_it_grows),
		CASE(cut_missing_and_open_files_are_refused),
		CASE(an_expired_certificate_is_refused),
		CASE(a_token_waits_for_a_reload),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
