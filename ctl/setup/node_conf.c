#include "ctl/setup/node_conf.h"

#include <inttypes.h>

#include "common/crc.h"
#include "ctl/io/output.h"
#include "ctl/setup/kit.h"

#define BEGIN_MARK "# BEGIN SHARED"
#define BEGIN_LINE                                                                                           \
	BEGIN_MARK ": a copy of " KIT_SHARED "/" KIT_SHARED_CONF                                             \
		   ". Edit that file, and run: holdfastctl init DIR\n"
#define END_MARK "# END SHARED"
#define END_LINE END_MARK ", checksum %08" PRIx32 "\n"
#define FILE_LINE "# Shared file: %s\n"

/* Returns the first line that begins with these characters, after any blanks; or NULL. */
static const char *find_marked_line(const char *line, const char *mark)
{
	for (; *line != '\0'; line = strchr(line, '\n') + 1)
		if (strncmp(line + strspn(line, " \t"), mark, strlen(mark)) == 0)
			return line;
	return NULL;
}

static const char *pass_marked_line(const char *line)
{
	return strchr(line, '\n') + 1;
}

/* With `keeps_lines`, empty lines take the place of the block. */
static struct node_conf split_node_conf(const char *folder, bool keeps_lines)
{
	struct node_conf n = { .own = conf_text_read(folder, KIT_NODE_CONF) };
	SCOPED_BUF whole = { 0 };
	const char *begin = find_marked_line(buf_text(&n.own.text), BEGIN_MARK);
	const char *end = begin != NULL ? find_marked_line(begin, END_MARK) : NULL;
	char *expected;

	if (begin == NULL)
		return n;
	if (end == NULL)
		quit(EXIT_FAILED,
		    "%s has the line \"" BEGIN_MARK "\", but not \"" END_MARK
		    "\"; remove the shared options there",
		    n.own.path.text);
	buf_move(&whole, &n.own.text);
	buf_append(&n.own.text, bytes_of(whole.data, (size_t)(begin - (const char *)whole.data)));
	for (const char *line = begin; keeps_lines && line <= end; line = pass_marked_line(line))
		buf_append_text(&n.own.text, "\n");
	buf_append_text(&n.own.text, pass_marked_line(end));
	begin = pass_marked_line(begin);
	buf_append(&n.block, bytes_of(begin, (size_t)(end - begin)));
	expected = xasprintf(END_LINE, crc32c(0, buf_bytes(&n.block)));
	n.is_edited = strncmp(end, expected, strlen(expected)) != 0;
	free(expected);
	return n;
}

struct node_conf node_conf_read(const char *folder)
{
	return split_node_conf(folder, false);
}

void node_conf_free(struct node_conf *n)
{
	buf_free(&n->own.text);
	buf_free(&n->block);
}

struct conf *node_conf_own_options(const char *folder)
{
	struct node_conf n = split_node_conf(folder, true);
	struct conf *c = conf_text_parse(&n.own);

	node_conf_free(&n);
	return c;
}

/* The block stands right before the first section. So no own line falls into one of its sections, not even one that is appended later. */
void node_conf_write(const struct node_conf *n, const char *folder)
{
	struct conf_text old = conf_text_read(folder, KIT_NODE_CONF);
	SCOPED_BUF own = { 0 };
	SCOPED_BUF text = { 0 };
	const char *section;

	buf_append(&own, buf_bytes(&n->own.text));
	section = find_marked_line(buf_text(&own), "[");
	buf_append(
	    &text, bytes_of(own.data, section != NULL ? (size_t)(section - buf_text(&own)) : own.size));
	if (n->block.size > 0) {
		buf_append_text(&text, BEGIN_LINE);
		buf_append(&text, buf_bytes(&n->block));
		buf_printf(&text, END_LINE, crc32c(0, buf_bytes(&n->block)));
	}
	buf_append_text(&text, section != NULL ? section : "");
	if (!bytes_equal(buf_bytes(&text), buf_bytes(&old.text)))
		files_write(folder, KIT_NODE_CONF, buf_bytes(&text));
	buf_free(&old.text);
}

void node_conf_put_file(struct buf *block, const char *name)
{
	buf_printf(block, FILE_LINE, name);
}

bool node_conf_has_file(const struct buf *block, const char *name)
{
	SCOPED_TEXT text = bytes_dup_text(buf_bytes(block));
	SCOPED_TEXT line = xasprintf(FILE_LINE, name);

	return find_marked_line(text, line) != NULL;
}
