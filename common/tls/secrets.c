#include "common/tls/secrets.h"

#include <openssl/hmac.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "common/text/encoding.h"
#include "common/text/hex.h"
#include "common/text/unicode.h"

/* Nodes of all versions must derive the same identity. */
#define IDENTITY_LABEL "holdfast peer identity"

static void derive_identity(struct tls_secret *s)
{
	const struct bytes label = bytes_text(IDENTITY_LABEL);
	uint8_t hash[EVP_MAX_MD_SIZE];

	if (HMAC(EVP_sha256(), s->key, sizeof(s->key), label.data, label.size, hash, NULL) == NULL)
		fatalx(EX_SOFTWARE, "OpenSSL cannot compute an HMAC");
	hex_write(s->identity, bytes_of(hash, sizeof(s->identity) / 2));
	s->identity[sizeof(s->identity) - 1] = '\0';
}

/* Returns the line without the spaces, invisible characters and quotation marks around it. */
static char *trim_secret_line(char *line)
{
	const struct bytes word = encoding_strip(bytes_text(line));

	line += word.data - (const uint8_t *)line;
	line[word.size] = '\0';
	return line;
}

static bool parse_secret(const char *line, struct tls_secret *out)
{
	size_t digits = strspn(line, "0123456789abcdefABCDEF");

	if (digits != 2 * TLS_SECRET_BYTES || line[digits] != '\0')
		return false;
	if (OPENSSL_hexstr2buf_ex(out->key, sizeof(out->key), NULL, line, '\0') != 1)
		return false;
	derive_identity(out);
	return true;
}

enum err tls_secrets_parse(const struct conf *c, struct tls_secrets *s, struct buf *why)
{
	const struct conf_file *f = &c->peer_secret_file;
	char *text = bytes_dup_text(buf_bytes(&f->content)), *rest = text, *line;
	struct buf hidden = { 0 };
	enum err e = ERR_OK;

	/* No message quotes a line, because that would put most of a secret into the log. */
	if (strlen(text) != f->content.size)
		e = conf_refuse(c, why, "peer", "secret_file", "%s is not a text file", f->path);
	for (unsigned n = 1; e == ERR_OK && (line = strsep(&rest, "\n")) != NULL; n++) {
		line = trim_secret_line(line);
		if (line[0] == '\0' || line[0] == '#')
			continue;
		if (s->count == TLS_SECRETS_MAX)
			e = conf_refuse(c, why, "peer", "secret_file",
			    "%s has more than the limit of %d secrets", f->path, TLS_SECRETS_MAX);
		else if (unicode_find_hidden(bytes_text(line), &hidden))
			e = conf_refuse(c, why, "peer", "secret_file", "line %u of %s contains %s", n,
			    f->path, buf_text(&hidden));
		else if (!parse_secret(line, &s->list[s->count++]))
			e = conf_refuse(c, why, "peer", "secret_file",
			    "line %u of %s is not 64 hexadecimal digits; holdfastd --make-secret writes a "
			    "secret",
			    n, f->path);
	}
	if (e == ERR_OK && s->count == 0)
		e = conf_refuse(c, why, "peer", "secret_file", "%s has no secret", f->path);
	explicit_bzero(text, f->content.size);
	free(text);
	buf_free(&hidden);
	return e;
}

/* OpenSSL takes a pre-shared key in the form of a session. Returns NULL on errors. */
static SSL_SESSION *session_of(SSL *ssl, const struct tls_secret *s)
{
	static const uint8_t aes_128_gcm_sha256[] = { 0x13, 0x01 };
	SSL_SESSION *session = SSL_SESSION_new();

	if (session != NULL && SSL_SESSION_set1_master_key(session, s->key, sizeof(s->key)) == 1 &&
	    SSL_SESSION_set_cipher(session, SSL_CIPHER_find(ssl, aes_128_gcm_sha256)) == 1 &&
	    SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION) == 1)
		return session;
	SSL_SESSION_free(session);
	return NULL;
}

static int offer_secret(SSL *ssl, const EVP_MD *md, const uint8_t **identity, size_t *size, SSL_SESSION **out)
{
	const struct tls_secrets *s = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));

	(void)md; /* all cipher suites between nodes use SHA-256 */
	*identity = (const uint8_t *)s->list[0].identity;
	*size = strlen(s->list[0].identity);
	return (*out = session_of(ssl, &s->list[0])) != NULL;
}

/* For an unknown identity OpenSSL goes on without a key, and fails because this node has no certificate. */
static int find_secret(SSL *ssl, const uint8_t *identity, size_t size, SSL_SESSION **out)
{
	const struct tls_secrets *s = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));

	*out = NULL;
	for (size_t i = 0; i < s->count; i++) {
		if (!bytes_equal(bytes_of(identity, size), bytes_text(s->list[i].identity)))
			continue;
		/* OpenSSL refuses the key while it is told to ask for a certificate. The dialer must still prove that it
		 * has the key. */
		SSL_set_verify(ssl, SSL_VERIFY_NONE, NULL);
		return (*out = session_of(ssl, &s->list[i])) != NULL;
	}
	return 1;
}

void tls_secrets_use(struct tls_secrets *s, SSL_CTX *ctx)
{
	SSL_CTX_set_app_data(ctx, s);
	SSL_CTX_set_psk_use_session_callback(ctx, offer_secret);
	SSL_CTX_set_psk_find_session_callback(ctx, find_secret);
}
