#include <errno.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/random.h"
#include "tests/common/tls_case.h"
#include "worker/tls/tls_stream.h"

#define TOTAL ((size_t)3 << 20)

/* The stream under test, and OpenSSL's own connection at the far end. The test carries the far end's output over. */
static struct byte_stream *near;
static struct tls *settings;
static SSL *far;
static int far_fd;
static struct buf carried;
static uint8_t pattern[TOTAL], room[BYTE_STREAM_READ_LEAST];

static void carry(size_t most)
{
	int n = (int)BIO_pending(SSL_get_wbio(far));
	ssize_t sent;

	if (n > 0)
		BIO_read(SSL_get_wbio(far), buf_extend(&carried, (size_t)n), n);
	sent = send(far_fd, carried.data, most < carried.size ? most : carried.size, MSG_NOSIGNAL);
	if (sent > 0)
		buf_consume(&carried, (size_t)sent);
}

static bool is_due(unsigned next)
{
	unsigned events = byte_stream_wants(near, next);
	struct pollfd p = { .fd = near->fd,
		.events =
		    (short)((events & STREAM_READ ? POLLIN : 0) | (events & STREAM_WRITE ? POLLOUT : 0)) };

	return poll(&p, 1, 0) == 1;
}

/* Returns the errno of the near end's handshake. */
static int shake(SSL *server)
{
	int fds[2], small = 8192, error = EAGAIN;

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
	setsockopt(fds[0], SOL_SOCKET, SO_SNDBUF, &small, sizeof(small));
	near = tls_stream_new(byte_stream_socket(fds[0]), settings, &(struct addr){ 0 });
	far = server;
	far_fd = fds[1];
	SSL_set_bio(far, BIO_new_socket(far_fd, BIO_NOCLOSE), BIO_new(BIO_s_mem()));
	for (int i = 0; i < 5 && error == EAGAIN; i++) {
		error = tls_stream_shake(near) == 0 ? 0 : errno;
		SSL_accept(far);
		carry(SIZE_MAX);
	}
	return error;
}

static int set_up(void **state)
{
	(void)state;
	settings = tls_case_secrets("1");
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	byte_stream_close(near);
	SSL_free(far);
	close(far_fd);
	tls_unref(settings);
	buf_free(&carried);
	return 0;
}

static size_t some(struct random *r, size_t left)
{
	size_t n = 1 + random_below(r, random_below(r, 3) == 0 ? 100 : 50000);

	return n < left ? n : left;
}

/* The near end acts only on events of its descriptor, as in a loop. Data that stayed behind in it would never come. */
static void all_bytes_arrive_in_any_pieces_and_across_key_updates(void **state)
{
	size_t queued = 0, written = 0, far_read = 0, far_written = 0, read = 0, n;
	struct random r = { 1 };
	ssize_t done;

	(void)state;
	for (size_t i = 0; i < TOTAL; i++)
		pattern[i] = (uint8_t)random_next(&r);
	assert_int_equal(shake(tls_connection(settings)), 0);
	for (int step = 0; read < TOTAL || far_read < TOTAL; step++) {
		assert_true(step < 100000);
		switch (random_below(&r, 5)) {
		case 0:
			if (far_written < TOTAL && random_below(&r, 3) == 0)
				SSL_key_update(far, SSL_KEY_UPDATE_REQUESTED);
			if (far_written < TOTAL &&
			    SSL_write_ex(far, pattern + far_written, some(&r, TOTAL - far_written), &n))
				far_written += n;
			break;
		case 1:
			carry(some(&r, SIZE_MAX));
			break;
		case 2:
			if (!is_due(STREAM_READ) || (done = byte_stream_read(near, room, sizeof(room))) <= 0)
				break;
			assert_memory_equal(room, pattern + read, (size_t)done);
			read += (size_t)done;
			break;
		case 3:
			queued += some(&r, TOTAL - queued) / (queued > written ? 100 : 1);
			n = some(&r, queued - written);
			if (queued > written && is_due(STREAM_WRITE)) {
				struct iovec parts[] = { { pattern + written, n },
					{ pattern + written + n, queued - written - n } };

				done = byte_stream_write(near, parts, 2);
				written += done > 0 ? (size_t)done : 0;
			}
			break;
		default:
			if (SSL_read_ex(far, room, sizeof(room), &n)) {
				assert_memory_equal(room, pattern + far_read, n);
				far_read += n;
			}
		}
	}
}

static void a_close_notify_behind_data_is_reported_by_an_event(void **state)
{
	(void)state;
	assert_int_equal(shake(tls_connection(settings)), 0);
	SSL_write(far, "last", 4);
	SSL_shutdown(far);
	carry(SIZE_MAX);
	assert_int_equal(byte_stream_read(near, room, sizeof(room)), 4);
	assert_true(is_due(STREAM_READ));
	assert_int_equal(byte_stream_read(near, room, sizeof(room)), 0);
	assert_false(byte_stream_is_lost(near));
	assert_int_equal(byte_stream_write(near, &(struct iovec){ pattern, 6 }, 1), 6);
	byte_stream_shut(near);
	assert_int_equal(SSL_read(far, room, 100), 6);
	assert_int_equal(SSL_get_error(far, SSL_read(far, room, 100)), SSL_ERROR_ZERO_RETURN);
}

static void a_changed_record_is_an_error_and_no_end(void **state)
{
	(void)state;
	assert_int_equal(shake(tls_connection(settings)), 0);
	SSL_write(far, "good", 4);
	SSL_write(far, "changed", 7);
	carry(0);
	carried.data[carried.size - 20] ^= 1;
	carry(SIZE_MAX);
	assert_int_equal(byte_stream_read(near, room, sizeof(room)), 4);
	assert_true(is_due(STREAM_READ));
	assert_int_equal(byte_stream_read(near, room, sizeof(room)), -1);
	assert_int_equal(errno, EPROTO);
}

static void nodes_exchange_fresh_keys_and_no_tickets(void **state)
{
	EVP_PKEY *share = NULL;

	(void)state;
	assert_int_equal(shake(tls_connection(settings)), 0);
	assert_int_equal(SSL_version(far), TLS1_3_VERSION);
	assert_int_equal(SSL_get_peer_tmp_key(far, &share), 1);
	assert_int_equal(SSL_get_early_data_status(far), SSL_EARLY_DATA_NOT_SENT);
	assert_false(is_due(STREAM_READ));
	EVP_PKEY_free(share);
}

static void a_server_that_ignores_the_secret_is_refused(void **state)
{
	SSL_CTX *ctx = SSL_CTX_new(TLS_server_method());
	EVP_PKEY *key;
	X509 *certificate = tls_case_certificate("n2", &key);

	(void)state;
	assert_int_equal(SSL_CTX_use_cert_and_key(ctx, certificate, key, NULL, 1), 1);
	assert_int_equal(shake(SSL_new(ctx)), EPROTO);
	X509_free(certificate);
	EVP_PKEY_free(key);
	SSL_CTX_free(ctx);
}

/* OpenSSL skips any number of these messages, and would keep the thread for as long as they come. */
static void a_handshake_does_not_read_for_ever(void **state)
{
	static const uint8_t hello_request[] = { 22, 3, 3, 0, 4, 0, 0, 0, 0 };

	(void)state;
	for (int i = 0; i < 5000; i++)
		buf_append(&carried, bytes_of(hello_request, sizeof(hello_request)));
	assert_int_equal(shake(tls_connection(settings)), EPROTO);
	assert_non_null(strstr(tls_stream_error(near, EPROTO), "fragments"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_handshake_does_not_read_for_ever, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
		    all_bytes_arrive_in_any_pieces_and_across_key_updates, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
		    a_close_notify_behind_data_is_reported_by_an_event, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_changed_record_is_an_error_and_no_end, set_up, tear_down),
		cmocka_unit_test_setup_teardown(nodes_exchange_fresh_keys_and_no_tickets, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
		    a_server_that_ignores_the_secret_is_refused, set_up, tear_down),
	};

	return cmocka_run_group_tests_name("tls_stream", tests, NULL, NULL);
}
