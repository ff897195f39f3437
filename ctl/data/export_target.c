#include "ctl/data/export_target.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ctl/io/output.h"
#include "ctl/client/pages.h"

/* Not ".json", which is a common ending of keys. */
static bool is_named_like_an_export(const char *word)
{
	const char *ending = strrchr(word, '.');

	return ending != NULL && (strcmp(ending, ".jsonl") == 0 || strcmp(ending, ".ndjson") == 0);
}

static bool is_output_a_file(void)
{
	struct stat s;

	return fstat(STDOUT_FILENO, &s) == 0 && S_ISREG(s.st_mode);
}

static bool begins_some_key(const char *prefix)
{
	struct pages p = pages_new("/v1/kv?keys=1", "keys");
	bool found;

	query_parameter(&p.first, "prefix", bytes_text(prefix));
	p.revision = (long long)option_number(OPT_REVISION);
	p.left = 1;
	p.quiet = true;
	found = pages_next(&p) != NULL;
	pages_free(&p);
	return found;
}

struct export_target export_target_choose(char **words)
{
	const char *first = words[0];
	struct stat s;

	if (first == NULL)
		return (struct export_target){ .prefix = "" };
	if (words[1] != NULL || !is_named_like_an_export(first) || option_given(OPT_PREFIX) ||
	    option_given(OPT_RESUME) || is_output_a_file() || begins_some_key(first))
		return (struct export_target){ .prefix = first, .path = words[1] };
	/* A guess must not cost the user a file. */
	if (lstat(first, &s) == 0)
		quit(EXIT_USAGE,
		    "no key begins with \"%s\", and a file of that name exists; to overwrite it with an "
		    "export of all keys: holdfastctl export '' FILE",
		    first);
	remark("no key begins with \"%s\", so it is taken as the file to export all keys to, as in: "
	       "holdfastctl export '' FILE",
	    first);
	return (struct export_target){ .prefix = "", .path = first, .guessed = true };
}
