#include "common/diagnosis/findings.h"

#include <string.h>

#include "common/report/etcd_words.h"

#define PROBLEM "problem"
#define WARNING "warning"

static const struct {
	const char *code, *severity, *remedy;
} kinds[] = {
#define FINDING(NAME, code, severity, known, remedy) { code, severity, remedy },
#include "common/diagnosis/finding.def"
#undef FINDING
};

bool finding_is(const json_t *finding, enum finding kind)
{
	return strcmp(kinds[kind].code, doc_text(finding, "code")) == 0;
}

/* A code of a later version comes after all others. */
static enum finding kind_of_finding(const json_t *finding)
{
	enum finding kind = 0;

	while (kind < countof(kinds) && !finding_is(finding, kind))
		kind++;
	return kind;
}

static void place_finding(json_t *all, enum finding kind, json_t *finding)
{
	size_t place = json_array_size(all);

	while (place > 0 && kind_of_finding(json_array_get(all, place - 1)) > kind)
		place--;
	json_array_insert_new(all, place, finding);
}

static json_t *fill_remedy(const char *pattern, const char *node, const char *peer)
{
	struct buf remedy = { 0 };
	json_t *filled;

	for (const char *at = pattern; *at != '\0'; at++)
		buf_append(&remedy, *at == '@'   ? bytes_text(node)
				    : *at == '^' ? bytes_text(peer)
						 : bytes_of(at, 1));
	filled = json_string(buf_text(&remedy));
	buf_free(&remedy);
	return filled;
}

/* Takes the text. Whether the node runs in etcd mode is decided later, so the finding has both wordings. */
static void insert_finding(
    json_t *all, enum finding kind, const char *node, const char *peer, json_t *text, const char *etcd_text)
{
	place_finding(all, kind,
	    json_pack("{ssssss?so?sos{so*so}}", "code", kinds[kind].code, "severity", kinds[kind].severity,
		"node", node, "text", text, "remedy", fill_remedy(kinds[kind].remedy, node, peer),
		FINDING_IN_ETCD_WORDS, "text", json_string(etcd_text), "remedy",
		fill_remedy(etcd_words_translate(kinds[kind].remedy).text, node, peer)));
}

void findings_add(json_t *all, enum finding kind, const char *node, const char *format, ...)
{
	char etcd_text[ETCD_WORDS_BYTES];
	va_list args;

	va_start(args, format);
	etcd_words_vformat(etcd_text, sizeof(etcd_text), format, args);
	va_end(args);
	va_start(args, format);
	insert_finding(all, kind, node, "PEER", json_vsprintf(format, args), etcd_text);
	va_end(args);
}

void findings_add_at(json_t *all, enum finding kind, const char *node, const char *peer, const char *text)
{
	insert_finding(all, kind, node, peer, json_string(text), text);
}

bool finding_is_problem(const json_t *finding)
{
	return strcmp(doc_text(finding, "severity"), PROBLEM) == 0;
}

void findings_adopt(json_t *all, json_t *finding)
{
	place_finding(all, kind_of_finding(finding), json_incref(finding));
}

bool findings_have_like(const json_t *all, const json_t *finding)
{
	const json_t *f;

	for (size_t i = 0; (f = json_array_get(all, i)) != NULL; i++)
		if (strcmp(doc_text(f, "code"), doc_text(finding, "code")) == 0 &&
		    strcmp(doc_text(f, "node"), doc_text(finding, "node")) == 0)
			return true;
	return false;
}
