#include "ctl/data/revert_preview.h"

#include <string.h>
#include <sys/param.h>

#include "ctl/data/kubernetes_object.h"
#include "ctl/io/output.h"

#define WHOLE_VALUE_BYTES_MOST 32
/* An excerpt of a longer value begins this far before the first difference, at most. */
#define CONTEXT_BYTES 24
#define EXCERPT_BYTES 48

const char *revert_preview_verb(enum revert_action action)
{
	static const char *const verbs[REVERT_ACTIONS] = {
		[REVERT_RESTORE] = "restore",
		[REVERT_CHANGE] = "change",
		[REVERT_DELETE] = "delete",
		[REVERT_SKIP] = "skip",
	};

	return verbs[action];
}

static bool is_inside_character(struct bytes text, size_t at)
{
	return at < text.size && (text.data[at] & 0xc0) == 0x80;
}

/* Shows the UTF-8 text from `start` on, and marks where it leaves out a part of that line. */
static void show_excerpt(FILE *to, struct bytes text, size_t start, size_t least_end)
{
	size_t end = MIN(least_end, text.size);

	while (end < text.size && end - start < EXCERPT_BYTES && text.data[end] != '\n')
		end++;
	while (is_inside_character(text, end))
		end++;
	fputc('"', to);
	output_escaped(to, bytes_between(text, start, end));
	fputs(end < text.size && text.data[end] != '\n' ? "\"..." : "\"", to);
}

static void show_size_or_value(FILE *to, struct bytes value, bool hides)
{
	if (hides || value.size > WHOLE_VALUE_BYTES_MOST) {
		fprintf(to, "(%zu bytes)", value.size);
		return;
	}
	fputc('"', to);
	output_escaped(to, value);
	fputc('"', to);
}

static size_t count_lines(struct bytes text, size_t end)
{
	size_t lines = 1;

	for (size_t at = 0; at < end; at++)
		lines += text.data[at] == '\n';
	return lines;
}

/* Shows both texts around `same`, the offset at which they begin to differ. */
static void show_text_difference(FILE *to, struct bytes present, struct bytes old, size_t same)
{
	size_t start = same, tail = 0, first = count_lines(present, same), last;

	while (tail < MIN(present.size, old.size) - same &&
	       present.data[present.size - tail - 1] == old.data[old.size - tail - 1])
		tail++;
	last = count_lines(present, MAX(present.size - tail, same + 1) - 1);
	if (last > first)
		fprintf(to, ", lines %zu to %zu, first", first, last);
	else
		fprintf(to, ", line %zu:", first);
	while (start > 0 && present.data[start - 1] != '\n' && same - start < CONTEXT_BYTES)
		start--;
	while (is_inside_character(present, start))
		start--;
	/* One byte beyond `same`, because the difference may be the end of the line. */
	for (int i = 0; i < 2; i++) {
		fputs(i == 0 ? " " : " -> ", to);
		fputs(start > 0 && present.data[start - 1] != '\n' ? "..." : "", to);
		show_excerpt(to, i == 0 ? present : old, start, same + 1);
	}
}

/* Sizes alone say little: two states of Terraform often have the same. */
static void show_difference(FILE *to, struct bytes present, struct bytes old, bool is_text)
{
	size_t same = 0;

	while (same < present.size && same < old.size && present.data[same] == old.data[same])
		same++;
	if (same == present.size && same == old.size)
		fputs(", the same value", to);
	else if (is_text)
		show_text_difference(to, present, old, same);
	else
		fprintf(to, ", different from byte %zu on", same + 1);
}

/* An answer has `value` for UTF-8, and `value64` for other bytes. */
static bool has_text(const json_t *record)
{
	return doc_has(record, "value");
}

static void show_replacement(FILE *to, const struct revert_change *c, bool hides)
{
	SCOPED_BUF present = { 0 }, old = { 0 };

	doc_bytes(c->present, "value", &present);
	doc_bytes(c->old, "value", &old);
	show_size_or_value(to, buf_bytes(&present), hides);
	fputs(" -> ", to);
	show_size_or_value(to, buf_bytes(&old), hides);
	if (MIN(present.size, old.size) > WHOLE_VALUE_BYTES_MOST)
		show_difference(to, buf_bytes(&present), buf_bytes(&old),
		    !hides && has_text(c->present) && has_text(c->old));
}

static void show_lone_value(FILE *to, const json_t *record, bool hides)
{
	SCOPED_BUF value = { 0 };

	if (doc_bytes(record, "value", &value))
		show_size_or_value(to, buf_bytes(&value), hides);
	if (!hides && value.size > WHOLE_VALUE_BYTES_MOST && has_text(record)) {
		fputc(' ', to);
		show_excerpt(to, buf_bytes(&value), 0, WHOLE_VALUE_BYTES_MOST);
	}
}

static void show_other_differences(FILE *to, const struct revert_change *c)
{
	if (strcmp(doc_text(c->old, "content_type"), doc_text(c->present, "content_type")) != 0)
		fputs(", another content type", to);
	if (strcmp(doc_text(c->old, "flags"), doc_text(c->present, "flags")) != 0)
		fputs(", other flags", to);
	if (!doc_has(c->old, "lease") && (doc_has(c->present, "lease") || doc_has(c->present, "expires")))
		fputs(", becomes permanent", to);
}

static struct kubernetes_object read_object_of_record(const json_t *record)
{
	SCOPED_BUF value = { 0 };

	doc_bytes(record, "value", &value);
	return kubernetes_object_read(buf_bytes(&value));
}

/* Names the object of Kubernetes that the key would hold, or else the one that it holds. Returns whether either is a Secret. */
static bool show_object_title(FILE *to, const struct revert_change *c)
{
	struct kubernetes_object old = read_object_of_record(c->old);
	struct kubernetes_object present = read_object_of_record(c->present);
	const struct bytes title = buf_bytes(old.title.size > 0 ? &old.title : &present.title);

	/* Scripts read the lines in a pipe. */
	if (title.size > 0 && output_is_for_person(to)) {
		output_escaped(to, title);
		fputs("  ", to);
	}
	buf_free(&old.title);
	buf_free(&present.title);
	return old.is_secret || present.is_secret;
}

static void show_change_values(FILE *to, const struct revert_change *c)
{
	bool hides;

	fputs("  ", to);
	hides = show_object_title(to, c);
	if (c->action == REVERT_CHANGE) {
		show_replacement(to, c, hides);
		show_other_differences(to, c);
	} else if (c->action != REVERT_SKIP) {
		show_lone_value(to, c->action == REVERT_RESTORE ? c->old : c->present, hides);
	}
}

void revert_preview_line(FILE *to, const struct revert_change *c)
{
	struct buf key = { 0 };

	doc_bytes(c->name, "key", &key);
	output_live("");
	fprintf(to, "%-8s ", revert_preview_verb(c->action));
	output_escaped(to, buf_bytes(&key));
	buf_free(&key);
	show_change_values(to, c);
	if (c->action != REVERT_SKIP && doc_has(c->old != NULL ? c->old : c->present, "lease"))
		fputs(", with a lease", to);
	if (c->note != NULL && c->action != REVERT_SKIP)
		fputs(", ", to);
	if (c->note != NULL)
		output_escaped(to, bytes_text(c->note));
	fputc('\n', to);
}
