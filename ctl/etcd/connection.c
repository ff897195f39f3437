#include "ctl/etcd/connection.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "ctl/cli/settings.h"
#include "ctl/client/credentials.h"
#include "ctl/io/output.h"

#define POLL_MS_MOST 60000
#define FRAME_TYPE_AT 3
#define FRAME_TYPE_SETTINGS 4

struct connection {
	int fd;
	SSL *ssl; /* NULL: plain */
	struct span limit;
};

static bool await_socket(int fd, short events, struct instant deadline)
{
	struct pollfd p = { .fd = fd, .events = events };
	int64_t ms;

	do {
		ms = span_to_ms(instant_between(clock_now(), deadline)) + 1;
		if (poll(&p, 1, (int)MAX(0, MIN(ms, POLL_MS_MOST))) > 0)
			return true;
	} while (!instant_passed(deadline, clock_now()));
	return false;
}

/* Returns the socket, or -1 with errno. */
static int connect_to_address(const struct addrinfo *a, struct span limit)
{
	int fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), error = ETIMEDOUT;

	if (fd == -1)
		return -1;
	if (connect(fd, a->ai_addr, a->ai_addrlen) == -1 && errno != EINPROGRESS)
		error = errno;
	else if (await_socket(fd, POLLOUT, instant_add(clock_now(), limit)))
		getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){ sizeof(error) });
	if (error == 0) {
		setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
		return fd;
	}
	close(fd);
	errno = error;
	return -1;
}

static int connect_to_host(const struct addr *addr, struct span limit, struct buf *why)
{
	struct addrinfo *found;
	int error =
	    getaddrinfo(addr->host, addr->port, &(struct addrinfo){ .ai_socktype = SOCK_STREAM }, &found);
	int fd = -1;

	if (error != 0) {
		buf_append_text(why, gai_strerror(error));
		return -1;
	}
	for (const struct addrinfo *a = found; a != NULL && fd == -1; a = a->ai_next)
		fd = connect_to_address(a, limit);
	if (fd == -1)
		buf_append_text(why, strerror(errno));
	freeaddrinfo(found);
	return fd;
}

/* --- TLS --- */

#define NO_FILE OPTIONS

/* The options that name the files, or NO_FILE. */
struct tls_options {
	enum option_id ca, certificate, key;
};

static bool uses_variables;

static bool is_set_without_etcdctl(enum option_id id)
{
	return option_given(id) && !settings_is_from_etcdctl(id);
}

static enum option_id explicit_tls_option(enum option_id for_etcd, enum option_id common)
{
	bool has_own = is_set_without_etcdctl(OPT_CACERT) || is_set_without_etcdctl(OPT_CERT) ||
		       is_set_without_etcdctl(OPT_KEY);
	enum option_id id = has_own ? for_etcd : common;

	return is_set_without_etcdctl(id) ? id : NO_FILE;
}

/* A variable only fills a gap. ETCDCTL_KEY belongs to ETCDCTL_CERT, and to no other certificate. */
static struct tls_options choose_tls_options(bool with_variables)
{
	struct tls_options o = { explicit_tls_option(OPT_CACERT, OPT_TLS_CA),
		explicit_tls_option(OPT_CERT, OPT_TLS_CERTIFICATE),
		explicit_tls_option(OPT_KEY, OPT_TLS_KEY) };

	if (with_variables && settings_is_from_etcdctl(OPT_CACERT) && !option_given(OPT_TLS_CA))
		o.ca = OPT_CACERT;
	if (with_variables && settings_is_from_etcdctl(OPT_CERT) && o.certificate == NO_FILE) {
		o.certificate = OPT_CERT;
		if (o.key == NO_FILE && settings_is_from_etcdctl(OPT_KEY))
			o.key = OPT_KEY;
	}
	return o;
}

bool connection_toggle_variables(void)
{
	struct tls_options with = choose_tls_options(true), without = choose_tls_options(false);

	uses_variables =
	    !uses_variables && (with.ca != without.ca || with.certificate != without.certificate);
	return uses_variables;
}

/* With a bad file of a variable only this connection fails, because another member may do without it. */
static void require_tls_file(bool usable, enum option_id id, const char *content)
{
	if (!usable && !uses_variables)
		quit(EXIT_USAGE, "--%s: %s must hold %s", option_rows[id].name, option_text(id), content);
	if (!usable)
		remark("%s must hold %s", option_text(id), content);
}

static BIO *open_pem_option(enum option_id id)
{
	struct bytes pem = credentials_pem(id);

	return BIO_new_mem_buf(pem.size > 0 ? (const void *)pem.data : "", (int)pem.size);
}

static void trust_etcd_authorities(SSL_CTX *context, enum option_id id)
{
	BIO *pem = open_pem_option(id);
	size_t count = 0;

	for (X509 *x; (x = PEM_read_bio_X509(pem, NULL, NULL, "")) != NULL; X509_free(x))
		count += X509_STORE_add_cert(SSL_CTX_get_cert_store(context), x) == 1;
	BIO_free(pem);
	require_tls_file(count > 0, id, "CA certificates");
}

static void show_etcd_certificate(SSL_CTX *context, enum option_id id, enum option_id key_id)
{
	BIO *pem = open_pem_option(id);
	X509 *x = PEM_read_bio_X509(pem, NULL, NULL, "");
	EVP_PKEY *key;

	require_tls_file(x != NULL && SSL_CTX_use_certificate(context, x) == 1, id, "a certificate");
	for (X509_free(x); (x = PEM_read_bio_X509(pem, NULL, NULL, "")) != NULL; X509_free(x))
		SSL_CTX_add1_chain_cert(context, x);
	BIO_free(pem);
	pem = open_pem_option(key_id);
	key = PEM_read_bio_PrivateKey(pem, NULL, NULL, "");
	require_tls_file(key != NULL && SSL_CTX_use_PrivateKey(context, key) == 1 &&
			     SSL_CTX_check_private_key(context) == 1,
	    key_id, "the key of the client certificate, without a password");
	EVP_PKEY_free(key);
	BIO_free(pem);
}

static SSL *new_etcd_ssl(int fd, const char *host, struct tls_options o)
{
	SSL_CTX *context = SSL_CTX_new(TLS_client_method());
	struct in6_addr number;
	SSL *ssl;

	if (context == NULL)
		quit(EXIT_FAILED, "cannot start OpenSSL");
	SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
	SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
	/* HTTP/2 notices a truncated answer by itself. */
	SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF);
	if (o.ca != NO_FILE)
		trust_etcd_authorities(context, o.ca);
	else
		SSL_CTX_set_default_verify_paths(context);
	if (o.certificate != NO_FILE)
		show_etcd_certificate(context, o.certificate, o.key != NO_FILE ? o.key : o.certificate);
	if ((ssl = SSL_new(context)) == NULL || SSL_set_fd(ssl, fd) != 1 || SSL_set1_host(ssl, host) != 1 ||
	    SSL_set_alpn_protos(ssl, (const uint8_t *)"\2h2", 3) != 0)
		quit(EXIT_FAILED, "cannot start OpenSSL");
	if (inet_pton(AF_INET, host, &number) != 1 && inet_pton(AF_INET6, host, &number) != 1)
		SSL_set_tlsext_host_name(ssl, host);
	SSL_CTX_free(context);
	return ssl;
}

/* --- reading and writing --- */

static void explain_tls_failure(const struct connection *c, struct buf *why)
{
	long verdict = SSL_get_verify_result(c->ssl);
	const char *reason = ERR_reason_error_string(ERR_peek_last_error());

	if (verdict != X509_V_OK) {
		buf_printf(why, "its certificate is not accepted: %s; check the address and --cacert",
		    X509_verify_cert_error_string(verdict));
		return;
	}
	buf_printf(why, "TLS failed: %s", reason != NULL ? reason : "unknown reason");
	if (reason != NULL && strstr(reason, "alert") != NULL)
		buf_append_text(why, "; check --cert and --key");
}

/* After a call that has moved no bytes, returns the event to wait for, or 0 if it has failed. */
static short classify_transfer(const struct connection *c, ssize_t result, short event, struct buf *why)
{
	int error = errno, kind = c->ssl != NULL ? SSL_get_error(c->ssl, (int)result) : SSL_ERROR_SYSCALL;

	if (kind == SSL_ERROR_WANT_READ || kind == SSL_ERROR_WANT_WRITE)
		return kind == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT;
	if (kind == SSL_ERROR_SSL)
		explain_tls_failure(c, why);
	else if (result == 0 || kind == SSL_ERROR_ZERO_RETURN)
		buf_append_text(why, "the connection was closed");
	else if (error == EAGAIN || error == EINTR)
		return event;
	else
		buf_append_text(why, strerror(error));
	return 0;
}

static bool await_transfer(
    const struct connection *c, ssize_t result, struct instant deadline, struct buf *why)
{
	short event = classify_transfer(c, result, POLLOUT, why);

	if (event == 0 || await_socket(c->fd, event, deadline))
		return event != 0;
	buf_append_text(why, strerror(ETIMEDOUT));
	return false;
}

static bool shake_etcd_hands(struct connection *c, struct buf *why)
{
	struct instant deadline = instant_add(clock_now(), c->limit);
	int result;

	do {
		ERR_clear_error();
		result = SSL_connect(c->ssl);
	} while (result != 1 && await_transfer(c, result, deadline, why));
	if (result != 1 && SSL_get_state(c->ssl) == TLS_ST_CW_CLNT_HELLO)
		buf_append_text(why, "; if it does not speak TLS, begin its address with http://");
	return result == 1;
}

/* NULL after a failure. */
static struct connection *connect_without_tls(const struct endpoint *e, struct span limit, struct buf *why)
{
	int fd = connect_to_host(&e->addr, limit, why);
	struct connection *c;

	if (fd == -1)
		return NULL;
	/* OpenSSL writes without MSG_NOSIGNAL. */
	signal(SIGPIPE, SIG_IGN);
	c = xmalloc(sizeof(*c));
	*c = (struct connection){ fd, NULL, limit };
	return c;
}

struct connection *connection_open(const struct endpoint *e, struct span limit, struct buf *why)
{
	struct connection *c = connect_without_tls(e, limit, why);

	if (c == NULL || e->kind != ENDPOINT_TLS)
		return c;
	c->ssl = new_etcd_ssl(c->fd, e->addr.host, choose_tls_options(uses_variables));
	if (shake_etcd_hands(c, why))
		return c;
	connection_close(c);
	return NULL;
}

void connection_close(struct connection *c)
{
	if (c == NULL)
		return;
	SSL_free(c->ssl);
	close(c->fd);
	free(c);
}

bool connection_write(struct connection *c, struct bytes data, struct buf *why)
{
	struct instant deadline = instant_add(clock_now(), c->limit);

	while (data.size > 0) {
		ssize_t n;

		ERR_clear_error();
		n = c->ssl != NULL ? SSL_write(c->ssl, data.data, (int)data.size)
				   : write(c->fd, data.data, data.size);
		if (n > 0)
			data = bytes_from(data, (size_t)n);
		else if (!await_transfer(c, n, deadline, why))
			return false;
	}
	return true;
}

ssize_t connection_read(struct connection *c, void *to, size_t size, struct instant deadline, struct buf *why)
{
	short event;

	do {
		ssize_t n;

		ERR_clear_error();
		if ((n = c->ssl != NULL ? SSL_read(c->ssl, to, (int)size) : read(c->fd, to, size)) > 0)
			return n;
		if ((event = classify_transfer(c, n, POLLIN, why)) == 0)
			return -1;
	} while (await_socket(c->fd, event, deadline));
	return 0;
}

/* --- addresses without a scheme --- */

/* A server of HTTP/2 answers the preface and the client's settings with its own. Nothing secret is sent. */
static bool answers_in_plain_text(const struct endpoint *e, struct span limit)
{
	static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0";
	SCOPED_BUF why = { 0 };
	struct connection *c = connect_without_tls(e, limit, &why);
	uint8_t head[FRAME_TYPE_AT + 1] = { 0 };
	bool answers = c != NULL && connection_write(c, bytes_of(preface, sizeof(preface) - 1), &why) &&
		       connection_read(c, head, sizeof(head), instant_add(clock_now(), limit), &why) > 0 &&
		       head[0] == 0 && head[FRAME_TYPE_AT] == FRAME_TYPE_SETTINGS;

	connection_close(c);
	return answers;
}

/* A handshake that breaks off proves nothing, so plain text needs an answer of its own. */
static bool probe_scheme(struct endpoint *e, struct span limit, struct buf *why)
{
	struct connection *c = connect_without_tls(e, limit, why);

	if (c == NULL)
		return false;
	c->ssl = new_etcd_ssl(c->fd, e->addr.host, choose_tls_options(false));
	/* The session gets its cipher from the server's hello. */
	if (shake_etcd_hands(c, why) || SSL_get_pending_cipher(c->ssl) != NULL)
		e->kind = ENDPOINT_TLS;
	connection_close(c);
	if (e->kind != ENDPOINT_TLS && !answers_in_plain_text(e, limit))
		return false;
	if (e->kind != ENDPOINT_TLS && option_given(OPT_USER))
		remark("etcd at %.*s does not speak TLS, so the password is sent in clear text",
		    (int)e->bare.size, e->bare.data);
	buf_clear(why);
	return true;
}

bool connection_choose_scheme(struct endpoint *e, struct span limit, struct buf *why)
{
	struct tls_options o = choose_tls_options(false);

	if (e->has_scheme)
		return true;
	e->kind = o.ca != NO_FILE || o.certificate != NO_FILE ? ENDPOINT_TLS : ENDPOINT_PLAIN;
	e->has_scheme = e->kind == ENDPOINT_TLS ||
			!(option_given(OPT_CACERT) || option_given(OPT_CERT) || option_given(OPT_KEY)) ||
			probe_scheme(e, limit, why);
	return e->has_scheme;
}
