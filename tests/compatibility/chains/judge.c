/*
 * Judges chains of certificates by handshakes in memory. A line of the input has "client" or "server", the file of the trusted
 * certificates, and then files with a chain and its key. For each chain, the output has a line with three verdicts, of which 0
 * accepts: in etcd mode, of holdfastd, and of OpenSSL without our callback. A client calls the port for clients, and a server
 * is dialed as a member. The argument is a file with the judge's own certificate and key.
 */
#include <assert.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/tls/context.h"

#define FLIGHTS 3
#define KEYS_MOST 100
#define FILE_BYTES_MOST 65536

enum { ETCD_MODE, HOLDFASTD, OPENSSL_ALONE, JUDGES };

static void load_judge_file(
    struct conf *c, const char *section, const char *name, struct conf_file *to, const char *path)
{
	struct buf why = { 0 };
	FILE *f = fopen(path, "r");

	assert(f != NULL && conf_set(c, section, name, path, &why) == ERR_OK);
	to->content.size = fread(buf_reserve(&to->content, FILE_BYTES_MOST), 1, FILE_BYTES_MOST, f);
	fclose(f);
}

static struct tls *make_judge(int judge, bool of_server, const char *own)
{
	struct conf *c = conf_new();
	struct tls *t;

	c->etcd_process = judge == ETCD_MODE;
	if (of_server) {
		load_judge_file(c, "peer", "tls_certificate", &c->peer_tls_certificate, own);
		load_judge_file(c, "peer", "tls_key", &c->peer_tls_key, own);
		load_judge_file(c, "peer", "tls_ca", &c->peer_tls_ca, own);
		t = tls_for_peers(c);
	} else {
		c->http_tls_clients = CLIENTS_REQUIRE;
		load_judge_file(c, "http", "tls_certificate", &c->http_tls_certificate, own);
		load_judge_file(c, "http", "tls_key", &c->http_tls_key, own);
		load_judge_file(c, "http", "tls_client_ca", &c->http_tls_client_ca, own);
		t = tls_for_http(c, NULL);
	}
	if (judge == OPENSSL_ALONE)
		SSL_CTX_set_cert_verify_callback((of_server ? t->dialing : t)->ctx, NULL, NULL);
	conf_free(c);
	return t;
}

/* New settings for each line would take most of the time. */
static void trust_only(SSL_CTX *ctx, const char *path)
{
	struct conf *c = conf_new();
	struct buf why = { 0 };

	load_judge_file(c, "peer", "tls_ca", &c->peer_tls_ca, path);
	SSL_CTX_set_cert_store(ctx, X509_STORE_new());
	SSL_CTX_set_client_CA_list(ctx, NULL);
	assert(tls_load_authorities(&(struct loading){ c, "peer", ctx, &why }, "tls_ca", &c->peer_tls_ca) ==
	       ERR_OK);
	conf_free(c);
}

/* Reading a private key is slow, and the chains share a few. */
static void show_chain(SSL_CTX *other, const char *path)
{
	static EVP_PKEY *keys[KEYS_MOST];
	size_t i = 0;

	assert(SSL_CTX_use_certificate_chain_file(other, path) == 1);
	while (
	    keys[i] != NULL && EVP_PKEY_eq(keys[i], X509_get0_pubkey(SSL_CTX_get0_certificate(other))) != 1) {
		i++;
		assert(i < KEYS_MOST);
	}
	if (keys[i] == NULL) {
		BIO *in = BIO_new_file(path, "r");

		keys[i] = PEM_read_bio_PrivateKey(in, NULL, NULL, NULL);
		BIO_free(in);
	}
	assert(SSL_CTX_use_PrivateKey(other, keys[i]) == 1);
}

static long shake_hands(struct tls *t, SSL_CTX *other, bool of_server)
{
	SSL *near = of_server ? tls_dialed_connection(t, &(struct addr){ 0 }) : tls_connection(t),
	    *far = SSL_new(other);
	BIO *near_end, *far_end;
	long verdict;

	assert(BIO_new_bio_pair(&near_end, FILE_BYTES_MOST, &far_end, FILE_BYTES_MOST) == 1);
	SSL_set_bio(near, near_end, near_end);
	SSL_set_bio(far, far_end, far_end);
	SSL_set_connect_state(of_server ? near : far);
	SSL_set_accept_state(of_server ? far : near);
	for (int i = 0; i < FLIGHTS; i++) {
		SSL_do_handshake(far);
		ERR_clear_error();
		SSL_do_handshake(near);
		assert(!SSL_is_init_finished(near) || ERR_peek_error() == 0);
	}
	verdict = SSL_get_verify_result(near);
	assert(!SSL_is_init_finished(near) || verdict == X509_V_OK);
	if (!SSL_is_init_finished(near) && verdict == X509_V_OK)
		verdict = -1;
	SSL_free(near);
	SSL_free(far);
	return verdict;
}

int main(int argc, char **argv)
{
	struct tls *judges[2][JUDGES];
	char line[4096];

	assert(argc == 2);
	for (int i = 0; i < 2 * JUDGES; i++)
		judges[i % 2][i / 2] = make_judge(i / 2, i % 2 == 1, argv[1]);
	while (fgets(line, sizeof(line), stdin) != NULL) {
		const bool of_server = strcmp(strtok(line, " \n"), "server") == 0;
		const char *trusted = strtok(NULL, " \n");
		struct tls **t = judges[of_server];

		for (int i = 0; i < JUDGES; i++)
			trust_only((of_server ? t[i]->dialing : t[i])->ctx, trusted);
		for (const char *chain; (chain = strtok(NULL, " \n")) != NULL;) {
			SSL_CTX *other = SSL_CTX_new(TLS_method());

			SSL_CTX_set_security_level(other, 0);
			show_chain(other, chain);
			for (int i = 0; i < JUDGES; i++)
				printf("%ld%c", shake_hands(t[i], other, of_server),
				    i == JUDGES - 1 ? '\n' : ' ');
			SSL_CTX_free(other);
		}
	}
	return EXIT_SUCCESS;
}
