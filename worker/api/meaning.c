#include "worker/api/meaning.h"

#include <stdio.h>
#include <string.h>

#include "common/text/encoding.h"
#include "common/text/text.h"
#include "common/text/url.h"

#define UNUSED_BODY_SEARCHED_MAX ((size_t)64 * 1024)

/* --- parameters --- */

static enum err take_query_level(struct operation *op, struct bytes value)
{
	if (bytes_equal(value, bytes_text("linearizable")))
		op->level = LEVEL_LINEARIZABLE;
	else if (bytes_equal(value, bytes_text("leader")) || bytes_equal(value, bytes_text("default")))
		op->level = LEVEL_LEADER;
	else if (bytes_equal(value, bytes_text("stale")))
		op->level = LEVEL_STALE;
	else
		return operation_refuse(op, ERR_BAD_REQUEST, "level must be linearizable, leader or stale");
	op->note.stale = op->level == LEVEL_STALE;
	return ERR_OK;
}

static enum err take_query_min_revision(struct operation *op, struct bytes value)
{
	if (!text_number(value, &op->min_revision))
		return operation_refuse(op, ERR_BAD_REQUEST, "min_revision must be a decimal number");
	return ERR_OK;
}

bool meaning_parse_span(struct bytes value, uint64_t *ms)
{
	struct buf text = { 0 };
	bool good = text_percent_decode(value, true, &text) && text_span_ms(buf_bytes(&text), ms);

	buf_free(&text);
	return good;
}

static enum err take_query_timeout(struct operation *op, struct bytes value)
{
	if (!meaning_parse_span(value, &op->time_ms))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "timeout must be a duration such as 500ms, 2s or 1m");
	return ERR_OK;
}

enum err meaning_take_key(struct operation *op, struct bytes value, struct buf *to)
{
	buf_clear(to);
	if (!text_percent_decode(value, true, to))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "in the query a %% is not followed by two hexadecimal digits");
	if (to->size > op->limits->key_bytes)
		return operation_refuse(op, ERR_KEY_TOO_LONG,
		    "a key in the query has %zu bytes, the limit is %zu ([limits] key)", to->size,
		    op->limits->key_bytes);
	return ERR_OK;
}

static enum err take_query_prefix(struct operation *op, struct bytes value)
{
	return meaning_take_key(op, value, &op->key);
}

static enum err take_query_after(struct operation *op, struct bytes value)
{
	return meaning_take_key(op, value, &op->after);
}

static enum err take_query_separator(struct operation *op, struct bytes value)
{
	op->note.shape.folders = true;
	return meaning_take_key(op, value, &op->separator);
}

static enum err take_query_from(struct operation *op, struct bytes value)
{
	return meaning_take_key(op, value, &op->key);
}

static enum err take_query_to(struct operation *op, struct bytes value)
{
	return meaning_take_key(op, value, &op->to);
}

static enum err take_positive(struct operation *op, struct bytes value, const char *name, uint64_t *number)
{
	if (!text_number(value, number) || *number == 0)
		return operation_refuse(op, ERR_BAD_REQUEST, "%s must be a decimal number, at least 1", name);
	return ERR_OK;
}

static enum err take_query_limit(struct operation *op, struct bytes value)
{
	return take_positive(op, value, "limit", &op->parameters.extent.limit);
}

static enum err take_query_depth(struct operation *op, struct bytes value)
{
	if (!text_number(value, &op->parameters.depth) || op->parameters.depth > KV_USAGE_DEPTH_MAX)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "depth must be a number from 0 to %d", KV_USAGE_DEPTH_MAX);
	return ERR_OK;
}

static enum err take_query_before(struct operation *op, struct bytes value)
{
	return take_positive(op, value, "before", &op->parameters.before);
}

static enum err take_query_time(struct operation *op, struct bytes value)
{
	op->parameters.time = value;
	return ERR_OK;
}

#define SECONDS_MAX 60

static enum err take_query_seconds(struct operation *op, struct bytes value)
{
	uint64_t seconds;

	if (!text_number(value, &seconds) || seconds == 0 || seconds > SECONDS_MAX)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "seconds must be a number from 1 to %d", SECONDS_MAX);
	op->wait_ms = (uint32_t)seconds * 1000;
	return ERR_OK;
}

static enum err take_query_revision(struct operation *op, struct bytes value)
{
	return take_positive(op, value, "revision", &op->note.shape.as_of);
}

enum err meaning_take_switch(struct operation *op, struct bytes value, const char *name, bool *on)
{
	uint64_t number = 1;

	if (value.size > 0 && (!text_number(value, &number) || number > 1))
		return operation_refuse(op, ERR_BAD_REQUEST, "%s must be 1 or 0", name);
	*on = number == 1;
	return ERR_OK;
}

static enum err take_query_keys(struct operation *op, struct bytes value)
{
	return meaning_take_switch(op, value, "keys", &op->note.shape.keys_only);
}

static enum err take_query_count(struct operation *op, struct bytes value)
{
	return meaning_take_switch(op, value, "count", &op->note.shape.count);
}

static enum err take_query_reverse(struct operation *op, struct bytes value)
{
	return meaning_take_switch(op, value, "reverse", &op->parameters.extent.reverse);
}

/* The probes that were written for etcd spell a switch as true or false. */
static enum err take_probe_switch(struct operation *op, struct bytes value, const char *name, bool *on)
{
	*on = text_is(value, "true");
	return *on || text_is(value, "false") ? ERR_OK : meaning_take_switch(op, value, name, on);
}

static enum err take_query_verbose(struct operation *op, struct bytes value)
{
	return take_probe_switch(op, value, "verbose", &op->note.verbose);
}

static enum err take_query_serializable(struct operation *op, struct bytes value)
{
	return take_probe_switch(op, value, "serializable", &op->parameters.serializable);
}

static enum err take_query_exclude(struct operation *op, struct bytes value)
{
	(void)op;
	(void)value;
	return ERR_OK;
}

static enum err take_query_key(struct operation *op, struct bytes value)
{
	return meaning_take_key(op, value, &op->key);
}

static enum err take_query_previous(struct operation *op, struct bytes value)
{
	return meaning_take_switch(op, value, "previous", &op->note.watcher.previous);
}

static enum err take_query_range(struct operation *op, struct bytes value)
{
	(void)value;
	op->parameters.ranges++;
	return ERR_OK;
}

static enum err take_query_wait(struct operation *op, struct bytes value)
{
	op->parameters.wait = value;
	return ERR_OK;
}

static enum err take_query_cluster(struct operation *op, struct bytes value)
{
	op->parameters.cluster = value;
	return ERR_OK;
}

static enum err take_query_by(struct operation *op, struct bytes value)
{
	op->parameters.by = value;
	return ERR_OK;
}

static enum err take_query_by_issuer(struct operation *op, struct bytes value)
{
	op->parameters.by_issuer = value;
	return ERR_OK;
}

static enum err take_query_flags(struct operation *op, struct bytes value)
{
	if (!text_number(value, &op->parameters.flags))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "flags must be a decimal number from 0 to 2^64-1");
	return ERR_OK;
}

static enum err take_query_since(struct operation *op, struct bytes value)
{
	op->parameters.since = value;
	return ERR_OK;
}

static enum err take_query_only(struct operation *op, struct bytes value)
{
	op->parameters.only = value;
	return ERR_OK;
}

static enum err take_query_progress(struct operation *op, struct bytes value)
{
	op->parameters.progress = value;
	return ERR_OK;
}

static enum err take_query_ttl(struct operation *op, struct bytes value)
{
	op->parameters.ttl = value;
	return ERR_OK;
}

static enum err take_query_lease(struct operation *op, struct bytes value)
{
	op->parameters.lease = value;
	return ERR_OK;
}

static enum err take_query_lock(struct operation *op, struct bytes value)
{
	enum err e = meaning_take_key(op, value, &op->key);

	op->note.watcher.locks = true;
	return e != ERR_OK ? e : operation_check_lock(op, buf_bytes(&op->key), true);
}

static enum err take_query_token(struct operation *op, struct bytes value)
{
	return take_positive(op, value, "token", &op->parameters.token);
}

static const struct {
	const char *name;
	enum err (*take)(struct operation *op, struct bytes value);
} parameters[] = {
#define PARAMETER(NAME, name) { #name, take_query_##name },
#include "worker/api/parameter.def"
#undef PARAMETER
};

const char *parameter_name(size_t n)
{
	return n < PARAMETER_COUNT ? parameters[n].name : NULL;
}

/* Appends the name, unless it is long or contains bytes that would garble the sentence. */
static void put_parameter_name(struct buf *to, struct bytes name)
{
	bool shown = name.size <= NAME_SHOWN_MAX;

	for (size_t i = 0; i < name.size; i++)
		shown = shown && name.data[i] > ' ' && name.data[i] < 0x7f && name.data[i] != '"';
	buf_append_text(to, shown ? "the parameter " : "a parameter");
	if (shown)
		buf_append(to, name);
}

static bool is_name_among(struct bytes name, const char *const *names)
{
	while (*names != NULL && !bytes_equal(name, bytes_text(*names)))
		names++;
	return *names != NULL;
}

/* Says where a parameter that was refused at this path is at home. */
static void put_parameter_hints(struct buf *to, struct bytes path, struct bytes name)
{
	static const char *const of_lists[] = { "prefix", "separator", "from", "to", "after", "limit",
		"reverse", "keys", "count", "recurse", NULL };
	static const char *const of_consul[] = { "recurse", "keys", "raw", "cas", "acquire", "release",
		"index", "wait", "stale", "consistent", "dc", "ns", "partition", "token", NULL };

	if (bytes_begins(path, bytes_text("/v1/kv/")) && is_name_among(name, of_lists))
		buf_append_text(to, "; lists are at /v1/kv?prefix=");
	if ((bytes_begins(path, bytes_text("/v1/kv")) || bytes_equal(path, bytes_text("/v1/txn"))) &&
	    is_name_among(name, of_consul))
		buf_append_text(to, "; Consul's API is at [consul] listen");
}

static enum err refuse_parameter(struct operation *op, uint64_t takes, struct bytes path, struct bytes name)
{
	const char *between = "";

	buf_clear(&op->why);
	buf_append_text(&op->why, "the query has ");
	put_parameter_name(&op->why, name);
	buf_append_text(&op->why, ", which this route does not accept; it accepts ");
	for (size_t n = 0; n < PARAMETER_COUNT; n++)
		if ((takes & UINT64_C(1) << n) != 0) {
			buf_printf(&op->why, "%s%s", between, parameters[n].name);
			between = ", ";
		}
	if (takes == 0)
		buf_append_text(&op->why, "none");
	put_parameter_hints(&op->why, path, name);
	return ERR_BAD_REQUEST;
}

static enum err take_parameter(
    struct operation *op, uint64_t takes, struct bytes path, struct bytes name, struct bytes value)
{
	for (size_t n = 0; n < PARAMETER_COUNT; n++) {
		if ((takes & UINT64_C(1) << n) == 0 || !bytes_equal(name, bytes_text(parameters[n].name)))
			continue;
		if ((op->parameters.seen & UINT64_C(1) << n) != 0 && n != PARAMETER_NUMBER_RANGE &&
		    n != PARAMETER_NUMBER_EXCLUDE)
			return operation_refuse(
			    op, ERR_BAD_REQUEST, "the query has %s twice; give it once", parameters[n].name);
		op->parameters.seen |= UINT64_C(1) << n;
		return parameters[n].take(op, value);
	}
	return refuse_parameter(op, takes, path, name);
}

enum err meaning_take_query(struct operation *op, const struct request *q, uint64_t takes)
{
	struct bytes query = q->query, name, value;
	enum err e = ERR_OK;

	while (e == ERR_OK && text_query_next(&query, &name, &value))
		e = take_parameter(op, takes, q->path, name, value);
	return e;
}

/* --- a body that is not used --- */

/* Looks for a member of a JSON object, and for a field of a form. */
static bool body_has_name(struct bytes body, const char *name)
{
	char member[NAME_SHOWN_MAX], field[NAME_SHOWN_MAX];

	snprintf(member, sizeof(member), "\"%s\"", name);
	snprintf(field, sizeof(field), "&%s=", name);
	return bytes_contain(body, bytes_text(member)) || bytes_contain(body, bytes_text(field)) ||
	       bytes_begins(body, bytes_text(field + 1));
}

static enum err check_unused_text(struct operation *op, struct bytes body, uint64_t takes)
{
	const char *found = NULL;

	if (op->note.write && body_has_name(body, "if"))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "this route takes no body; put a condition into If-Match");
	/* A body may repeat the key of the path. Earlier versions have ignored the names after `cluster` in any body. */
	for (size_t n = 0; n < PARAMETER_COUNT && found == NULL; n++)
		if (((n != PARAMETER_NUMBER_KEY && n <= PARAMETER_NUMBER_CLUSTER) ||
			(takes & UINT64_C(1) << n) != 0) &&
		    body_has_name(body, parameters[n].name))
			found = parameters[n].name;
	if (found == NULL)
		return ERR_OK;
	return operation_refuse(op, ERR_BAD_REQUEST,
	    "this route takes no body, and this one has %s; put parameters into the query, after a '?'",
	    found);
}

enum err meaning_check_unused_body(struct operation *op, struct bytes body, uint64_t takes)
{
	/* Each name costs a search. */
	if (body.size > UNUSED_BODY_SEARCHED_MAX)
		body.size = UNUSED_BODY_SEARCHED_MAX;
	/* In UTF-16 the search would miss a condition. */
	if (bytes_has(body, '\0'))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "this route takes no body, and this one is not UTF-8");
	return check_unused_text(op, encoding_skip_mark(body), takes);
}
