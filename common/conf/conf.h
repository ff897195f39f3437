#ifndef COMMON_CONF_CONF_H
#define COMMON_CONF_CONF_H

#include <stdio.h>
#include <sys/stat.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/conf/volume.h"
#include "common/err.h"
#include "common/report/log.h"

/*
 * The configuration of a node. Each row of option.def is a typed field, named section_name. Only the supervisor parses
 * it; workers receive it as one message.
 *
 *	conf->raft_election	struct span
 *	conf->http_workers	uint64_t
 *	conf->node_id		const char *, never NULL
 */
typedef char *conf_text;
typedef char *conf_path;
typedef char *conf_names;
typedef uint64_t conf_number;
typedef struct span conf_span;
typedef struct span conf_silence; /* 0: never */
typedef uint64_t conf_bytes;
typedef bool conf_bool;
typedef char *conf_addr;
typedef char *conf_members;
typedef char *conf_url;
typedef char *conf_urls;
typedef char *conf_origins;
typedef char *conf_cpus;
typedef char *conf_listeners;
typedef enum log_level conf_level;

/* What a node that doesn't lead does with requests of the dialects. */
enum on_follower { FOLLOWER_AS_DOCUMENTED, FOLLOWER_FORWARD, FOLLOWER_REDIRECT };
typedef enum on_follower conf_follower;

/* Who may ask for health and metrics while access control is on? */
enum probes_rule { PROBES_OPEN, PROBES_PROTECTED };
typedef enum probes_rule conf_probes;

/* The dialects that are served, as a set of bits. */
enum dialect_number {
#define DIALECT(NAME, name) DIALECT_NUMBER_##NAME,
#include "common/conf/dialect.def"
#undef DIALECT
	DIALECT_COUNT
};
enum dialect_bit {
#define DIALECT(NAME, name) DIALECT_##NAME = 1 << DIALECT_NUMBER_##NAME,
#include "common/conf/dialect.def"
#undef DIALECT
	DIALECTS_ALL = (1 << DIALECT_COUNT) - 1
};
typedef unsigned conf_dialects;

/* Does a node with damaged files get its data back from the other nodes? */
enum repair_wish { REPAIR_AUTO, REPAIR_YES, REPAIR_NO };
typedef enum repair_wish conf_repair;

/* A file that an option names. The supervisor reads it (daemon/credentials.h), and the workers get its content with the
 * configuration. So they need no access to it, and a reload changes all files or none. */
struct conf_file {
	char *path; /* empty: the option is not set */
	struct buf content; /* empty: not set, or not read */
	/* The one user besides root who can change the file, or CONF_FILE_ANYBODY. */
	uint32_t writer;
	/* Only for the files of [backup]: why it cannot be used now. Any content is then that of an earlier time. */
	struct buf problem;
};
#define CONF_FILE_ANYBODY UINT32_MAX
typedef struct conf_file conf_file;
typedef struct conf_file conf_key;

enum peer_protect { PROTECT_AUTO, PROTECT_OFFER, PROTECT_REQUIRE };
typedef enum peer_protect conf_protect;

enum tls_clients { CLIENTS_NO, CLIENTS_ASK, CLIENTS_REQUIRE };
typedef enum tls_clients conf_clients;

enum tls_protocol { PROTOCOL_1_2, PROTOCOL_1_3 };
typedef enum tls_protocol conf_protocol;

enum {
	CONF_OPTIONS = 0 /* the number of options */
#define OPT(section, name, type, preset, min, max, effect, rank, doc) +1
#include "common/conf/option.def"
#undef OPT
};

struct conf {
#define OPT(section, name, type, preset, min, max, effect, rank, doc) conf_##type section##_##name;
#include "common/conf/option.def"
#undef OPT
	struct volume volume; /* of [node] data, at the node's start */
	/* Where each option was set: "FILE:LINE", "--port", "PORT"; NULL: it has its default. Not encoded. */
	char *origins[CONF_OPTIONS];
	char *literal_id; /* [node] id as it was typed (conf_input.h), or NULL. Not encoded. */
	/* [node] id and data without a line that versions before 0.6.0 ignored (conf_input.h), or NULL. Not encoded. */
	char *former_id, *former_data;
	/* The default of [http] advertise that the listeners give; NULL if the option is set. */
	char *listener_url;
	struct buf
	    files_read; /* the paths of the configuration files, with commas between them. Not encoded. */
};

/* The longest id in [cluster] members, and of a node without [etcd] peer_urls. */
#define CONF_ID_BYTES_MAX 64
/* The longest path of a listener's socket (sun_path has 107 bytes). */
#define CONF_SOCKET_PATH_MAX 100
/* The most addresses in [http] listen and [consul] listen together. */
#define CONF_LISTENERS_MAX 8
/* The most [cluster] members; the same as RAFT_MEMBERS_MAX. */
#define CONF_MEMBERS_MAX 32

/* A configuration with all defaults; the caller frees it. conf_free() accepts NULL. */
struct conf *conf_new(void);
void conf_free(struct conf *c);

/* These functions return ERR_BAD_REQUEST for mistakes, and append a sentence about the first one to *why. */

/* Sets an option from a text. For an unknown option, *why names the most similar one. Lists are appended to, unless
 * they were reset. */
enum err conf_set(struct conf *c, const char *section, const char *name, const char *value, struct buf *why);
/* Sets an option to its default. */
void conf_reset(struct conf *c, const char *section, const char *name);
/* Reads a file with the syntax of ini_file.h, and cleans its values as conf_input.h says.
 * Each option may be given once, except lists. For a directory, reads holdfast.conf and then conf.d/NAME.conf in
 * alphabetical order; later files win. *why names file and line. ERR_NOT_FOUND: there is no file; ERR_PERMISSION.
 * After an error `c` may be partly changed, so pass a copy. */
enum err conf_read(struct conf *c, const char *path, struct buf *why);
/* The same for the text of one file, as encoding_read_lines() gives it. */
enum err conf_read_text(struct conf *c, const char *path, struct bytes text, struct buf *why);
/* Fills in options that depend on others or on the machine (id, data, run, advertised addresses, number of workers),
 * and then checks that the options fit together. Call it once, after the last conf_set(). */
enum err conf_complete(struct conf *c, struct buf *why);
/* Returns a warning if strangers on other machines could pose as nodes, else NULL. Static memory. */
const char *conf_exposure(const struct conf *c);
/* Has the node a secret or a certificate for the peer port? */
bool conf_has_peer_tls(const struct conf *c);
/* Does the node dial an http:// peer URL in plain text if TLS fails there, although it has a certificate? */
bool conf_follows_peer_schemes(const struct conf *c);
/* Does [etcd] plain_peer_listen count? [peer] protect = require overrides it. */
bool conf_is_peer_listen_plain(const struct conf *c);
/* May a node without [etcd] peer_urls have this name, if it is not too long? */
bool conf_is_node_id(const char *text);
static inline bool conf_logs_json(const struct conf *c)
{
	return c->log_json || c->etcd_json_log;
}

/* Writes all options in the order of the table, each with its meaning as a comment. conf_read() can read the result,
 * and gives an equal configuration. */
void conf_print(const struct conf *c, struct buf *to);
bool conf_equal(const struct conf *a, const struct conf *b);

/* For messages between processes of the same build. ERR_MALFORMED if the bytes don't come from conf_encode(). The
 * caller frees *out. The message has the content of the files of the section `files_of`; NULL: of all sections;
 * "!name": of all others. */
void conf_encode(const struct conf *c, const char *files_of, struct buf *to);
enum err conf_decode(struct bytes from, struct conf **out);
/* A copy of all that such a message has; the caller frees it. */
struct conf *conf_copy(const struct conf *c);

/* What a changed option requires when the supervisor reloads the configuration; explained in option.def. */
enum conf_effect { CONF_LIVE, CONF_HTTP, CONF_CONSENSUS, CONF_BACKUP, CONF_WORKERS, CONF_NEVER };
enum conf_rank { CONF_RANK_BASIC, CONF_RANK_ADVANCED, CONF_RANK_ETCD_MODE };

/* A row of the table, for flags, help and manual. Static memory; NULL after the last row. */
struct conf_option {
	const char *section, *name, *type, *preset, *min, *max;
	enum conf_effect effect;
	enum conf_rank rank;
	const char *doc;
};
const struct conf_option *conf_option(size_t n);
/* Returns the next option that differs, beginning with number *n, which is advanced. NULL if there are no more. */
const struct conf_option *conf_difference(const struct conf *a, const struct conf *b, size_t *n);
/* Appends the option's value as text. */
void conf_put_value(const struct conf *c, const struct conf_option *o, struct buf *to);
/* The field of an option that names a file; NULL for other options. */
struct conf_file *conf_file_of(const struct conf *c, const struct conf_option *o);
/* PostgreSQL's rule: only root may share a key with a group, and only for reading. Debian's group ssl-cert works like
 * that, and a credential of systemd looks like it. */
static inline bool conf_file_is_private(const struct stat *st)
{
	return (st->st_mode & (st->st_uid == 0 ? 037 : 077)) == 0;
}
/* The `writer` of a file with this status. */
static inline uint32_t conf_file_writer(const struct stat *st)
{
	return (st->st_mode & (S_IWGRP | S_IWOTH)) != 0 ? CONF_FILE_ANYBODY : st->st_uid;
}
/* Where an option was set. Setting copies the text; NULL means that the option has its default. */
void conf_set_origin(struct conf *c, const struct conf_option *o, const char *origin);
const char *conf_origin(const struct conf *c, const struct conf_option *o);
/* Appends where the option was set, and a colon; nothing if it has its default. */
void conf_put_origin(const struct conf *c, const struct conf_option *o, struct buf *to);
/* Appends to *why where the option was set, its name, and what is wrong with it. Returns ERR_BAD_REQUEST. */
enum err conf_refuse(const struct conf *c, struct buf *why, const char *section, const char *name,
    const char *format, ...) __attribute__((format(printf, 5, 6)));
/* The edit distance of two words; to swap two neighbours is one edit. Only the first 127 bytes of b count. */
unsigned conf_distance(const char *a, const char *b);
/* Appends the most similar option, as "[section] name". */
void conf_put_nearest(const char *section, const char *name, struct buf *to);

/* The data directory that the node has if this is its id; the caller frees it. */
char *conf_data_path(const struct conf *c, const char *id);
/* The path of the socket between HTTP worker `number` and the consensus worker; the caller frees it. */
char *conf_socket_path(const struct conf *c, unsigned number);
/* The same for the backup worker. */
char *conf_backup_socket_path(const struct conf *c);

#endif
