#include "ctl/doctor/findings.h"

#include <string.h>

#define PROBLEM "problem"
#define WARNING "warning"

static const struct {
	const char *code, *severity, *remedy;
} kinds[] = {
#define FINDING(NAME, ...) { __VA_ARGS__ },
#include "ctl/doctor/finding.def"
#undef FINDING
};

static enum finding kind_of_finding(const json_t *finding)
{
	enum finding kind = 0;

	while (strcmp(kinds[kind].code, doc_text(finding, "code")) != 0)
		kind++;
	return kind;
}

/* Takes the text. */
static void insert_finding(json_t *all, enum finding kind, const char *node, const char *peer, json_t *text)
{
	struct buf remedy = { 0 };
	size_t place = json_array_size(all);

	for (const char *at = kinds[kind].remedy; *at != '\0'; at++)
		buf_append(&remedy, *at == '@'   ? bytes_text(node)
				    : *at == '^' ? bytes_text(peer)
						 : bytes_of(at, 1));
	while (place > 0 && kind_of_finding(json_array_get(all, place - 1)) > kind)
		place--;
	json_array_insert_new(all, place,
	    json_pack("{ssssss?so?ss}", "code", kinds[kind].code, "severity", kinds[kind].severity, "node",
		node, "text", text, "remedy", buf_text(&remedy)));
	buf_free(&remedy);
}

void findings_add(json_t *all, enum finding kind, const char *node, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	insert_finding(all, kind, node, "PEER", json_vsprintf(format, args));
	va_end(args);
}

void findings_add_at(json_t *all, enum finding kind, const char *node, const char *peer, const char *text)
{
	insert_finding(all, kind, node, peer, json_string(text));
}

bool finding_is_problem(const json_t *finding)
{
	return strcmp(doc_text(finding, "severity"), PROBLEM) == 0;
}
