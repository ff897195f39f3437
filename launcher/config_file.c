#define _GNU_SOURCE /* memmem */
#include "launcher/config_file.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <yaml.h>

#include "common/report/log.h"
#include "common/text/encoding.h"
#include "launcher/go_values.h"

/* libyaml takes quadratic time for nested brackets, and aliases can repeat a mapping or a long value. */
#define BRACKETS_MAX 1000
#define KEYS_MAX 1000
#define DEPTH_MAX 4

enum yaml_section { SECTION_TOP, SECTION_CLIENT, SECTION_PEER, SECTION_OTHER };

struct yaml_reading {
	yaml_document_t document;
	bool in_section[FLAG_COUNT]; /* its value stood there */
	struct settings *settings;
	struct buf *why;
	size_t keys;
};

static bool refuse_node(
    struct yaml_reading *y, const yaml_node_t *node, const char *subject, const char *expected)
{
	buf_printf(y->why, "line %zu: %s must be %s", node->start_mark.line + 1, subject, expected);
	return false;
}

/* NULL if the node is no text. YAML's null is empty. */
static const char *text_of_node(const yaml_node_t *node)
{
	const char *text;

	if (node->type != YAML_SCALAR_NODE)
		return NULL;
	text = (const char *)node->data.scalar.value;
	if (node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
	    (strcmp(text, "~") == 0 || strcasecmp(text, "null") == 0))
		return "";
	return strlen(text) == node->data.scalar.length ? text : NULL;
}

/* A list becomes one text with commas, as on the command line. */
static bool flatten_node(struct yaml_reading *y, const yaml_node_t *node, struct buf *out)
{
	const char *text = text_of_node(node);

	if (text != NULL)
		buf_append_text(out, text);
	if (node->type != YAML_SEQUENCE_NODE)
		return text != NULL;
	for (const yaml_node_item_t *item = node->data.sequence.items.start;
	    item < node->data.sequence.items.top; item++) {
		if ((text = text_of_node(yaml_document_get_node(&y->document, *item))) == NULL ||
		    out->size > CONFIG_FILE_BYTES_MAX)
			return false;
		buf_printf(out, "%s%s", out->size > 0 ? "," : "", text);
	}
	return true;
}

/* Such an item would become two names, and let in whom etcd keeps out. */
static bool has_item_with_comma(struct yaml_reading *y, const yaml_node_t *node)
{
	if (node->type != YAML_SEQUENCE_NODE)
		return false;
	for (const yaml_node_item_t *item = node->data.sequence.items.start;
	    item < node->data.sequence.items.top; item++) {
		const char *text = text_of_node(yaml_document_get_node(&y->document, *item));

		if (text != NULL && strchr(text, ',') != NULL)
			return true;
	}
	return false;
}

static enum flag_id find_flag_of_key(enum yaml_section section, const char *key)
{
	const char *prefix = section == SECTION_PEER ? "peer-" : "";
	enum flag_id id;
	char *name;

	if (bytes_begins(bytes_text(key), bytes_text("allowed-")))
		prefix = section == SECTION_PEER ? "peer-cert-" : "client-cert-";
	else if (section == SECTION_CLIENT && strcmp(key, "crl-file") == 0)
		prefix = "client-";
	name = xasprintf("%s%s", prefix, key);
	id = flag_find(name);
	free(name);
	return id == FLAG_COUNT && section == SECTION_PEER ? flag_find(key) : id;
}

/* Helm prints a large number as 8.589934592e+09. A duration that is a number counts nanoseconds. */
static void normalize_number(enum flag_type type, struct buf *value)
{
	char *end;
	const double real = strtod(buf_text(value), &end);
	const bool is_whole = *end == '\0' && real >= 0 && real < 1e18 && real == (double)(int64_t)real;
	int64_t n = is_whole ? (int64_t)real : 0;

	if ((type != FLAG_IS_NUMBER && type != FLAG_IS_DURATION) ||
	    (!go_parse_integer(buf_text(value), &n) && !is_whole))
		return;
	buf_clear(value);
	buf_printf(value, "%" PRId64 "%s", n, type == FLAG_IS_DURATION ? "ns" : "");
}

/* Neither an empty value nor one outside its section takes a protection away. */
static const char *set_from_yaml(
    struct yaml_reading *y, enum yaml_section section, enum flag_id id, struct buf *value)
{
	if (encoding_strip(buf_bytes(value)).size == 0 || (section == SECTION_TOP && y->in_section[id]))
		return NULL;
	y->in_section[id] = section != SECTION_TOP;
	normalize_number(etcd_flags[id].type, value);
	return settings_set(y->settings, id, buf_text(value));
}

static bool read_setting(
    struct yaml_reading *y, enum yaml_section section, const char *key, const yaml_node_t *node)
{
	const enum flag_id id = find_flag_of_key(section, key);
	SCOPED_BUF value = { 0 };
	const bool is_flat = flatten_node(y, node, &value);
	const char *expected = NULL;

	if (id != FLAG_COUNT && strstr(key, "allowed-") != NULL && has_item_with_comma(y, node)) {
		expected = "a list of names without commas";
	} else if (id != FLAG_COUNT) {
		expected = is_flat ? set_from_yaml(y, section, id, &value) : "a value or a list of values";
	} else if ((section == SECTION_CLIENT || section == SECTION_PEER) && (value.size > 0 || !is_flat)) {
		expected = "spelled as one of etcd's keys, because it may be meant to protect something";
	} else if (!is_flat || !settings_add_own(y->settings, key, buf_text(&value))) {
		log_warnx("line %zu of the configuration file has the unknown key %s",
		    node->start_mark.line + 1, key);
	}
	return expected == NULL || refuse_node(y, node, key, expected);
}

/* Sets *section if the key has further keys below it. */
static bool is_section_key(const char *key, enum yaml_section *section)
{
	if (strcmp(key, "client-transport-security") == 0)
		*section = SECTION_CLIENT;
	else if (strcmp(key, "peer-transport-security") == 0)
		*section = SECTION_PEER;
	else if (strcmp(key, "discovery-config") == 0)
		*section = SECTION_OTHER;
	else
		return strcmp(key, "<<") == 0;
	return true;
}

static char *normalize_key(const char *text)
{
	char *key = bytes_dup_text(encoding_strip(bytes_text(text)));

	for (char *c = key; *c != '\0'; c++)
		*c = (char)(*c == '_' ? '-' : tolower((unsigned char)*c));
	return key;
}

static bool read_mapping(
    struct yaml_reading *y, const yaml_node_t *node, enum yaml_section section, int depth)
{
	const char *text = text_of_node(node);
	bool valid = true;

	if (text != NULL && text[0] == '\0')
		return true;
	/* A merge may list several mappings, of which the first wins. */
	if (node->type == YAML_SEQUENCE_NODE && depth > 0 && depth <= DEPTH_MAX && y->keys++ < KEYS_MAX) {
		for (const yaml_node_item_t *item = node->data.sequence.items.top;
		    valid && item > node->data.sequence.items.start;)
			valid = read_mapping(
			    y, yaml_document_get_node(&y->document, *--item), section, depth + 1);
		return valid;
	}
	if (node->type != YAML_MAPPING_NODE || depth > DEPTH_MAX)
		return refuse_node(
		    y, node, "this", "lines of the form key: value, with a space after the colon");
	for (const yaml_node_pair_t *p = node->data.mapping.pairs.start;
	    valid && p < node->data.mapping.pairs.top; p++) {
		const yaml_node_t *value = yaml_document_get_node(&y->document, p->value);
		enum yaml_section inner = section;
		char *key;

		if ((text = text_of_node(yaml_document_get_node(&y->document, p->key))) == NULL ||
		    ++y->keys > KEYS_MAX)
			return refuse_node(y, value, "the keys", "words, and at most 1000");
		/* As an unknown key it would be ignored, and the node would start without its data or its checks of clients. */
		if (encoding_begins_with_curly_quote(encoding_strip(bytes_text(text))))
			return refuse_node(y, yaml_document_get_node(&y->document, p->key), "the key",
			    "without typographic quotation marks");
		key = normalize_key(text);
		valid = is_section_key(key, &inner) ? read_mapping(y, value, inner, depth + 1)
						    : read_setting(y, section, key, value);
		free(key);
	}
	return valid;
}

/* Reads all documents, because people append one file to another. */
static bool read_documents(struct yaml_reading *y, yaml_parser_t *parser)
{
	while (yaml_parser_load(parser, &y->document)) {
		const yaml_node_t *root = yaml_document_get_root_node(&y->document);
		const bool is_end = root == NULL, valid = is_end || read_mapping(y, root, SECTION_TOP, 0);

		yaml_document_delete(&y->document);
		if (is_end || !valid)
			return valid;
	}
	if (parser->error == YAML_READER_ERROR)
		buf_printf(y->why, "byte %zu: %s", parser->problem_offset, parser->problem);
	else
		buf_printf(y->why, "line %zu: %s", parser->problem_mark.line + 1, parser->problem);
	if (parser->context != NULL)
		buf_printf(y->why, ", %s from line %zu", parser->context, parser->context_mark.line + 1);
	return false;
}

/* To YAML a no-break space is a letter, so it would move an option out of its section. */
static bool check_yaml_spaces(const char *text, struct buf *why)
{
	for (unsigned number = 1; *text != '\0'; number++, text += strcspn(text, "\n") + 1)
		if (text[strspn(text, " ")] != '#' &&
		    memmem(text, strcspn(text, "\n"), "\u00a0", 2) != NULL) {
			buf_printf(why, "line %u has a no-break space; replace it with a plain one", number);
			return false;
		}
	return true;
}

static bool check_yaml_size(struct bytes file, struct buf *why)
{
	size_t brackets = 0;

	for (size_t i = 0; i < file.size; i++)
		brackets += file.data[i] == '[' || file.data[i] == '{';
	if (file.size <= CONFIG_FILE_BYTES_MAX && brackets <= BRACKETS_MAX)
		return true;
	buf_printf(
	    why, "it has more than %zu bytes or %d opening brackets", CONFIG_FILE_BYTES_MAX, BRACKETS_MAX);
	return false;
}

bool config_file_parse(struct settings *s, struct bytes file, struct buf *why)
{
	struct yaml_reading y = { .settings = s, .why = why };
	SCOPED_BUF text = { 0 };
	bool valid = check_yaml_size(file, why) && encoding_read_lines(file, &text, why) &&
		     check_yaml_spaces(buf_text(&text), why);
	yaml_parser_t parser;

	if (!yaml_parser_initialize(&parser))
		abort();
	yaml_parser_set_input_string(&parser, (const unsigned char *)buf_text(&text), text.size);
	valid = valid && read_documents(&y, &parser);
	yaml_parser_delete(&parser);
	return valid;
}
