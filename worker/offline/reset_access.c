#include <stdlib.h>
#include <sysexits.h>

#include "common/report/log.h"
#include "worker/replica/datadir/admin_note.h"
#include "worker/replica/datadir/identity.h"
#include "worker/offline/offline.h"
#include "worker/tls/access_token.h"
#include "worker/worker.h"

/* The cluster takes a new admin only from a member. */
static int check_is_member(const struct offline *o)
{
	struct identity i;
	enum err e = identity_read(&i, o->disk);
	bool member = e == ERR_OK && i.phase == IDENTITY_FORMED;

	identity_free(&i);
	if (member)
		return EX_OK;
	if (e != ERR_OK && e != ERR_NOT_FOUND)
		return worker_status(e);
	log_errorx(
	    "%s does not belong to a cluster member: specify a member's data directory", o->conf->node_data);
	return e == ERR_NOT_FOUND ? EX_NOINPUT : EX_CONFIG;
}

static int show_new_token(const struct offline *o, const char *token)
{
	fprintf(stderr,
	    "Wrote the digest of a new token to %s/" ADMIN_NOTE ". Remove that file to cancel.\n"
	    "Start this node. When it has a leader, it makes the principal \"" ADMIN_NAME
	    "\" an admin with this token.\n"
	    "That principal loses its former token and certificate name. Nothing else changes.\n"
	    "The token is shown only once.\n",
	    o->conf->node_data);
	if (puts(token) != EOF && fflush(stdout) != EOF)
		return EX_OK;
	log_errorx("the token could not be printed: repeat --reset-access");
	return EX_IOERR;
}

int reset_access(struct offline *o)
{
	int status = check_is_member(o);
	struct admin_note note;
	char *token;
	enum err e;

	if (status != EX_OK)
		return status;
	token = access_token_new(note.digest);
	if ((e = admin_note_write(&note, o->disk)) != ERR_OK)
		log_errorx("cannot write %s/" ADMIN_NOTE ": %s", o->conf->node_data, err_text(e));
	status = e == ERR_OK ? show_new_token(o, token) : worker_status(e);
	free(token);
	return status;
}
