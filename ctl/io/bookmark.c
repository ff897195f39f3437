#include "ctl/io/bookmark.h"

#include <unistd.h>

#include "ctl/client/cluster.h"
#include "ctl/io/draft.h"
#include "ctl/io/input.h"
#include "ctl/cli/options.h"
#include "ctl/io/output.h"

json_t *bookmark_load(const char *kind)
{
	const char *path = option_text(OPT_RESUME);
	struct buf why = { 0 };
	json_t *mark;

	if (path != NULL && !draft_is_file(path))
		quit(EXIT_USAGE, "--resume needs a regular file");
	if (path == NULL || access(path, F_OK) == -1)
		return NULL;
	mark = input_json(path, &why);
	buf_free(&why);
	if (!doc_has(mark, kind))
		quit(EXIT_USAGE, "%s is not the position of this %s; give --resume a file of its own", path,
		    kind);
	if (cluster_is_other(doc_text(mark, "cluster")))
		quit(EXIT_USAGE, "%s belongs to a different cluster than --cluster-id names", path);
	cluster_adopt(doc_text(mark, "cluster"));
	return mark;
}

void bookmark_save(json_t *mark)
{
	if (option_given(OPT_RESUME)) {
		struct draft d = draft_open(option_text(OPT_RESUME), 0);

		if (*cluster_id() != '\0')
			json_object_set_new(mark, "cluster", json_string(cluster_id()));
		doc_print(d.file, mark);
		draft_publish(&d);
	}
	json_decref(mark);
}

void bookmark_remove(void)
{
	if (option_given(OPT_RESUME))
		draft_remove(option_text(OPT_RESUME));
}
