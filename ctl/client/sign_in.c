#include "ctl/client/sign_in.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/text/base64.h"
#include "ctl/client/background.h"
#include "ctl/client/cluster.h"
#include "ctl/client/credentials.h"
#include "ctl/client/endpoints.h"
#include "ctl/client/oauth.h"
#include "ctl/client/sign_in_file.h"
#include "ctl/io/output.h"

#define CHECK_LASTS_MS 1000
#define RETRY_MS 2000
/* Together they stay below the 20 seconds for which login and logout wait for the lock by default. */
#define RENEWAL_START_MS 3000
#define RENEWAL_ANSWER_MS 15000
#define FIRST_WAIT_MS_MOST 1000
#define MARGIN_MS_MOST 60000
#define LIFETIME_S_MOST 1e9

static struct {
	json_t *sign_in; /* NULL: none */
	json_t *places; /* for each covered address, when it has last shown the right id; 0: it has not */
	const char *mismatch; /* why a stored sign-in for these endpoints is not used */
	bool is_sought, is_in_job, is_trial, is_refused, is_second_try, has_warned;
	unsigned edition;
	struct instant retry_at, awaited_until;
	struct background renewal;
} current;

/* --- the binding --- */

static size_t count_bound_endpoints(const json_t *sign_in)
{
	const json_t *bound;
	size_t count = 0;

	for (size_t i = 0; i < endpoints_count(); i++)
		for (size_t k = 0; json_is_string(bound = doc_at(sign_in, "endpoints", k)); k++)
			if (strcmp(json_string_value(bound), endpoints_at(i)) == 0) {
				count++;
				break;
			}
	return count;
}

/* The CAs that this command trusts: "" for the system's, and null for a file that only libcurl may understand. */
static json_t *describe_trust(void)
{
	const enum option_id id = option_given(OPT_TLS_CA) ? OPT_TLS_CA : OPT_CACERT;
	const struct bytes pem = credentials_pem(id);

	if (pem.size == 0)
		return option_given(id) ? json_null() : json_string("");
	return json_stringn_nocheck((const char *)pem.data, pem.size);
}

static bool has_same_trust(const json_t *sign_in)
{
	json_t *trust = describe_trust();
	const bool same = json_is_string(trust) && json_equal(trust, json_object_get(sign_in, "ca"));

	json_decref(trust);
	return same;
}

static bool has_tls_endpoint(void)
{
	for (size_t i = 0; i < endpoints_count(); i++)
		if (bytes_begins(bytes_text(endpoints_at(i)), bytes_text("https:")))
			return true;
	return false;
}

/* Borrows from `all`. No two sign-ins share an endpoint. */
static json_t *find_bound_sign_in(const json_t *all)
{
	json_t *one;

	for (size_t i = 0; (one = json_array_get(all, i)) != NULL; i++)
		if (count_bound_endpoints(one) > 0)
			return one;
	return NULL;
}

static void adopt_sign_in(json_t *sign_in)
{
	current.edition += strcmp(doc_text(sign_in, "token"), doc_text(current.sign_in, "token")) != 0;
	json_incref(sign_in);
	json_decref(current.sign_in);
	current.sign_in = sign_in;
}

static void begin_with_sign_in(json_t *sign_in)
{
	adopt_sign_in(sign_in);
	json_decref(current.places);
	current.places = json_object();
	for (size_t i = 0; sign_in != NULL && i < endpoints_count(); i++)
		json_object_set_new_nocheck(current.places, endpoints_at(i), json_integer(0));
}

static void seek_sign_in(void)
{
	json_t *all = sign_in_file_read(), *found = find_bound_sign_in(all);

	current.is_sought = true;
	/* Read before the first request, because lock sets it in its own process too. */
	current.is_in_job = getenv("HOLDFAST_LEASE") != NULL;
	if (found != NULL && count_bound_endpoints(found) < endpoints_count())
		current.mismatch =
		    "your sign-in was not made for all these endpoints; run: holdfastctl login";
	else if (found != NULL && has_tls_endpoint() && !has_same_trust(found))
		current.mismatch = "your sign-in was made with another --tls-ca; run: holdfastctl login";
	else if (found != NULL)
		begin_with_sign_in(found);
	json_decref(all);
}

bool sign_in_covers(const char *url)
{
	return json_object_get(current.places, url) != NULL;
}

bool sign_in_has_checked(const char *url)
{
	const struct instant at = { doc_number(current.places, url) };

	return at.ns != 0 && !instant_passed(instant_add(at, span_ms(CHECK_LASTS_MS)), clock_now());
}

bool sign_in_check(const char *url, const char *cluster, struct instant asked)
{
	const bool is_ours = strcmp(cluster, doc_text(current.sign_in, "cluster")) == 0;

	if (!sign_in_covers(url) || *cluster == '\0')
		return false;
	json_integer_set(json_object_get(current.places, url), is_ours ? asked.ns : 0);
	current.mismatch =
	    is_ours ? NULL : "your sign-in was made for another cluster; run: holdfastctl login";
	return is_ours;
}

void sign_in_forget_check(const char *url)
{
	json_integer_set(json_object_get(current.places, url), 0);
}

void sign_in_extend(const char *witness, const char *url)
{
	if (url != NULL && doc_number(current.places, witness) != 0 && !sign_in_covers(url))
		json_object_set_new_nocheck(current.places, url, json_integer(0));
}

/* --- renewal --- */

/* Unverified. NULL if the token has none. */
static json_t *read_claims(const char *token)
{
	const char *dot = strchr(token, '.');
	SCOPED_BUF text = { 0 };
	size_t bad;

	if (dot == NULL)
		return NULL;
	text_base64_decode_leniently(bytes_of(dot + 1, strcspn(dot + 1, ".")), BASE64_LOOSE, &text, &bad);
	return doc_parse(buf_bytes(&text));
}

/* The issuer's clock may differ from ours, so the lifetime counts and not the time of expiry. */
static int64_t read_lifetime_ms(const char *jwt)
{
	json_t *claims = read_claims(jwt);
	double seconds;

	seconds = json_number_value(json_object_get(claims, "exp")) -
		  (doc_has(claims, "iat") ? json_number_value(json_object_get(claims, "iat"))
					  : (double)clock_wall_ms() / 1000);
	json_decref(claims);
	return (int64_t)(MIN(MAX(seconds, 1), LIFETIME_S_MOST) * 1000);
}

/* How long before its expiry a token is renewed. */
static int64_t choose_margin_ms(int64_t lifetime_ms)
{
	return MIN(lifetime_ms / 4, MARGIN_MS_MOST);
}

bool sign_in_take_tokens(json_t *sign_in, const json_t *answer)
{
	const char *jwt = doc_text(answer, "id_token");
	const size_t size = strspn(jwt, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.");
	int64_t ms;

	if (jwt[size] != '\0' || size > TOKEN_BYTES_MOST || strchr(jwt, '.') == NULL)
		return false;
	ms = read_lifetime_ms(jwt);
	json_object_set_new(sign_in, "token", json_string(jwt));
	json_object_set_new(
	    sign_in, "renew_at", json_integer((int64_t)clock_wall_ms() + ms - choose_margin_ms(ms)));
	if (*doc_text(answer, "refresh_token") != '\0')
		json_object_set_new(sign_in, "refresh_token", json_string(doc_text(answer, "refresh_token")));
	return true;
}

static bool is_sign_in_due(const json_t *sign_in)
{
	return (doc_has(sign_in, "renew_at") &&
		   doc_number(sign_in, "renew_at") <= (int64_t)clock_wall_ms()) ||
	       (current.is_refused &&
		   strcmp(doc_text(sign_in, "token"), doc_text(current.sign_in, "token")) == 0);
}

/* Returns whether it has changed the sign-in. */
static bool spend_refresh_token(json_t *sign_in)
{
	const char *const fields[] = { "grant_type", "refresh_token", "refresh_token",
		doc_text(sign_in, "refresh_token"), NULL };
	SCOPED_BUF why = { 0 };
	json_t *answer = oauth_post(
	    sign_in, doc_text(sign_in, "token_endpoint"), fields, span_ms(RENEWAL_ANSWER_MS), &why);
	const bool is_decided = why.size == 0 || strcmp(doc_text(answer, "error"), "invalid_grant") == 0;

	if (why.size == 0 && !sign_in_take_tokens(sign_in, answer))
		buf_append_text(&why, "the issuer returned no new ID token");
	if (why.size > 0 && is_decided)
		json_object_del(sign_in, "refresh_token");
	if (why.size > 0 && !current.has_warned)
		remark("cannot renew your sign-in: %s", buf_text(&why));
	json_decref(answer);
	return is_decided;
}

/* Borrows from `all`. NULL if none is stored with the binding of the current one. It may be from a later login. */
static json_t *find_current_sign_in(const json_t *all)
{
	static const char *const binding[] = { "endpoints", "ca", "cluster" };
	json_t *stored = find_bound_sign_in(all);

	for (size_t i = 0; i < countof(binding); i++)
		if (!json_equal(
			json_object_get(stored, binding[i]), json_object_get(current.sign_in, binding[i])))
			return NULL;
	return stored;
}

/* `has_asked`: this command has just had it renewed. */
static void follow_stored_sign_in(bool has_asked)
{
	const unsigned before = current.edition;
	json_t *all = sign_in_file_read(), *stored = find_current_sign_in(all);

	if (stored != NULL)
		adopt_sign_in(stored);
	else
		json_object_del(current.sign_in, "refresh_token");
	json_decref(all);
	if (current.edition == before)
		return;
	current.is_second_try = current.is_refused && has_asked;
	current.is_refused = current.has_warned = false;
	current.retry_at = clock_now();
}

/*
 * An issuer may accept a refresh token only once, so the file is read under the lock: another command may have been faster.
 * If that one was slow, this one only waits for its result. Otherwise a queue of renewals could keep the lock without end.
 */
static void renew_sign_in(void)
{
	const struct instant last_start = instant_add(clock_now(), span_ms(RENEWAL_START_MS));
	const int lock = sign_in_file_lock(span_ms(RENEWAL_START_MS + RENEWAL_ANSWER_MS));
	json_t *all, *stored;

	if (lock == -1)
		return;
	stored = find_current_sign_in(all = sign_in_file_read());
	if (!instant_passed(last_start, clock_now()) && doc_has(stored, "refresh_token") &&
	    is_sign_in_due(stored) && spend_refresh_token(stored))
		sign_in_file_write(all);
	json_decref(all);
	close(lock);
}

static void collect_renewal(struct instant deadline)
{
	if (current.renewal.pid != 0 && background_finish(&current.renewal, deadline, &current.has_warned))
		follow_stored_sign_in(true);
}

static bool is_token_still_valid(void)
{
	const int64_t margin_ms = choose_margin_ms(read_lifetime_ms(doc_text(current.sign_in, "token")));

	return !current.is_refused &&
	       (int64_t)clock_wall_ms() - margin_ms < doc_number(current.sign_in, "renew_at");
}

/* In a job, a renewal that nobody waits for would outlive its command, and the guard would kill it. */
static bool should_begin_renewal(void)
{
	return sign_in_is_renewable() && is_sign_in_due(current.sign_in) &&
	       instant_passed(current.retry_at, clock_now()) &&
	       !(current.is_in_job && is_token_still_valid());
}

/* It runs in a child and ignores --timeout, because its answer may have the only refresh token that still works. */
static void begin_renewal(void)
{
	background_start(&current.renewal, renew_sign_in);
	current.retry_at = instant_add(clock_now(), span_ms(RETRY_MS));
	current.awaited_until = instant_add(clock_now(), option_span(OPT_TIMEOUT));
}

/*
 * A request that has a valid token may have to renew a lease in time, so it does not wait for the issuer. Only the first one
 * waits a moment, so that a short command usually reports a failure, and leaves no process behind.
 */
static void await_renewal(bool is_first)
{
	const unsigned before = current.edition;
	const int64_t moment_ms = MIN(span_to_ms(option_span(OPT_TIMEOUT)) / 10, FIRST_WAIT_MS_MOST);

	if (!is_token_still_valid())
		collect_renewal(current.awaited_until);
	else if (is_first)
		collect_renewal(instant_add(clock_now(), span_ms(moment_ms)));
	if (current.renewal.pid == 0 && current.edition == before)
		current.retry_at = instant_add(clock_now(), span_ms(RETRY_MS));
}

const char *sign_in_token(void)
{
	const bool is_first = !current.is_sought;

	if (is_first)
		seek_sign_in();
	if (current.sign_in == NULL)
		return NULL;
	collect_renewal(clock_now());
	/* A new login may have stored a token, even if this one cannot be renewed. */
	if (current.renewal.pid == 0 && !current.is_trial &&
	    (is_sign_in_due(current.sign_in) || current.is_second_try))
		follow_stored_sign_in(false);
	if (current.renewal.pid == 0 && should_begin_renewal())
		begin_renewal();
	if (current.renewal.pid != 0)
		await_renewal(is_first);
	return doc_text(current.sign_in, "token");
}

unsigned sign_in_edition(void)
{
	return current.edition;
}

bool sign_in_is_renewable(void)
{
	return !current.is_trial && doc_has(current.sign_in, "refresh_token");
}

void sign_in_note_answer(unsigned edition, bool refused)
{
	if (edition == current.edition && refused)
		current.is_refused = !current.is_second_try;
	else if (edition == current.edition)
		current.is_second_try = false;
}

/* A node tells only admins why it refuses a token, and this one is about to be dropped. */
static const char *explain_failed_trial(void)
{
	static struct buf text;
	json_t *claims =
	    doc_has(current.sign_in, "client_id") ? read_claims(doc_text(current.sign_in, "token")) : NULL;

	buf_clear(&text);
	buf_append_text(&text, "nothing was stored");
	if (claims != NULL) {
		buf_append_text(&text, ". An admin can compare the claims of your ID token with the issuer's "
				       "rules and name_claim: ");
		doc_put(claims, &text);
	}
	json_decref(claims);
	return buf_text(&text);
}

const char *sign_in_advice(void)
{
	if (current.is_trial)
		return explain_failed_trial();
	if (current.mismatch != NULL || current.sign_in == NULL)
		return current.mismatch;
	return current.has_warned && sign_in_is_renewable()
		   ? "try again when the issuer answers, or log in again: holdfastctl login"
		   : "your sign-in has ended; log in again: holdfastctl login. To use a certificate instead: "
		     "holdfastctl logout";
}

/* --- login and logout --- */

void sign_in_try(json_t *sign_in)
{
	current.is_sought = true;
	current.is_trial = sign_in != NULL;
	if (sign_in != NULL) {
		json_t *endpoints = json_array();

		for (size_t i = 0; i < endpoints_count(); i++)
			json_array_append_new(endpoints, json_string(endpoints_at(i)));
		json_object_update_new(sign_in, json_pack("{sososs}", "endpoints", endpoints, "ca",
						    describe_trust(), "cluster", cluster_id()));
	}
	begin_with_sign_in(sign_in);
}

size_t sign_in_replace(json_t *successor)
{
	const int lock = sign_in_file_lock(span_ms(2 * span_to_ms(option_span(OPT_TIMEOUT))));
	size_t count = 0;
	json_t *all;

	if (lock == -1)
		quit(EXIT_FAILED, "another holdfastctl keeps your sign-ins locked; try again");
	all = sign_in_file_read();
	for (size_t i = json_array_size(all); i-- > 0;)
		if (count_bound_endpoints(json_array_get(all, i)) > 0)
			count += json_array_remove(all, i) == 0;
	if (successor != NULL)
		json_array_append(all, successor);
	sign_in_file_write(all);
	json_decref(all);
	close(lock);
	return count;
}
