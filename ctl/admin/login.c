/* The commands login, logout and whoami. */
#include <string.h>

#include "ctl/admin/device_flow.h"
#include "ctl/admin/grant_words.h"
#include "ctl/client/cluster.h"
#include "ctl/client/bearer.h"
#include "ctl/client/endpoints.h"
#include "ctl/client/failover.h"
#include "ctl/client/oauth.h"
#include "ctl/client/sign_in.h"
#include "ctl/command.h"
#include "ctl/io/byline.h"
#include "ctl/io/input.h"
#include "ctl/io/password.h"

/* --- whoami --- */

static void print_caller(const json_t *me)
{
	SCOPED_BUF name = { 0 }, roles = { 0 }, grants = { 0 };

	doc_bytes(me, "name", &name);
	grant_words_put_roles(me, &roles);
	grant_words_put_all(me, &grants);
	output_fact("principal", buf_text(&name));
	if (doc_has(me, "by_issuer")) {
		byline_name_author(me, &name);
		printf("%-*s %s\n", OUTPUT_LABEL_COLUMNS, "person", buf_text(&name));
	}
	output_fact("credential", doc_text(me, "credential"));
	if (strcmp(doc_text(me, "credential"), "token") == 0 ||
	    strcmp(doc_text(me, "credential"), "jwt") == 0)
		output_fact("expires", doc_has(me, "expires") ? doc_text(me, "expires") : "never");
	output_fact("admin", doc_is(me, "admin") ? "yes" : "no");
	output_fact("roles", buf_text(&roles));
	output_fact("permissions", buf_text(&grants));
	output_fact("sees authors", doc_is(me, "sees_authors") ? "yes" : "no");
	output_flush(stdout);
	if (!doc_is(me, "access_control"))
		remark("access control is off, so every client may do everything");
}

static json_t *fetch_caller(void)
{
	struct query q = query_new("GET", "/v1/whoami");

	return failover_ask(&q);
}

/* Takes the document. */
static int report_caller(json_t *me)
{
	if (option_wants_json())
		doc_print(stdout, me);
	else
		print_caller(me);
	json_decref(me);
	return EXIT_OK;
}

int command_whoami(const struct call *call)
{
	(void)call;
	output_require();
	return report_caller(fetch_caller());
}

/* --- login and logout --- */

static struct query query_sign_in(void)
{
	struct query q = query_new("GET", "/v1/sign-in");

	q.untimed = true;
	return q;
}

static const json_t *choose_issuer(const json_t *offer, const char *name)
{
	struct buf names = { 0 };
	const json_t *one;

	for (size_t i = 0; (one = doc_at(offer, "issuers", i)) != NULL; i++)
		if (name != NULL ? strcmp(name, doc_text(one, "name")) == 0
				 : doc_at(offer, "issuers", 1) == NULL)
			return one;
	for (size_t i = 0; (one = doc_at(offer, "issuers", i)) != NULL; i++)
		buf_printf(&names, " %s", doc_text(one, "name"));
	if (names.size == 0)
		quit(EXIT_ABSENT,
		    "the cluster has no issuer with a client_id; for a password, add --user NAME");
	quit(name != NULL ? EXIT_ABSENT : EXIT_USAGE, "name one of these issuers:%s", buf_text(&names));
}

/* Each node asks the issuer for its endpoints by itself, so one may lack what the next has. The caller owns the result. */
static json_t *fetch_sign_in_offer(const char *name)
{
	const size_t last = failover_position() + endpoints_count() - 1;

	for (;;) {
		struct query q = query_sign_in();
		json_t *offer = failover_ask(&q);

		if (doc_has(choose_issuer(offer, name), "token_endpoint") || failover_position() >= last)
			return offer;
		json_decref(offer);
		failover_move_on();
	}
}

static json_t *sign_in_at_issuer(const char *name)
{
	json_t *ca = input_authorities(option_text(OPT_ISSUER_CA)), *offer, *sign_in;
	const json_t *issuer = choose_issuer(offer = fetch_sign_in_offer(name), name);

	if (!doc_has(issuer, "token_endpoint") || !doc_has(issuer, "device_authorization_endpoint"))
		quit(EXIT_FAILED, "%s %s", doc_text(issuer, "name"),
		    doc_has(issuer, "token_endpoint")
			? "does not offer the device flow; put one of its tokens in a file for --token-file"
			: "has not told the node its endpoints; an admin can see why with: holdfastctl "
			  "issuer list");
	sign_in = json_pack("{ssssso*}", "client_id", doc_text(issuer, "client_id"), "token_endpoint",
	    doc_text(issuer, "token_endpoint"), "issuer_ca", ca);
	device_flow_run(issuer, sign_in);
	json_decref(offer);
	return sign_in;
}

/* etcd's gateway does not answer as failover.h expects, so another request finds a node first. */
static json_t *sign_in_with_password(const char *user)
{
	struct query look = query_sign_in(), q = query_new("POST", "/v3/auth/authenticate");
	struct verdict v;
	json_t *sign_in;
	struct trip *t;

	if (strchr(user, ':') != NULL && !option_given(OPT_PASSWORD_FILE))
		quit(EXIT_USAGE,
		    "login takes no password in --user, because ps would show it; try --password-file");
	if ((v = failover_try(&look)).status == EXIT_UNAVAILABLE)
		verdict_require(&v);
	query_json(&q, json_pack("{ssso}", "name", user, "password",
			   option_given(OPT_PASSWORD_FILE) ? password_of_option() : password_ask()));
	trip_finish(t = trip_start(v.trip->url, &q, q.timeout));
	if (t->status != 200 || *doc_text(trip_json(t), "token") == '\0')
		quit(t->status == 0 || t->status >= 500 ? EXIT_UNAVAILABLE : EXIT_DENIED,
		    "cannot log in at %s: %s", t->url, trip_problem(t));
	sign_in = json_pack("{ss}", "token", doc_text(trip_json(t), "token"));
	trip_free(t);
	query_free(&q);
	verdict_free(&v);
	return sign_in;
}

static void examine_login_endpoint(const char *url)
{
	const bool is_local = bytes_begins(bytes_text(url), bytes_text("unix:"));

	if (is_local && url[strlen("unix:")] != '/')
		quit(EXIT_USAGE, "a sign-in is bound to its endpoints, so %s needs an absolute path", url);
	if (!is_local && !oauth_url_is_safe(url))
		remark("warning: %s has no TLS, so others on the network can steal your sign-in", url);
}

int command_login(const struct call *call)
{
	const bool is_overridden = bearer_is_given();
	json_t *sign_in, *me;

	option_exclude(OPT_USER, OPT_ISSUER_CA);
	if (option_given(OPT_USER) ? call->words[0] != NULL : option_given(OPT_PASSWORD_FILE))
		quit(EXIT_USAGE, "give either an ISSUER, or --user and perhaps --password-file");
	output_require();
	for (size_t i = 0; i < endpoints_count(); i++)
		examine_login_endpoint(endpoints_at(i));
	bearer_ignore_given();
	sign_in_try(NULL);
	sign_in = option_given(OPT_USER) ? sign_in_with_password(option_text(OPT_USER))
					 : sign_in_at_issuer(call->words[0]);
	if (*cluster_id() == '\0')
		quit(EXIT_UNAVAILABLE, "the node belongs to no cluster yet; nothing was stored");
	sign_in_try(sign_in);
	me = fetch_caller();
	sign_in_replace(sign_in);
	json_decref(sign_in);
	if (is_overridden)
		remark(
		    "warning: the token from HOLDFAST_TOKEN or a token file is used instead, as long as it "
		    "is set");
	return report_caller(me);
}

int command_logout(const struct call *call)
{
	const size_t count = sign_in_replace(NULL);

	(void)call;
	return doc_report(json_pack("{sI}", "deleted", (json_int_t)count), "%s",
	    count > 0 ? "logged out" : "you were not logged in at these endpoints");
}
