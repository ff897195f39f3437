#ifndef COMMON_TLS_TLS_H
#define COMMON_TLS_TLS_H

#include <time.h>

#include "common/conf/conf.h"
#include "common/net/addr.h"

/*
 * The TLS settings of one port: versions, ciphers, keys, and whom to trust (docs/decisions/0026). The supervisor makes
 * them to check a configuration, and the workers make them for their connections (worker/tls/tls_stream.h).
 *
 * Settings never change. A reload makes new ones, and each connection holds a reference to those that it began with.
 * Only the loop's thread counts references.
 */
struct tls;
struct ssl_st;

/* The size of a shared secret, and the most secrets in [peer] secret_file. */
#define TLS_SECRET_BYTES 32
#define TLS_SECRETS_MAX 16

/* Encrypts session tickets. All HTTP workers of a node have the same, so any of them can resume a session. */
struct tls_ticket_key {
	uint8_t bytes[80];
};

/* Checks the content of all files of the configuration. Returns ERR_BAD_REQUEST for a mistake, and appends a sentence
 * that names the option to *why. */
enum err tls_check(const struct conf *c, struct buf *why);
/* After tls_check(): would nodes with the same options accept the certificates that this one shows them? Errors are as there. */
enum err tls_check_own_certificates(const struct conf *c, struct buf *why);
/* Why such nodes would refuse their names, or NULL. It is only a doubt, because the others may allow other names, or dial another
 * address. So one that holds for the running configuration too does not count. Static memory. */
const char *tls_doubt_own_names(const struct conf *c, const struct conf *running);
/* Logs an error for each certificate of the configuration that works with etcd, but would not here. */
void tls_report_unlike_etcd(const struct conf *c);
/* Does this node also accept the certificates that only Go's rules allow (chain.h)? */
bool tls_is_like_go(const struct conf *c);
/* Both return a reference that the caller owns, or NULL if the port speaks no TLS. A mistake that tls_check() would
 * have found ends the process with 78. */
struct tls *tls_for_peers(const struct conf *c);
struct tls *tls_for_http(const struct conf *c, const struct tls_ticket_key *key);

/* Both accept NULL. */
struct tls *tls_ref(struct tls *t);
void tls_unref(struct tls *t);

/* Returns OpenSSL's state for a new connection. The caller frees it, before it drops its reference to `t`. */
struct ssl_st *tls_connection(struct tls *t);
/* The same for a connection that this node dials. A host name in `to` is sent as the server name, for proxies. */
struct ssl_st *tls_dialed_connection(struct tls *t, const struct addr *to);
/* Says why the last call on the connection has failed in this thread. `out` has TLS_REASON_BYTES. */
#define TLS_REASON_BYTES 160
void tls_explain(const struct tls *t, const struct ssl_st *ssl, char *out);
/* Does such a text say that one side has refused the other? */
bool tls_is_refusal(const char *explanation);

/* Does the certificate name this node's id, or the host of its peer address? Only subject alternative names count. */
struct x509_st;
bool tls_names_node(struct x509_st *certificate, struct bytes id, struct bytes peer);
/* Does it have a wildcard for the first label of the host? Go also takes those that OpenSSL does not: *.etcd, or with an underscore. */
bool tls_names_by_wildcard(struct x509_st *certificate, struct bytes host);
/* Does it have any alternative name that is a host name or an IP address? */
bool tls_names_some_host(struct x509_st *certificate);
/* Does it have any name of a list like [peer] tls_names? */
bool tls_names_any(struct x509_st *certificate, const char *names);

/* Would a client accept the first certificate of the file for the host of this address? The rules are libcurl's. */
bool tls_covers_host(const struct conf_file *f, const struct addr *a);

/* Describes in the empty *why those authorities of a file whose keys are too weak. False if all are, or one that has
 * signed a certificate in `own`, which may be NULL. */
bool tls_authorities_suffice(const struct conf_file *f, const struct conf_file *own, struct buf *why);

/* The time in which all certificates of a PEM file are valid. Both are 0 if there is no certificate. */
struct tls_validity {
	time_t from, until;
};
struct tls_validity tls_validity(const struct conf_file *f);

/* Replaces the content of the buffer by a certificate for servers and clients. It names localhost, and the hosts in a list of addresses or URLs.
 * False if the key cannot be read, or cannot sign. */
bool tls_make_self_signed(const char *endpoints, unsigned days, struct bytes key, struct buf *certificate);
/* Does the file have a certificate like those of that function or of etcd's --auto-tls, and no key? */
bool tls_is_self_made(const struct conf_file *f);

#endif
