#include "ctl/etcd/from_etcd.h"

#include <inttypes.h>
#include <libgen.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "ctl/client/doc.h"
#include "ctl/io/draft.h"
#include "ctl/etcd/scratch.h"
#include "ctl/etcd/transfer.h"
#include "ctl/etcd/users.h"
#include "ctl/cli/options.h"
#include "ctl/io/output.h"
#include "ctl/io/progress.h"
#include "ctl/target/sealed.h"

#define TRANSFERS_MOST 5
#define FOLLOW_MS 200

struct etcd_backup {
	const char *path;
	char *directory; /* of the temporary file */
	struct etcd_client *calls, *watches;
	struct etcd_users *users;
	/* A file is open only while it is written, so that a failure before that leaves nothing. */
	struct draft draft;
	struct sealed_output sealed;
	uint64_t bytes;
	struct progress_bar bar;
};

static volatile sig_atomic_t interrupted;

void from_etcd_check_options(void)
{
	static const enum option_id own[] = { OPT_FOLLOW, OPT_USER };

	option_exclude(OPT_FROM_ETCD, OPT_VERIFY);
	option_exclude(OPT_FROM_ETCD, OPT_LEVEL);
	for (size_t i = 0; i < countof(own); i++)
		if (option_given(own[i]) && !option_given(OPT_FROM_ETCD))
			quit(EXIT_USAGE, "--%s needs --from-etcd", option_rows[own[i]].name);
}

static void on_follow_interrupt(int number)
{
	(void)number;
	interrupted = 1;
}

/* Also where it is ignored, as in a background job of a script. A second one ends the process. */
static void catch_follow_interrupt(void)
{
	const struct sigaction action = { .sa_handler = on_follow_interrupt,
		.sa_flags = (int)(SA_RESTART | SA_RESETHAND) };

	sigaction(SIGINT, &action, NULL);
}

/* Finds out at once whether the file can be written. */
static void prepare_etcd_backup(struct etcd_backup *b)
{
	char *partial;

	b->draft = draft_open(b->path, 0);
	if (isatty(fileno(b->draft.file)))
		quit(EXIT_USAGE, "a backup is binary; name a file, or redirect the output");
	if (b->draft.partial == NULL) {
		b->directory = xstrdup(draft_temporary_directory());
		return;
	}
	partial = xstrdup(b->draft.partial);
	b->directory = xstrdup(dirname(partial));
	free(partial);
	draft_discard(&b->draft);
	b->draft = (struct draft){ 0 };
}

static enum transfer_result follow_until_interrupt(struct transfer *t, FILE *to)
{
	enum transfer_result result = TRANSFER_MORE;

	if (!interrupted)
		remark("copied %" PRIu64
		       " keys, and following etcd; stop its writers, then press Ctrl-C to finish",
		    builder_keys(t->copy.builder));
	while (!interrupted && (result = transfer_follow(t, span_ms(FOLLOW_MS))) == TRANSFER_MORE) {
		char line[80];

		snprintf(line, sizeof(line), "revision %" PRId64 ", %" PRIu64 " keys", t->copy.revision,
		    builder_keys(t->copy.builder));
		output_live(line);
		if (to != NULL)
			output_require_reader(to);
	}
	return result;
}

/* `to` is the stream that will get the backup, or NULL for a file. */
static bool run_etcd_transfer(struct transfer *t, FILE *to)
{
	struct progress_bar bar = { 0 };
	enum transfer_result result;

	keyspace_count(t->calls, 0, &bar.total);
	while ((result = transfer_scan(t)) == TRANSFER_MORE)
		progress_bar_show(&bar, builder_keys(t->copy.builder), t->copy.bytes);
	if (result != TRANSFER_LOST && option_given(OPT_FOLLOW))
		result = follow_until_interrupt(t, to);
	return result != TRANSFER_LOST && transfer_finish(t) == TRANSFER_DONE;
}

static void on_built_piece(void *arg, struct bytes piece)
{
	struct etcd_backup *b = arg;

	sealed_write(&b->sealed, &b->draft, piece);
	b->bytes += piece.size;
	progress_bar_show(&b->bar, b->bytes, b->bytes);
}

static void write_etcd_backup(struct etcd_backup *b, const struct copy *c)
{
	uint64_t cluster = etcd_clients_cluster(), keys = builder_keys(c->builder),
		 leases = builder_leases(c->builder);
	bool is_stdout;
	enum err e;

	if (c->orphans > 0)
		remark("%" PRIu64 " keys refer to a lease that etcd does not have; they are copied without a "
		       "lease, which compare will report",
		    c->orphans);
	etcd_users_add(b->users, c->builder);
	if (b->draft.file == NULL)
		b->draft = draft_open(b->path, 0);
	if ((e = builder_write(c->builder, cluster, (uint64_t)c->revision, on_built_piece, b)) != ERR_OK) {
		draft_discard(&b->draft);
		quit(EXIT_FAILED, "cannot read the temporary file in %s: %s", b->directory, err_text(e));
	}
	is_stdout = b->draft.is_stdout;
	sealed_end(&b->sealed, &b->draft, true);
	output_live("");
	if (is_stdout)
		return;
	doc_report(json_pack("{sosIsIsIsI}", "cluster", json_sprintf("%016" PRIx64, cluster), "revision",
		       (json_int_t)c->revision, "keys", (json_int_t)keys, "leases", (json_int_t)leases,
		       "bytes", (json_int_t)b->bytes),
	    "%s is complete: etcd's cluster %016" PRIx64 ", revision %" PRId64 ", %" PRIu64 " keys, %" PRIu64
	    " leases, %s",
	    b->path, cluster, c->revision, keys, leases, quantity_bytes((double)b->bytes).text);
}

static void warn_of_etcd_writers(struct transfer *t)
{
	int64_t present = keyspace_revision(t->calls);

	if (present > t->copy.revision)
		remark("etcd has advanced to revision %" PRId64
		       ", which the backup lacks: a writer is still running, or a lease has expired or been "
		       "revoked",
		    present);
}

static bool attempt_etcd_backup(struct etcd_backup *b)
{
	struct table *table = scratch_open(b->directory);
	struct builder *builder = builder_new(table);
	struct transfer t = transfer_begin(b->calls, b->watches, builder);
	bool whole = run_etcd_transfer(&t, b->draft.file);

	if (whole && option_given(OPT_FOLLOW))
		warn_of_etcd_writers(&t);
	if (whole)
		write_etcd_backup(b, &t.copy);
	transfer_end(&t);
	builder_free(builder);
	scratch_close(table);
	return whole;
}

int from_etcd_backup(const char *path)
{
	struct etcd_backup b = { .path = path, .calls = etcd_client_new(), .watches = etcd_client_new() };

	etcd_clients_set_endpoints(option_text(OPT_FROM_ETCD));
	prepare_etcd_backup(&b);
	if (option_given(OPT_FOLLOW))
		catch_follow_interrupt();
	/* This finds a member that answers. The users are copied early, so that etcd's writers need not wait for it. */
	keyspace_revision(b.calls);
	b.users = etcd_users_fetch(b.calls, b.directory);
	for (unsigned transfers = 1; !attempt_etcd_backup(&b); transfers++) {
		if (transfers == TRANSFERS_MOST)
			quit(EXIT_COMPACTED,
			    "etcd compacted changes before they could be copied, %d times; make it compact "
			    "less often",
			    TRANSFERS_MOST);
		remark("etcd compacted changes before they could be copied; starting over");
	}
	etcd_client_free(b.calls);
	etcd_client_free(b.watches);
	free(b.directory);
	return EXIT_OK;
}
