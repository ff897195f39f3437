#define _GNU_SOURCE
#include "ctl/admin/token_output.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ctl/cli/options.h"
#include "ctl/io/output.h"

#define TOKEN_BYTES_MOST 4096

struct token_output token_output_open(void)
{
	struct token_output out = { .path = option_text(OPT_SAVE_TOKEN) };

	if (out.path == NULL)
		return out;
	if (*out.path == '\0' || !draft_is_file(out.path))
		quit(EXIT_USAGE, "--save-token needs a regular file; without it, the token is printed");
	out.draft = draft_open(out.path, 0);
	/* After the request it is too late to learn that the disk is full. */
	if (fallocate(fileno(out.draft.file), FALLOC_FL_KEEP_SIZE, 0, TOKEN_BYTES_MOST) == -1 &&
	    (errno == ENOSPC || errno == EDQUOT)) {
		const int error = errno;

		draft_discard(&out.draft);
		quit(EXIT_FAILED, "cannot write %s: %s", out.path, strerror(error));
	}
	return out;
}

void token_output_abandon(struct token_output *out)
{
	if (out->path != NULL)
		draft_discard(&out->draft);
}

static void save_new_token(struct token_output *out, const char *token)
{
	const int fd = fileno(out->draft.file);
	struct stat old;

	fprintf(out->draft.file, "%s\n", token);
	/* The service that reads the file must still be able to. */
	if (stat(out->path, &old) == 0 &&
	    (fchown(fd, old.st_uid, old.st_gid) == -1 || fchmod(fd, old.st_mode & ACCESSPERMS) == -1))
		remark("cannot preserve the owner and mode of %s: %s", out->path, strerror(errno));
	draft_publish(&out->draft);
}

static int finish_token_file(struct token_output *out, const char *name, json_t *answer)
{
	int status = EXIT_OK;
	struct stat s;

	if (doc_has(answer, "token")) {
		save_new_token(out, doc_text(answer, "token"));
		remark("the token of %s is in %s", name, out->path);
		json_object_del(answer, "token");
	} else {
		draft_discard(&out->draft);
		remark("%s now has these permissions; no token has changed", name);
		if (stat(out->path, &s) == -1 || s.st_size == 0) {
			remark("%s has no token, and the old one cannot be shown again; to replace it: "
			       "holdfastctl access token %s --save-token %s",
			    out->path, name, out->path);
			status = EXIT_FAILED;
		}
	}
	if (option_wants_json() && !output_is_closed())
		doc_print(stdout, answer);
	return status;
}

/* A job's log is opened for appending, or gets the errors too. */
static bool is_output_an_empty_file(void)
{
	struct stat s, errors;

	if (fstat(STDOUT_FILENO, &s) == -1 || !S_ISREG(s.st_mode) || s.st_size > 0 ||
	    (fcntl(STDOUT_FILENO, F_GETFL) & O_APPEND) != 0)
		return false;
	return fstat(STDERR_FILENO, &errors) == -1 || errors.st_dev != s.st_dev || errors.st_ino != s.st_ino;
}

int token_output_finish(struct token_output *out, const char *name, json_t *answer)
{
	bool emptied;

	if (out->path != NULL)
		return finish_token_file(out, name, answer);
	if (doc_has(answer, "token") && output_is_closed())
		quit(EXIT_FAILED,
		    "standard output is closed, so the token is lost; try: holdfastctl access token %s",
		    name);
	if (doc_has(answer, "token"))
		return doc_report(json_incref(answer), "%s", doc_text(answer, "token"));
	emptied = is_output_an_empty_file();
	if (option_wants_json())
		doc_report(json_incref(answer), "%s", name);
	else
		remark("%s now has these permissions; %s", name,
		    json_is_false(json_object_get(answer, "has_token")) ? "it has no token"
									: "no token has changed");
	if (json_is_false(json_object_get(answer, "has_token")))
		return EXIT_OK;
	if (emptied)
		remark("warning: %s already exists, so the output file gets no token. If it held the token, "
		       "the shell has erased it. The token is still valid, but cannot be shown again",
		    name);
	if (emptied || !option_wants_json())
		remark("for a new token, which revokes the old one: holdfastctl access token %s --save-token "
		       "FILE",
		    name);
	return EXIT_OK;
}
