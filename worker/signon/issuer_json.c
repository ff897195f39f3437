#include "worker/signon/issuer_json.h"

#include "common/net/pem.h"
#include "common/text/json_doc.h"
#include "common/text/text.h"
#include "worker/signon/issuer_url.h"
#include "worker/signon/jwt.h"
#include "worker/signon/keys.h"

#define TEXT_BYTES_MAX ISSUER_URL_BYTES_MAX
#define CLAIMS_DEPTH_MAX 8
#define DEFAULT_SCOPES "openid"

struct issuer_draft {
	json_t *object;
	struct buf *why;
	struct kv_issuer is;
	struct buf keys, ca, scopes, rules; /* `is` borrows from these and from the object */
};

/* Returns false. */
static bool refuse_member(struct issuer_draft *d, const char *name, const char *problem)
{
	buf_printf(d->why, "%s %s", name, problem);
	return false;
}

/* A blank at either end comes from pasting, and would match no token. */
static bool is_clean_text(struct bytes text)
{
	for (size_t i = 0; i < text.size; i++)
		if (text.data[i] < ' ' || text.data[i] == 0x7f)
			return false;
	return text.size > 0 && text.size <= TEXT_BYTES_MAX && text_trim(text).size == text.size;
}

/* Leaves *out as it is if the member is absent. */
static bool take_text_member(struct issuer_draft *d, const char *name, struct bytes *out)
{
	if (!doc_has(d->object, name))
		return true;
	*out = jwt_text(d->object, name);
	return is_clean_text(*out) ||
	       refuse_member(d, name,
		   "must be a string of 1 to 2048 bytes, without control characters or blanks around it");
}

static bool take_issuer_texts(struct issuer_draft *d)
{
	struct kv_issuer *is = &d->is;

	if (!take_text_member(d, "issuer", &is->url) || !take_text_member(d, "audience", &is->audience) ||
	    !take_text_member(d, "name_claim", &is->name_claim) ||
	    !take_text_member(d, "keys_url", &is->keys_url) ||
	    !take_text_member(d, "client_id", &is->client_id))
		return false;
	if (is->url.size == 0)
		return refuse_member(d, "issuer",
		    "is missing: it is the claim iss of the tokens, such as https://id.example.com");
	if (is->audience.size == 0)
		return refuse_member(
		    d, "audience", "is missing: it is the claim aud of the tokens, and names this cluster");
	if (is->client_id.size > 0 && !bytes_equal(is->client_id, is->audience))
		return refuse_member(
		    d, "client_id", "must equal audience, because people send their ID token");
	return true;
}

/* --- where the keys come from --- */

static bool take_given_keys(struct issuer_draft *d)
{
	const json_t *set = json_object_get(d->object, "keys");
	struct buf usable = { 0 };
	size_t count;
	const char *problem = keys_from_set(set, &usable, &count);

	buf_free(&usable);
	if (problem == NULL && count == 0)
		problem =
		    "has no key for signatures: RSA of 2048 to 8192 bits, P-256, P-384, P-521 or Ed25519";
	doc_put(set, &d->keys);
	d->is.keys = buf_bytes(&d->keys);
	return problem == NULL || refuse_member(d, "keys", problem);
}

static bool take_issuer_ca(struct issuer_draft *d)
{
	struct buf damage = { 0 };
	const bool good =
	    pem_read(jwt_text(d->object, "ca"), &d->ca, &damage) && keys_are_certificates(buf_bytes(&d->ca));

	d->is.ca = buf_bytes(&d->ca);
	if (!good)
		refuse_member(d, "ca", "must be a string with certificates in PEM format, and no key");
	if (damage.size > 0)
		buf_printf(d->why, "; %s", buf_text(&damage));
	buf_free(&damage);
	return good;
}

static bool take_key_source(struct issuer_draft *d)
{
	const struct kv_issuer *is = &d->is;
	const bool has_keys = doc_has(d->object, "keys");

	if (has_keys && is->keys_url.size > 0)
		return refuse_member(d, "keys_url", "and keys exclude each other");
	if (is->keys_url.size > 0 && issuer_url_judge(is->keys_url) == URL_UNSAFE)
		return refuse_member(
		    d, "keys_url", "must be an https URL, or an http URL of a loopback address");
	if ((is->client_id.size > 0 || (!has_keys && is->keys_url.size == 0)) &&
	    (issuer_url_judge(is->url) == URL_UNSAFE || bytes_has(is->url, '?')))
		return refuse_member(d, "issuer",
		    "must be an https URL without a query, or an http URL of a loopback address; any "
		    "other needs keys or keys_url, and no client_id");
	return (!has_keys || take_given_keys(d)) && (!doc_has(d->object, "ca") || take_issuer_ca(d));
}

static bool take_scopes(struct issuer_draft *d)
{
	const json_t *list = json_object_get(d->object, "scopes");
	bool has_openid = false;

	if (!doc_has(d->object, "scopes"))
		return true;
	if (d->is.client_id.size == 0)
		return refuse_member(d, "scopes", "needs client_id");
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *scope = json_array_get(list, i);
		const struct bytes text = bytes_of(json_string_value(scope), json_string_length(scope));

		if (!is_clean_text(text) || bytes_has(text, ' '))
			return refuse_member(
			    d, "scopes", "must have each scope as a string of its own, without blanks");
		has_openid |= bytes_equal(text, bytes_text("openid"));
		buf_append_text(&d->scopes, i > 0 ? " " : "");
		buf_append(&d->scopes, text);
	}
	d->is.scopes = buf_bytes(&d->scopes);
	return has_openid || refuse_member(d, "scopes", "must be a list that has \"openid\"");
}

/* --- rules --- */

/* Returns NULL, or what is wrong. */
/* NOLINTNEXTLINE(misc-no-recursion): the depth is limited */
static const char *check_rule_claims(json_t *claims, unsigned depth)
{
	const char *problem = NULL;

	if (json_object_size(claims) == 0 || depth > CLAIMS_DEPTH_MAX)
		return "claims must be an object that is not empty, such as {\"groups\": \"ops\"}, and so "
		       "must each object in it, up to 8 deep";
	for (void *i = json_object_iter(claims); i != NULL && problem == NULL;
	    i = json_object_iter_next(claims, i)) {
		json_t *value = json_object_iter_value(i);

		if (json_is_object(value))
			problem = check_rule_claims(value, depth + 1);
		else if (json_is_array(value))
			problem = "claims must have one value for each claim; for several values, write "
				  "several rules";
		else if (!json_is_boolean(value) && !json_is_integer(value) &&
			 !is_clean_text(bytes_of(json_string_value(value), json_string_length(value))))
			problem = "claims must have whole numbers, true, false, objects, or strings of 1 to "
				  "2048 bytes without control "
				  "characters or blanks around them";
	}
	return problem;
}

static const char *check_rule(json_t *rule)
{
	json_t *claims = json_object_get(rule, "claims");
	const struct bytes principal = jwt_text(rule, "principal");
	const char *problem = check_rule_claims(claims, 1);

	if (problem != NULL)
		return problem;
	if (json_object_size(claims) == (size_t)doc_has(claims, "iss") + doc_has(claims, "aud"))
		return "claims needs a claim other than iss and aud, which every token of the issuer has";
	if (!json_is_null(json_object_get(rule, "principal")) &&
	    (!kv_user_name_is_valid(principal) || bytes_equal(principal, bytes_text(KV_ANONYMOUS))))
		return "principal must be the name of a principal other than " KV_ANONYMOUS
		       ", or null to refuse the token";
	return json_object_size(rule) > 2 ? "claims and principal are all that a rule may have" : NULL;
}

static bool take_rules(struct issuer_draft *d)
{
	const json_t *list = json_object_get(d->object, "rules");
	const char *problem = NULL;

	if (!json_is_array(list))
		return refuse_member(d, "rules",
		    "must be a list, such as [{\"claims\": {\"groups\": \"ops\"}, \"principal\": "
		    "\"operators\"}]");
	for (size_t i = 0; i < json_array_size(list) && problem == NULL; i++) {
		json_t *rule = json_array_get(list, i);
		char *claims;

		if ((problem = check_rule(rule)) != NULL) {
			buf_printf(d->why, "rules[%zu].%s", i, problem);
			continue;
		}
		/* In another order it is the same rule, and must end no verdict. */
		claims = json_dumps(json_object_get(rule, "claims"), JSON_COMPACT | JSON_SORT_KEYS);
		kv_rule_put(
		    &d->rules, &(struct kv_rule){ bytes_text(claims), jwt_text(rule, "principal"), 0 });
		free(claims);
	}
	d->is.rules = buf_bytes(&d->rules);
	return problem == NULL;
}

bool issuer_from_json(json_t *object, struct buf *out, struct buf *why)
{
	struct issuer_draft d = { object, why, .is.name_claim = bytes_text("sub") };
	const size_t before = out->size;
	bool good = take_issuer_texts(&d) && take_key_source(&d) && take_scopes(&d) && take_rules(&d);

	if (good)
		kv_issuer_put(out, &d.is);
	if (out->size - before > KV_ISSUER_BYTES_MAX) {
		buf_printf(why, "rules, keys and ca have %zu bytes with the rest, the limit is %zu",
		    out->size - before, KV_ISSUER_BYTES_MAX);
		good = false;
	}
	buf_free(&d.keys);
	buf_free(&d.ca);
	buf_free(&d.scopes);
	buf_free(&d.rules);
	return good;
}

/* --- the other way --- */

json_t *issuer_list_scopes(const struct kv_issuer *is)
{
	char *text = is->scopes.size > 0 ? bytes_dup_text(is->scopes) : xstrdup(DEFAULT_SCOPES);
	json_t *list = json_array();

	for (char *rest = text, *scope; (scope = strsep(&rest, " ")) != NULL;)
		json_array_append_new(list, json_string(scope));
	free(text);
	return list;
}

static void set_unless_empty(json_t *object, const char *name, struct bytes text)
{
	if (text.size > 0)
		doc_set_bytes(object, name, text);
}

json_t *issuer_to_json(const struct kv_issuer *is)
{
	json_t *object = json_object(), *rules = json_array();
	struct kv_rule rule;

	doc_set_bytes(object, "name", is->name);
	doc_set_bytes(object, "issuer", is->url);
	doc_set_bytes(object, "audience", is->audience);
	doc_set_bytes(object, "name_claim", is->name_claim);
	set_unless_empty(object, "keys_url", is->keys_url);
	if (is->keys.size > 0)
		json_object_set_new(object, "keys", jwt_parse_object(is->keys));
	set_unless_empty(object, "ca", is->ca);
	set_unless_empty(object, "client_id", is->client_id);
	if (is->scopes.size > 0)
		json_object_set_new(object, "scopes", issuer_list_scopes(is));
	for (struct reader r = reader_of(is->rules); r.left > 0 && kv_rule_get(&r, &rule);) {
		json_t *one = json_object();

		json_object_set_new(one, "claims", jwt_parse_object(rule.claims));
		if (rule.principal.size > 0)
			doc_set_bytes(one, "principal", rule.principal);
		else
			json_object_set_new(one, "principal", json_null());
		json_array_append_new(rules, one);
	}
	json_object_set_new(object, "rules", rules);
	return object;
}
