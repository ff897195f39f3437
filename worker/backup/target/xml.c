#include "worker/backup/target/xml.h"

#include <ctype.h>
#include <expat.h>
#include <stdlib.h>

struct xml_walker {
	XML_Parser parser;
	struct buf path, text;
	void (*visit)(void *arg, const char *path, const char *text);
	void *arg;
};

static const char *skip_xml_prefix(const char *name)
{
	const char *colon = strchr(name, ':');

	return colon != NULL ? colon + 1 : name;
}

static void on_xml_start(void *arg, const char *name, const char **attributes)
{
	struct xml_walker *w = arg;

	(void)attributes;
	buf_append_text(&w->path, "/");
	buf_append_text(&w->path, skip_xml_prefix(name));
	buf_clear(&w->text);
}

static void on_xml_text(void *arg, const char *text, int size)
{
	buf_append(&((struct xml_walker *)arg)->text, bytes_of(text, (size_t)size));
}

static void on_xml_end(void *arg, const char *name)
{
	struct xml_walker *w = arg;

	w->visit(w->arg, buf_text(&w->path), buf_text(&w->text));
	w->path.size -= 1 + strlen(skip_xml_prefix(name));
	buf_clear(&w->text);
}

static void on_xml_doctype(void *arg)
{
	XML_StopParser(((struct xml_walker *)arg)->parser, XML_FALSE);
}

bool xml_walk(struct bytes document, void (*visit)(void *arg, const char *path, const char *text), void *arg)
{
	struct xml_walker w = { .parser = XML_ParserCreate(NULL), .visit = visit, .arg = arg };
	bool good;

	/* S3 sends blanks while it works, perhaps before the declaration. */
	while (document.size > 0 && isspace(document.data[0]))
		document = bytes_from(document, 1);
	XML_SetUserData(w.parser, &w);
	XML_SetElementHandler(w.parser, on_xml_start, on_xml_end);
	XML_SetCharacterDataHandler(w.parser, on_xml_text);
	XML_SetEndDoctypeDeclHandler(w.parser, on_xml_doctype);
	good =
	    XML_Parse(w.parser, (const char *)document.data, (int)document.size, XML_TRUE) == XML_STATUS_OK;
	XML_ParserFree(w.parser);
	buf_free(&w.path);
	buf_free(&w.text);
	return good;
}

const char *xml_below_root(const char *path)
{
	return path + 1 + strcspn(path + 1, "/");
}

bool xml_path_is(const char *path, const char *wanted)
{
	return (wanted[0] == '*' ? strcmp(xml_below_root(path), wanted + 1) : strcmp(path, wanted)) == 0;
}

struct xml_search {
	const char *path;
	char *text;
};

static void keep_xml_match(void *arg, const char *path, const char *text)
{
	struct xml_search *s = arg;

	if (s->text == NULL && xml_path_is(path, s->path))
		s->text = xstrdup(text);
}

char *xml_find(struct bytes document, const char *path)
{
	struct xml_search s = { path, NULL };

	if (xml_walk(document, keep_xml_match, &s))
		return s.text;
	free(s.text);
	return NULL;
}
