#include "daemon/volume_fit.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/conf/conf_input.h"
#include "common/conf/conf_type.h"
#include "common/os/file.h"
#include "common/text/quantity.h"

/* A directory that does not exist will lie on the volume of its parent. */
static uint64_t measure_filesystem(const char *path)
{
	SCOPED_TEXT copy = xstrdup(path);
	const char *parent = dirname(copy);
	uint64_t bytes = VOLUME_LARGE_BYTES;
	struct statvfs fs;

	if (statvfs(path, &fs) == -1) {
		if (errno == ENOENT && strcmp(parent, path) != 0)
			bytes = measure_filesystem(parent);
	} else if (fs.f_blocks > 0) {
		bytes = MIN((uint64_t)fs.f_blocks * fs.f_frsize, bytes);
	}
	return bytes;
}

/* Returns 0 if there is none, or only the beginning of one. */
static uint64_t read_volume_note(const char *data)
{
	SCOPED_TEXT path = xasprintf("%s/" VOLUME_NOTE, data);
	SCOPED_BUF text = { 0 };
	uint64_t bytes;

	if (file_read(path, 32, FILE_REGULAR | FILE_NO_LINK, &text, NULL) != FILE_OK ||
	    !bytes_ends(buf_bytes(&text), bytes_text("\n")) ||
	    !quantity_parse_count(bytes_of(text.data, text.size - 1), &bytes))
		return 0;
	return MIN(bytes, VOLUME_LARGE_BYTES);
}

struct volume volume_measure(const char *data)
{
	const uint64_t bytes = measure_filesystem(data);
	uint64_t before = read_volume_note(data);

	/* A node without a note comes from a large volume, or from a version that had the same defaults everywhere. */
	if (before == 0 && (conf_input_has_identity(data) || errno != ENOENT))
		before = VOLUME_LARGE_BYTES;
	return (struct volume){ bytes, MAX(bytes, before) };
}

static void fit_option(struct conf *c, const char *section, const char *name, uint64_t *field, uint64_t value)
{
	const struct conf_type *type;

	if (conf_origin(c, conf_find(section, name, &type)) == NULL)
		*field = value;
}

void volume_fit(struct conf *c, struct volume v)
{
	const struct volume_defaults d = volume_defaults(v);

	c->volume = v;
	fit_option(c, "log", "segment", &c->log_segment, d.segment);
	fit_option(c, "log", "budget", &c->log_budget, d.budget);
	fit_option(c, "log", "image_budget", &c->log_image_budget, d.image_budget);
	fit_option(c, "window", "memory", &c->window_memory, d.window_memory);
}

static bool write_volume_note(const char *path, uint64_t bytes)
{
	SCOPED_TEXT text = xasprintf("%" PRIu64 "\n", bytes);

	return file_write(path, FILE_NO_LINK | FILE_NO_WAIT, bytes_text(text)) == FILE_OK;
}

/* The name of a new note becomes durable with that of the identity. */
void volume_note(const struct conf *c, const struct user *u)
{
	const uint64_t largest = c->volume.largest_bytes;
	SCOPED_TEXT path = xasprintf("%s/" VOLUME_NOTE, c->node_data);

	user_become(u);
	if (largest == VOLUME_LARGE_BYTES)
		unlink(path);
	else if (read_volume_note(c->node_data) != largest && !write_volume_note(path, largest))
		log_warn("cannot write %s", path);
	user_return(u);
}
