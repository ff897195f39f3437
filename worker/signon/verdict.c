#include "worker/signon/verdict.h"

#include <stdio.h>

#include "worker/signon/jwt.h"
#include "worker/signon/keys.h"

/* A token is often used the moment it is made, and the issuer's clock may be ahead. */
#define EARLY_MS_MAX 60000
#define TWO_TO_63 9223372036854775808.0

struct trial {
	struct verdict *verdict;
	struct jwt token;
	uint64_t wall_ms;
	struct signon_signer signer;
	struct kv_issuer issuer; /* without a name, the token is etcd's */
	struct kv_bearer bearer;
	struct kv_person person;
	json_t *
	    sets; /* by the address of an array among the claims: an object with its elements, by their spellings */
	struct buf spelling;
};

/* Returns false. */
__attribute__((format(printf, 3, 4))) static bool end_trial(
    struct trial *t, enum verdict_kind kind, const char *format, ...)
{
	char text[512];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	buf_append_text(&t->verdict->why, text);
	t->verdict->kind = kind;
	return false;
}

/* --- the issuer --- */

static bool is_json_text(const json_t *value, struct bytes text)
{
	return json_is_string(value) &&
	       bytes_equal(bytes_of(json_string_value(value), json_string_length(value)), text);
}

static bool names_audience(const json_t *claim, struct bytes audience)
{
	for (size_t i = 0; i < json_array_size(claim); i++)
		if (is_json_text(json_array_get(claim, i), audience))
			return true;
	return is_json_text(claim, audience);
}

/* Only a token that is for no issuer can be etcd's. */
static bool choose_signer(struct trial *t, struct bytes signers)
{
	struct reader list = reader_of(signers);
	struct signon_signer signer;
	struct kv_issuer issuer;
	size_t with_url = 0, with_both = 0;

	while (signon_next_signer(&list, &signer, &issuer)) {
		const bool has_url =
		    issuer.name.size > 0 && is_json_text(json_object_get(t->token.claims, "iss"), issuer.url);
		const bool has_both =
		    has_url && names_audience(json_object_get(t->token.claims, "aud"), issuer.audience);

		with_url += has_url;
		with_both += has_both;
		if (has_both || (issuer.name.size == 0 && with_both == 0)) {
			t->signer = signer;
			t->issuer = issuer;
		}
	}
	if (with_both > 1)
		return end_trial(t, JWT_REFUSED, "its claim aud has the audiences of several issuers");
	if (t->signer.issuer.size == 0)
		return end_trial(t, JWT_REFUSED,
		    with_url > 0 ? "its claim aud does not have the audience of its issuer"
				 : "its claim iss matches no configured issuer");
	t->verdict->issuer = t->person.issuer = t->issuer.name;
	return true;
}

/* --- times --- */

static uint64_t saturate_number(double number)
{
	return number >= TWO_TO_63 ? UINT64_MAX : number > 0 ? (uint64_t)number : 0;
}

/* Leaves *ms as it is if the claim is absent. */
static bool read_time_claim(struct trial *t, const char *name, uint64_t *ms)
{
	const json_t *claim = json_object_get(t->token.claims, name);

	if (claim != NULL && !json_is_number(claim))
		return end_trial(t, JWT_REFUSED, "its claim %s is not a number", name);
	if (claim != NULL)
		*ms = saturate_number(json_number_value(claim) * 1000);
	return true;
}

/* This comes before the signature, so that an old token makes nobody ask for its old key. */
static bool check_expiry(struct trial *t)
{
	t->bearer.expires_ms = UINT64_MAX;
	if (t->issuer.name.size > 0 && json_object_get(t->token.claims, "exp") == NULL)
		return end_trial(t, JWT_REFUSED, "it has no claim exp");
	return read_time_claim(t, "exp", &t->bearer.expires_ms) &&
	       (t->wall_ms < t->bearer.expires_ms || end_trial(t, JWT_EXPIRED, "it has expired"));
}

static bool check_beginning(struct trial *t)
{
	uint64_t begins_ms = 0;

	return read_time_claim(t, "nbf", &begins_ms) &&
	       (begins_ms <= t->wall_ms + (t->issuer.name.size > 0 ? EARLY_MS_MAX : 0) ||
		   end_trial(t, JWT_UNWANTED, "it is not valid yet (nbf)"));
}

/* --- the signature --- */

/* Of the header only alg and kid count, and they only choose among the signer's keys. */
static bool check_signature(struct trial *t)
{
	const struct algorithm *algorithm = algorithm_find(jwt_text(t->token.header, "alg"));
	const struct bytes id = jwt_text(t->token.header, "kid");
	struct reader keys = reader_of(t->signer.keys);
	bool knows_key = t->issuer.name.size == 0;
	struct signon_key key;

	if (algorithm == NULL)
		return end_trial(t, JWT_REFUSED,
		    "its alg is none of RS256, PS256 and ES256, their longer forms, and EdDSA");
	while (signon_next_key(&keys, &key)) {
		const bool is_named = id.size > 0 && bytes_equal(id, key.id);

		knows_key |= is_named;
		if ((is_named || id.size == 0 || key.id.size == 0) && key_fits(&key, algorithm) &&
		    key_verifies(&key, algorithm, t->token.signed_part, buf_bytes(&t->token.signature))) {
			t->bearer.key = key.fingerprint;
			return true;
		}
	}
	if (knows_key)
		return end_trial(t, JWT_REFUSED, "its signature or its alg does not fit the key");
	return end_trial(t, JWT_NEEDS_KEYS,
	    t->signer.has_keys ? "no key of its issuer has signed it"
			       : "this node does not have the keys of its issuer");
}

/* --- who it is --- */

/* Many providers let people enter any address. */
static const json_t *find_proven_claim(const json_t *claims, const char *name)
{
	if (strcmp(name, "email") == 0 && !json_is_true(json_object_get(claims, "email_verified")))
		return NULL;
	return json_object_get(claims, name);
}

/* Is `text` a string such as "42" or "true", and `value` that integer or boolean? */
static bool spells_value(const json_t *text, const json_t *value)
{
	char digits[32];

	if (json_is_boolean(value))
		return is_json_text(text, bytes_text(json_is_true(value) ? "true" : "false"));
	if (!json_is_integer(value))
		return false;
	snprintf(digits, sizeof(digits), "%" JSON_INTEGER_FORMAT, json_integer_value(value));
	return is_json_text(text, bytes_text(digits));
}

static bool is_wanted_value(const json_t *wanted, const json_t *claim, bool refuses)
{
	return json_equal(wanted, claim) ||
	       (refuses && (spells_value(wanted, claim) || spells_value(claim, wanted)));
}

static int add_to_spelling(const char *text, size_t size, void *to)
{
	buf_append(to, bytes_of(text, size));
	return 0;
}

/* Equal values are spelt alike, and others differently: as JSON, but a string without its escapes and its closing quote. */
static void spell_value(const json_t *value, struct buf *to)
{
	if (json_is_string(value)) {
		buf_append_text(to, "\"");
		buf_append(to, bytes_of(json_string_value(value), json_string_length(value)));
	} else {
		json_dump_callback(
		    value, add_to_spelling, to, JSON_ENCODE_ANY | JSON_COMPACT | JSON_SORT_KEYS);
	}
}

static const json_t *get_set_of_array(struct trial *t, const json_t *array)
{
	const uintptr_t address = (uintptr_t)array;
	json_t *set = json_object_getn(t->sets, (const char *)&address, sizeof(address));

	if (set != NULL)
		return set;
	set = json_object();
	for (size_t i = 0; i < json_array_size(array); i++) {
		buf_clear(&t->spelling);
		spell_value(json_array_get(array, i), &t->spelling);
		json_object_setn_nocheck(
		    set, (const char *)t->spelling.data, t->spelling.size, json_array_get(array, i));
	}
	json_object_setn_new_nocheck(t->sets, (const char *)&address, sizeof(address), set);
	return set;
}

/* An issuer may have thousands of rules, and a person as many groups. So the wanted value is looked up, as it is and with or without a
 * quote before it. Only those two can match. */
static bool has_wanted_element(struct trial *t, const json_t *wanted, const json_t *array, bool refuses)
{
	const json_t *set = get_set_of_array(t, array);

	buf_clear(&t->spelling);
	buf_append_text(&t->spelling, json_is_string(wanted) ? "" : "\"");
	spell_value(wanted, &t->spelling);
	for (size_t skipped = 0; skipped <= 1; skipped++)
		if (is_wanted_value(wanted,
			json_object_getn(
			    set, (const char *)t->spelling.data + skipped, t->spelling.size - skipped),
			refuses))
			return true;
	return false;
}

/* A rule that refuses matches in doubt too, since a later one may admit. The depth of a rule is limited (issuer_json.c). */
/* NOLINTNEXTLINE(misc-no-recursion) */
static bool do_claims_match(struct trial *t, json_t *wanted, const json_t *claims, bool refuses)
{
	for (void *i = json_object_iter(wanted); i != NULL; i = json_object_iter_next(wanted, i)) {
		const char *name = json_object_iter_key(i);
		const json_t *claim =
		    refuses ? json_object_get(claims, name) : find_proven_claim(claims, name);
		json_t *value = json_object_iter_value(i);
		const bool matches = json_is_array(claim)    ? has_wanted_element(t, value, claim, refuses)
				     : json_is_object(value) ? do_claims_match(t, value, claim, refuses)
							     : is_wanted_value(value, claim, refuses);

		if (!matches)
			return false;
	}
	return json_object_size(wanted) > 0;
}

static bool apply_rules(struct trial *t)
{
	struct reader rules = reader_of(t->issuer.rules);
	struct kv_rule rule;

	for (size_t place = 1; rules.left > 0 && kv_rule_get(&rules, &rule); place++) {
		json_t *wanted = jwt_parse_object(rule.claims);
		const bool matches = do_claims_match(t, wanted, t->token.claims, rule.number == 0);

		json_decref(wanted);
		if (!matches)
			continue;
		if (rule.number == 0)
			return end_trial(
			    t, JWT_UNWANTED, "it matches rules[%zu], which has no principal", place - 1);
		t->verdict->rule = place;
		t->verdict->principal = rule.principal;
		t->bearer.principal = rule.number;
		t->person.stamp = t->issuer.stamp;
		return true;
	}
	return end_trial(t, JWT_UNWANTED, "no rule matches its claims%s",
	    json_object_get(t->token.claims, "email") != NULL &&
		    find_proven_claim(t->token.claims, "email") == NULL
		? "; its email does not count, because email_verified is not true"
		: "");
}

/* JSON has made sure that the name is UTF-8, in which the controls U+0080 to U+009F begin with 0xc2. */
static bool is_person_name(struct bytes name)
{
	for (size_t i = 0; i < name.size; i++)
		if (name.data[i] < ' ' || name.data[i] == 0x7f ||
		    (name.data[i] == 0xc2 && name.data[i + 1] < 0xa0))
			return false;
	return name.size > 0 && name.size <= KV_USER_NAME_BYTES_MAX;
}

static bool read_person_name(struct trial *t, struct bytes claim)
{
	char *name = bytes_dup_text(claim);
	const bool is_unproven =
	    json_object_get(t->token.claims, name) != find_proven_claim(t->token.claims, name);
	const bool is_missing = json_object_get(t->token.claims, name) == NULL;

	t->person.name = jwt_text(t->token.claims, name);
	free(name);
	if (is_missing)
		return end_trial(t, JWT_UNWANTED, "it lacks the claim %.*s, which must name its holder",
		    (int)claim.size, (const char *)claim.data);
	if (is_unproven)
		return end_trial(
		    t, JWT_UNWANTED, "its email cannot be its name, because email_verified is not true");
	return is_person_name(t->person.name) ||
	       end_trial(t, JWT_UNWANTED,
		   "its claim %.*s must be a string of 1 to %d bytes without control characters",
		   (int)claim.size, (const char *)claim.data, KV_USER_NAME_BYTES_MAX);
}

static bool read_etcd_claims(struct trial *t)
{
	const json_t *revision = json_object_get(t->token.claims, "revision");

	t->person.stamp = saturate_number(json_number_value(revision));
	if (!json_is_number(revision))
		return end_trial(t, JWT_UNWANTED, "its claim revision is not a number");
	return read_person_name(t, bytes_text("username"));
}

static void accept_trial(struct trial *t)
{
	struct buf person = { 0 }, credential = { 0 };

	kv_person_put(&person, &t->person);
	t->bearer.person = buf_bytes(&person);
	wire_put_u8(&credential, CREDENTIAL_JWT);
	kv_bearer_put(&credential, &t->bearer);
	t->verdict->kind = JWT_ACCEPTED;
	t->verdict->credential = blob_new(buf_bytes(&credential));
	buf_free(&person);
	buf_free(&credential);
}

void verdict_reach(struct verdict *v, struct bytes signers, struct bytes token, uint64_t wall_ms)
{
	struct trial t = { .verdict = v, .wall_ms = wall_ms, .sets = json_object() };
	const char *problem = jwt_parse(token, &t.token);

	if (problem != NULL)
		end_trial(&t, JWT_REFUSED, "%s", problem);
	else if (choose_signer(&t, signers) && check_expiry(&t) && check_signature(&t) &&
		 check_beginning(&t) &&
		 (t.issuer.name.size > 0 ? read_person_name(&t, t.issuer.name_claim) && apply_rules(&t)
					 : read_etcd_claims(&t)))
		accept_trial(&t);
	json_decref(t.sets);
	buf_free(&t.spelling);
	jwt_fini(&t.token);
}

void verdict_fini(struct verdict *v)
{
	blob_unref(v->credential);
	buf_free(&v->why);
	*v = (struct verdict){ 0 };
}

/* --- later --- */

static bool lacks_key(const struct signon_signer *signer, uint64_t fingerprint)
{
	struct signon_key key;

	for (struct reader keys = reader_of(signer->keys); signon_next_key(&keys, &key);)
		if (key.fingerprint == fingerprint)
			return false;
	return signer->has_keys;
}

enum verdict_standing verdict_review(struct bytes signers, struct bytes credential)
{
	struct signon_signer signer;
	struct kv_issuer issuer;
	struct kv_bearer bearer;
	struct kv_person person;

	if (!kv_credential_bearer(credential, &bearer, &person))
		return VERDICT_VOID;
	for (struct reader list = reader_of(signers); signon_next_signer(&list, &signer, &issuer);) {
		if (!bytes_equal(issuer.name, person.issuer))
			continue;
		if (issuer.name.size > 0 && issuer.stamp != person.stamp)
			return VERDICT_OUTDATED;
		return lacks_key(&signer, bearer.key) ? VERDICT_VOID : VERDICT_HOLDS;
	}
	return VERDICT_VOID;
}
