#include "ctl/bookmark.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "ctl/draft.h"
#include "ctl/input.h"
#include "ctl/options.h"
#include "ctl/output.h"

json_t *bookmark_load(const char *kind)
{
	const char *path = option_text(OPT_RESUME);
	struct buf text = { 0 };
	json_t *mark;

	if (path != NULL && path_is_standard(path))
		quit(EXIT_USAGE, "--resume needs a file");
	if (path == NULL || access(path, F_OK) == -1)
		return NULL;
	input_read(path, INPUT_BYTES_MOST, &text);
	mark = doc_parse(buf_bytes(&text));
	buf_free(&text);
	if (!doc_has(mark, kind))
		quit(EXIT_USAGE, "%s is not the position of an %s; give --resume a file of its own", path,
		    kind);
	return mark;
}

void bookmark_save(json_t *mark)
{
	if (option_given(OPT_RESUME)) {
		struct draft d = draft_open(option_text(OPT_RESUME), 0);

		doc_print(d.file, mark);
		draft_publish(&d);
	}
	json_decref(mark);
}

void bookmark_remove(void)
{
	if (option_given(OPT_RESUME) && unlink(option_text(OPT_RESUME)) == -1 && errno != ENOENT)
		quit(EXIT_FAILED, "cannot remove %s: %s", option_text(OPT_RESUME), strerror(errno));
}
