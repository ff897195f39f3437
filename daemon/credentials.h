#ifndef DAEMON_CREDENTIALS_H
#define DAEMON_CREDENTIALS_H

#include "common/conf/conf.h"
#include "common/report/metric.h"

/* The secrets, keys and certificates of a node, as files. Only the supervisor opens them. */

/* The limit for all files of a configuration together, which travel to a worker in one message. */
#define CREDENTIALS_BYTES_MAX ((size_t)96 * 1024)

/* Reads the files that the configuration names into it, and checks them. For a reload, `running` is the configuration
 * in use, else NULL. On an error appends a sentence to *why. ERR_PERMISSION: a file cannot be read, or others can read
 * a key; ERR_BAD_REQUEST: any other mistake. It leaves out the files of [backup] (backup_keys.h). It also settles
 * [http] advertise (advertised.h). */
enum err credentials_read(struct conf *c, const struct conf *running, struct buf *why);
/* For a test of the configuration. Every certificate counts as new, and the files of [backup] must be good too. */
enum err credentials_test(struct conf *c, struct buf *why);
/* For a command that needs no credentials: only settles [http] advertise, if the certificate can be read. */
void credentials_settle_address(struct conf *c);

/* The two halves of credentials_read(), with the same errors. The first reads only certificates, private keys and authorities,
 * and keeps the secret and the token that `c` has. */
enum err credentials_reread_pem(struct conf *c, struct buf *why);
enum err credentials_check(const struct conf *c, const struct conf *running, struct buf *why);
/* Warns if a new peer certificate has lost a name. That is no error, because only the other nodes know whether they need it. */
void credentials_warn_of_names(const struct conf *c, const struct conf *running);
/* Reads and checks the files of [backup] for a restore from this URL, which needs no others. Other users may read them. */
enum err credentials_read_for_target(struct conf *c, const char *url, struct buf *why);
/* Reads one of those, if it is named, without a check of its content. The sentence in *reason does not name the option. */
enum err credentials_read_file(struct conf *c, const struct conf_option *o, struct buf *reason);
/* A part of the second half: does the configuration fit into its message, with all files? */
enum err credentials_check_size(const struct conf *c, struct buf *why);

/* Sets the metrics of the certificates, and logs those that are not valid now or expire within 14 days. Also reports
 * an advertised address that is not covered. */
void credentials_report(const struct conf *c, struct metrics *m);

/* Writes a new secret to a file that must not exist, with mode 0600. An error ends the process with 73. */
void credentials_make_secret(const char *path);

#endif
