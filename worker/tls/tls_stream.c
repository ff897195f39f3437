#include "worker/tls/tls_stream.h"

#include <assert.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sysexits.h>

#define RECORD_BYTES ((size_t)SSL3_RT_MAX_PLAIN_LENGTH)
/* The most encrypted bytes that one read takes from the socket. */
#define FETCH_BYTES ((size_t)128 * 1024)
/* More than a handshake sends. Only a far end that provokes answers and reads none gets beyond it. */
#define UNSENT_BYTES_MAX ((size_t)128 * 1024)
/* The most reads of a handshake. A usual one takes about ten. */
#define PIECES_MAX 512

struct tls_stream {
	struct byte_stream stream;
	struct byte_stream *socket;
	struct tls *tls;
	SSL *ssl;
	struct bytes *fetched; /* during a read: the input that OpenSSL has not taken yet; else NULL */
	struct buf unsent; /* OpenSSL's output that the socket has not taken yet */
	size_t encrypted; /* bytes of the owner's data in a record that was not reported as written yet */
	unsigned pieces; /* reads of the handshake, or of the current write */
	bool ended; /* the far end has sent close_notify */
	bool shut; /* this end sends nothing after `unsent` */
	int error; /* once it is set, all calls fail with this errno */
	char reason[TLS_REASON_BYTES]; /* for EPROTO */
};

static struct tls_stream *tls_stream_of(const struct byte_stream *s)
{
	return (struct tls_stream *)(uintptr_t)s;
}

/* --- OpenSSL's access to the socket --- */

/* OpenSSL skips some records without any limit, so a stranger could keep the thread for ever. */
static ssize_t read_handshake_piece(struct tls_stream *t, void *to, size_t size)
{
	ssize_t n = byte_stream_read(t->socket, to, size);

	if (n <= 0 || ++t->pieces <= PIECES_MAX)
		return n;
	snprintf(t->reason, sizeof(t->reason),
	    "the TLS handshake arrived in more than the limit of %d fragments", PIECES_MAX);
	errno = EPROTO;
	return -1;
}

static int read_for_openssl(BIO *bio, char *to, int size)
{
	struct tls_stream *t = BIO_get_data(bio);
	struct bytes *in = t->fetched;
	ssize_t n = -1;

	if (in == NULL) {
		n = read_handshake_piece(t, to, (size_t)size);
	} else if (in->size == 0) {
		errno = EAGAIN;
	} else {
		n = in->size < (size_t)size ? (ssize_t)in->size : size;
		memcpy(to, in->data, (size_t)n);
		*in = bytes_from(*in, (size_t)n);
	}
	BIO_clear_retry_flags(bio);
	if (n == -1 && (errno == EAGAIN || errno == EINTR))
		BIO_set_retry_read(bio);
	else if (n <= 0)
		t->error = n == 0 ? ECONNRESET : errno;
	return (int)n;
}

/* Returns how many bytes the socket has taken. */
static size_t send_encrypted(struct tls_stream *t, struct bytes b)
{
	ssize_t n = byte_stream_write(t->socket, &(struct iovec){ (void *)(uintptr_t)b.data, b.size }, 1);

	if (n == -1 && errno != EAGAIN && errno != EINTR && t->error == 0)
		t->error = errno;
	return n > 0 ? (size_t)n : 0;
}

/* Never makes OpenSSL wait. It breaks the connection if it has to answer a key update while a record is half sent. */
static int write_for_openssl(BIO *bio, const char *from, int size)
{
	struct tls_stream *t = BIO_get_data(bio);
	size_t sent = t->unsent.size > 0 ? 0 : send_encrypted(t, bytes_of(from, (size_t)size));

	if (t->unsent.size > UNSENT_BYTES_MAX)
		t->error = ENOBUFS;
	else if (sent < (size_t)size)
		buf_append(&t->unsent, bytes_of(from + sent, (size_t)size - sent));
	return size;
}

/* Returns true when nothing is unsent. */
static bool flush_encrypted(struct tls_stream *t)
{
	if (t->unsent.size == 0)
		return true;
	buf_consume(&t->unsent, send_encrypted(t, buf_bytes(&t->unsent)));
	if (t->unsent.size > 0)
		return false;
	buf_free(&t->unsent);
	if (t->shut)
		byte_stream_shut(t->socket);
	return true;
}

static long control_for_openssl(BIO *bio, int command, long number, void *pointer)
{
	(void)bio;
	(void)number;
	(void)pointer;
	return command == BIO_CTRL_FLUSH;
}

static BIO *new_bio(struct tls_stream *t)
{
	static BIO_METHOD *method;
	BIO *bio;

	if (method == NULL && (method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "byte stream")) != NULL) {
		BIO_meth_set_read(method, read_for_openssl);
		BIO_meth_set_write(method, write_for_openssl);
		BIO_meth_set_ctrl(method, control_for_openssl);
	}
	if (method == NULL || (bio = BIO_new(method)) == NULL)
		fatalx(EX_OSERR, "OpenSSL has no memory for a connection");
	BIO_set_data(bio, t);
	return bio;
}

/* --- the stream --- */

/* OpenSSL would blame the next call for an error of another connection. Looking is cheaper than clearing. */
static void forget_old_errors(void)
{
	if (ERR_peek_error() != 0)
		ERR_clear_error();
}

/* Notes why a call of OpenSSL has not succeeded, unless it only waits for input. */
static void note_stop(struct tls_stream *t, int result)
{
	int why = SSL_get_error(t->ssl, result);

	if (why == SSL_ERROR_SSL) {
		t->error = EPROTO;
		tls_explain(t->tls, t->ssl, t->reason);
	} else if (why != SSL_ERROR_WANT_READ && t->error == 0)
		t->error = ECONNRESET;
}

static int report_stop(const struct tls_stream *t)
{
	errno = t->error != 0 ? t->error : EAGAIN;
	return -1;
}

int tls_stream_shake(struct byte_stream *s)
{
	struct tls_stream *t = tls_stream_of(s);
	int result;

	assert(tls_stream_is(s));
	forget_old_errors();
	flush_encrypted(t);
	if ((result = SSL_do_handshake(t->ssl)) == 1)
		return 0;
	note_stop(t, result);
	return report_stop(t);
}

bool tls_stream_has_read(const struct byte_stream *s)
{
	return BIO_number_read(SSL_get_rbio(tls_stream_of(s)->ssl)) > 0;
}

static void shut_tls(struct byte_stream *s)
{
	struct tls_stream *t = tls_stream_of(s);

	forget_old_errors();
	if (t->error == 0)
		SSL_shutdown(t->ssl);
	t->shut = true;
	if (t->unsent.size == 0)
		byte_stream_shut(t->socket);
}

/* Gives OpenSSL all of `in`, and returns the size of the records that this completes. */
static size_t decrypt_records(struct tls_stream *t, struct bytes in, uint8_t *to, size_t size)
{
	size_t total = 0, n;
	int result = 1;

	forget_old_errors();
	t->fetched = &in;
	while (in.size > 0 && (result = SSL_read_ex(t->ssl, to + total, size - total, &n)) == 1)
		total += n;
	t->fetched = NULL;
	if (result != 1 && SSL_get_error(t->ssl, result) == SSL_ERROR_ZERO_RETURN)
		t->ended = true;
	else if (result != 1)
		note_stop(t, result);
	/* The owner may get data first. This keeps the descriptor readable, so that it comes back for the end. */
	if (t->ended || t->error != 0)
		shutdown(t->stream.fd, SHUT_RD);
	return total;
}

/* One system call fetches many records; OpenSSL alone would make two for each. No data may stay behind in OpenSSL,
 * because no event would report it. So the fetch leaves room for one record, which may have begun in an earlier read. */
static ssize_t read_tls(struct byte_stream *s, void *to, size_t size)
{
	static uint8_t room[FETCH_BYTES];
	struct tls_stream *t = tls_stream_of(s);
	size_t most = size - RECORD_BYTES, total;
	ssize_t n;

	assert(size >= BYTE_STREAM_READ_LEAST);
	flush_encrypted(t);
	if (t->ended)
		return 0;
	if (t->error != 0)
		return report_stop(t);
	if ((n = byte_stream_read(t->socket, room, most < sizeof(room) ? most : sizeof(room))) <= 0)
		return n;
	total = decrypt_records(t, bytes_of(room, (size_t)n), to, size);
	return total > 0 || t->ended ? (ssize_t)total : report_stop(t);
}

/* Returns the data of the record that begins `skip` bytes into the parts. Short parts are joined, so that the head and
 * the body of an answer take one record and one system call. */
static struct bytes gather_record(
    const struct iovec *parts, int count, size_t skip, uint8_t joined[RECORD_BYTES])
{
	size_t size = 0;

	for (int i = 0; i < count && size < RECORD_BYTES; i++) {
		struct bytes part;

		if (skip >= parts[i].iov_len) {
			skip -= parts[i].iov_len;
			continue;
		}
		part = bytes_of((const uint8_t *)parts[i].iov_base + skip, parts[i].iov_len - skip);
		skip = 0;
		if (part.size > RECORD_BYTES - size)
			part.size = RECORD_BYTES - size;
		if (size == 0 && (part.size == RECORD_BYTES || i == count - 1))
			return part;
		memcpy(joined + size, part.data, part.size);
		size += part.size;
	}
	return bytes_of(joined, size);
}

/* In TLS 1.3 the dialer's handshake is complete before its certificate is checked. If that is refused, the first write
 * may meet a closed socket, in which an alert with the reason waits. */
static void look_for_alert(struct tls_stream *t)
{
	uint8_t byte;
	int result = SSL_peek(t->ssl, &byte, 1);

	if (result <= 0)
		note_stop(t, result);
}

/* Data counts as written only when the socket has all of its record. So an owner with nothing unsent may close. */
static ssize_t write_tls(struct byte_stream *s, const struct iovec *parts, int count)
{
	static uint8_t joined[RECORD_BYTES];
	struct tls_stream *t = tls_stream_of(s);
	struct bytes record;
	size_t total = 0, all = byte_stream_size(parts, count);
	int result;

	forget_old_errors();
	t->pieces = 0;
	while (t->error == 0 && flush_encrypted(t)) {
		total += t->encrypted;
		t->encrypted = 0;
		if ((record = gather_record(parts, count, total, joined)).size == 0)
			return (ssize_t)total;
		t->socket->more = total + record.size < all;
		result = SSL_write_ex(t->ssl, record.data, record.size, &t->encrypted);
		t->socket->more = false;
		if (record.data == joined) /* an answer may have a new token */
			explicit_bzero(joined, record.size);
		if (result != 1) {
			note_stop(t, 0);
			break;
		}
	}
	if (t->error == EPIPE || t->error == ECONNRESET)
		look_for_alert(t);
	return total > 0 && t->error == 0 ? (ssize_t)total : report_stop(t);
}

static void close_tls(struct byte_stream *s)
{
	struct tls_stream *t = tls_stream_of(s);

	SSL_free(t->ssl);
	tls_unref(t->tls);
	byte_stream_close(t->socket);
	buf_free(&t->unsent);
	free(t);
}

static unsigned tls_wants(const struct byte_stream *s, unsigned next)
{
	const struct tls_stream *t = tls_stream_of(s);
	/* A read also sends what is unsent. A write must wait for the rest of a key update that has partly arrived. */
	unsigned reading = STREAM_READ | (t->unsent.size > 0 ? STREAM_WRITE : 0u);
	unsigned writing =
	    t->unsent.size == 0 && t->error == 0 && SSL_in_init(t->ssl) ? STREAM_READ : STREAM_WRITE;

	return ((next & STREAM_READ) != 0 ? reading : 0) | ((next & STREAM_WRITE) != 0 ? writing : 0);
}

static bool is_tls_lost(const struct byte_stream *s)
{
	const struct tls_stream *t = tls_stream_of(s);

	return t->error != 0 || byte_stream_is_lost(t->socket);
}

static const struct byte_stream_ops tls_ops = {
	.read = read_tls,
	.write = write_tls,
	.shut = shut_tls,
	.close = close_tls,
	.wants = tls_wants,
	.is_lost = is_tls_lost,
};

struct byte_stream *tls_stream_new(struct byte_stream *socket, struct tls *tls, const struct addr *dialed)
{
	struct tls_stream *t = xcalloc(1, sizeof(*t));
	BIO *bio = new_bio(t);

	t->stream = (struct byte_stream){ .ops = &tls_ops, .fd = socket->fd };
	t->socket = socket;
	t->tls = tls_ref(tls);
	t->ssl = dialed != NULL ? tls_dialed_connection(tls, dialed) : tls_connection(tls);
	SSL_set_bio(t->ssl, bio, bio);
	if (dialed != NULL)
		SSL_set_connect_state(t->ssl);
	else
		SSL_set_accept_state(t->ssl);
	return &t->stream;
}

bool tls_stream_begins(uint8_t first)
{
	return first == SSL3_RT_HANDSHAKE;
}

bool tls_stream_is(const struct byte_stream *s)
{
	return s->ops == &tls_ops;
}

bool tls_stream_speaks(const struct byte_stream *s, const char *protocol)
{
	const uint8_t *name = NULL;
	unsigned size = 0;

	if (tls_stream_is(s))
		SSL_get0_alpn_selected(tls_stream_of(s)->ssl, &name, &size);
	return bytes_equal(bytes_of(name, size), bytes_text(protocol));
}

const char *tls_stream_error(const struct byte_stream *s, int error)
{
	return error == EPROTO && tls_stream_is(s) ? tls_stream_of(s)->reason : strerror(error);
}

struct x509_st *tls_stream_certificate(const struct byte_stream *s)
{
	return tls_stream_is(s) ? SSL_get0_peer_certificate(tls_stream_of(s)->ssl) : NULL;
}
