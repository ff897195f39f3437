#include "ctl/setup/node_lists.h"

#include <strings.h>

#include "common/text/encoding.h"
#include "common/text/unicode.h"
#include "ctl/io/output.h"

/* In a standby's client.conf, the list of the members has this name, and follows its own endpoint. */
#define PRIMARY_NAME "primary"

static const struct node_list {
	const char *file, *name;
	enum kit_list list;
	bool omits_holder;
} node_lists[] = {
	{ KIT_NODE_CONF, "join", KIT_ENDPOINTS, true },
	{ KIT_NODE_CONF, "members", KIT_MEMBERS, false },
	{ KIT_CLIENT_CONF, "endpoints", KIT_ENDPOINTS, false },
	{ PROMETHEUS_CONF, "targets", KIT_TARGETS, false },
};

/* A line is a pointer to its beginning, within a text whose lines all end with LF. */

static const char *line_after(const char *line)
{
	return strchr(line, '\n') + 1;
}

/* Without blanks and comment. */
static struct bytes content_of_line(const char *line)
{
	return unicode_trim(bytes_of(line, strcspn(line, "#;\n")));
}

static size_t depth_of_line(const char *line)
{
	return (size_t)((const char *)content_of_line(line).data - line);
}

static bool is_list_mark(const char *line)
{
	const char *text = line + strspn(line, "#; \t");

	return strncmp(text, LIST_MARK_TEXT, strlen(LIST_MARK_TEXT)) == 0;
}

static const struct node_list *find_node_list(const char *file, const char *line)
{
	const char *text = line + strspn(line, "- \t");
	const size_t size = strcspn(text, "=:\n");
	const struct bytes name = encoding_strip(bytes_of(text, size));

	for (size_t i = 0; text[size] != '\n' && i < countof(node_lists); i++) {
		const struct node_list *l = &node_lists[i];

		if (strcmp(l->file, file) == 0 && name.size == strlen(l->name) &&
		    strncasecmp((const char *)name.data, l->name, name.size) == 0)
			return l;
	}
	return NULL;
}

/* `last` is the list's last line so far. */
static bool continues_node_list(
    const struct node_list *l, const char *head, const char *last, const char *line)
{
	const struct bytes before = content_of_line(last);
	const size_t depth = depth_of_line(line), name_at = strspn(head, "- ");

	if (l->list == KIT_TARGETS)
		return depth > name_at || line[depth] == ']' || (depth == name_at && line[depth] == '-');
	return before.data[before.size - 1] == ',' && depth > depth_of_line(head);
}

static bool is_primary_line(const struct node_list *l, const char *line)
{
	return strcmp(l->file, KIT_CLIENT_CONF) == 0 &&
	       strncasecmp(line + depth_of_line(line), PRIMARY_NAME, strlen(PRIMARY_NAME)) == 0;
}

/* Returns the line after the list. */
static const char *pass_node_list(const struct node_list *l, const char *head)
{
	const char *last = head;

	for (const char *line = line_after(head); *line != '\0' && !is_list_mark(line);
	    line = line_after(line)) {
		if (content_of_line(line).size == 0)
			continue;
		if (!continues_node_list(l, head, last, line) && !is_primary_line(l, line))
			break;
		last = line;
	}
	return line_after(last);
}

static bool has_kit_members(const struct kit *k)
{
	for (const struct holder *h = k->holders; h < k->holders + k->count; h++)
		if (h->is_node && !h->is_standby)
			return true;
	return false;
}

static void put_node_list(
    const struct kit *k, const struct holder *h, const struct node_list *l, const char *head, struct buf *to)
{
	const size_t name_end = strcspn(head, "=:") + 1, value_at = name_end + strspn(head + name_end, " ");
	const bool has_anchor = l->list == KIT_TARGETS && head[value_at] == '&';

	buf_append(to, bytes_of(head, has_anchor ? value_at + strcspn(head + value_at, " \n") : name_end));
	buf_append_text(to, l->list == KIT_TARGETS ? " [" : " ");
	if (h->is_standby && strcmp(l->file, KIT_CLIENT_CONF) == 0)
		buf_printf(to, "https://%s%s", hosts_add_port(h->http.host, h->http.port).text,
		    has_kit_members(k) ? "\n" PRIMARY_NAME " = " : "");
	kit_put_list(k, l->list, l->omits_holder ? h : NULL, to);
	buf_append_text(to, l->list == KIT_TARGETS ? "]\n" : "\n");
}

/* Returns false if a mark has no list. */
static bool rewrite_node_lists(
    const struct kit *k, const struct holder *h, const char *file, const char *line, struct buf *to)
{
	size_t marks = 0, lists = 0;

	for (bool is_marked = false; *line != '\0';) {
		const struct node_list *l = is_marked ? find_node_list(file, line) : NULL;
		const char *next = l != NULL ? pass_node_list(l, line) : line_after(line);

		if (l != NULL)
			put_node_list(k, h, l, line, to);
		else
			buf_append(to, bytes_of(line, (size_t)(next - line)));
		lists += l != NULL;
		marks += is_list_mark(line);
		is_marked = is_list_mark(line) || (is_marked && content_of_line(line).size == 0);
		line = next;
	}
	return marks == lists;
}

static void update_lists_of_file(
    const struct kit *k, const struct holder *h, const char *folder, const char *file)
{
	SCOPED_BUF raw = files_read(folder, file);
	SCOPED_BUF old = { 0 }, new = { 0 }, why = { 0 };
	const bool is_text = encoding_read_lines(buf_bytes(&raw), &old, &why);

	if (!is_text || !rewrite_node_lists(k, h, file, buf_text(&old), &new))
		remark("warning: a list of nodes in %s was not updated, so edit it yourself: %s",
		    path_join(folder, file).text,
		    is_text ? "no list follows the comment \"" LIST_MARK_TEXT "\"" : buf_text(&why));
	else if (strstr(buf_text(&old), LIST_MARK_TEXT) == NULL)
		remark("%s keeps its list of nodes, because it lacks the comment \"" LIST_MARK_TEXT "\"",
		    path_join(folder, file).text);
	if (is_text && !bytes_equal(buf_bytes(&new), buf_bytes(&old)))
		files_write(folder, file, buf_bytes(&new));
}

void node_lists_update(const struct kit *k, const struct holder *h, const char *folder)
{
	static const char *const files[] = { KIT_NODE_CONF, KIT_CLIENT_CONF, PROMETHEUS_CONF };

	for (size_t i = 0; i < countof(files); i++)
		if (files_exist(folder, files[i]))
			update_lists_of_file(k, h, folder, files[i]);
}
