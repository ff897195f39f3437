#include "ctl/client/verdict.h"

#include <string.h>
#include <unistd.h>

#include "ctl/client/bearer.h"
#include "ctl/client/sign_in.h"

/* The errors of the API that have a status or a piece of advice of their own. */
static const struct refusal {
	const char *code;
	enum exit_status status;
	const char *advice;
} refusals[] = {
	{ "not_found", EXIT_ABSENT, NULL },
	{ "no_lease", EXIT_ABSENT, NULL },
	{ "no_role", EXIT_ABSENT, "try: holdfastctl role list" },
	{ "no_principal", EXIT_ABSENT, "try: holdfastctl access list" },
	{ "not_granted", EXIT_ABSENT, "try: holdfastctl access show NAME, or holdfastctl role list" },
	{ "no_issuer", EXIT_ABSENT, "try: holdfastctl issuer list" },
	{ "no_quota", EXIT_ABSENT, "try: holdfastctl quota list" },
	{ "quota", EXIT_FAILED, "delete keys, or ask an admin for more; see: holdfastctl quota list" },
	{ "condition", EXIT_CONDITION,
	    "the revision of a key is \"modify\" in: holdfastctl get KEY -o json" },
	{ "fence", EXIT_CONDITION, "the fence comes from --fence or HOLDFAST_FENCE" },
	{ "not_holder", EXIT_CONDITION, "try: holdfastctl locks show NAME" },
	{ "held", EXIT_CONDITION, "try a longer --wait" },
	{ "unauthenticated", EXIT_DENIED, "name a valid token with --token-file or HOLDFAST_TOKEN" },
	{ "forbidden", EXIT_DENIED, NULL },
	{ "compacted", EXIT_COMPACTED, NULL },
	{ "no_admin", EXIT_FAILED, "try: holdfastctl access set NAME --admin" },
	{ "id_in_use", EXIT_FAILED, "if that member is permanently lost, add --replace" },
	{ "unreachable", EXIT_FAILED, "start the node first, and give its peer address" },
	{ "no_quorum", EXIT_FAILED, "try: holdfastctl status" },
	{ NULL, EXIT_FAILED, NULL },
};

static const struct refusal *find_refusal(struct trip *t)
{
	const struct refusal *r = refusals;

	while (r->code != NULL && strcmp(r->code, doc_text(trip_json(t), "code")) != 0)
		r++;
	return r;
}

enum exit_status verdict_judge_trip(struct trip *t)
{
	bool passing = t->status >= 500 || t->status == 408 || t->status == 429;

	if (t->fault != FAULT_NONE || *trip_header(t, "Holdfast-Revision") == '\0')
		return EXIT_UNAVAILABLE;
	if (t->status / 100 == 2)
		return EXIT_OK;
	return passing && find_refusal(t)->code == NULL ? EXIT_UNAVAILABLE : find_refusal(t)->status;
}

void verdict_free(struct verdict *v)
{
	trip_free(v->trip);
	json_decref(v->problems);
}

static bool is_token_a_jwt(void)
{
	return bearer_token() != NULL && bytes_begins(bytes_text(bearer_token()), bytes_text("eyJ"));
}

static const char *choose_advice(const struct verdict *v)
{
	if (v->status == EXIT_UNKNOWN)
		return "the change may or may not have taken effect; check before you repeat it";
	if (v->foreign && !v->all_foreign)
		return option_given(OPT_RESUME)
			   ? "only nodes of another cluster answer; if the cluster was replaced or restored, "
			     "remove the --resume file to start over"
			   : "only nodes of another cluster answer; if the cluster was replaced or restored, "
			     "start over";
	if (v->foreign)
		return option_given(OPT_RESUME)
			   ? "the cluster was replaced or restored; remove the --resume file to start over"
			   : "the cluster was replaced or restored, or the endpoints belong to different "
			     "clusters; start over";
	if (trip_is_misnamed(v->trip))
		return "give --endpoints a name or address that is in the node's certificate";
	if (v->trip->fault == FAULT_TLS || v->trip->fault == FAULT_CERTIFICATE)
		return "check the scheme of the endpoints, --tls-ca, --tls-certificate and --tls-key";
	if (!v->trip->sent)
		return "is holdfastd running there? Name the nodes with --endpoints, or try: holdfastctl "
		       "doctor";
	if (v->trip->status == 401 && sign_in_advice() != NULL)
		return sign_in_advice();
	if (strcmp(doc_text(trip_json(v->trip), "code"), "unvouched") == 0 && sign_in_covers(v->trip->url))
		return "the node may lack your issuer's keys. An admin sees why with: holdfastctl issuer "
		       "list. To use a certificate instead: holdfastctl logout";
	if (doc_is(trip_json(v->trip), "expired") && is_token_a_jwt())
		return "get a new token from its issuer";
	if (doc_is(trip_json(v->trip), "expired"))
		return "an admin can extend it: holdfastctl access token NAME --keep --expires TIME";
	if (strcmp(doc_text(json_object_get(trip_json(v->trip), "quota"), "cause"), "alarm") == 0)
		return "to see how to clear it, try: holdfastctl quota list";
	return v->status == EXIT_UNAVAILABLE ? "try: holdfastctl doctor" : find_refusal(v->trip)->advice;
}

void verdict_explain(const struct verdict *v)
{
	if (v->status == EXIT_UNAVAILABLE || v->status == EXIT_UNKNOWN || v->foreign)
		for (void *at = json_object_iter(v->problems); at != NULL;
		    at = json_object_iter_next(v->problems, at))
			remark("%s: %s", json_object_iter_key(at),
			    json_string_value(json_object_iter_value(at)));
	if (verdict_judge_trip(v->trip) != EXIT_UNAVAILABLE || v->trip->fault == FAULT_STOPPED)
		remark("%s", trip_problem(v->trip));
	if (choose_advice(v) != NULL)
		remark("%s", choose_advice(v));
}

void verdict_require(const struct verdict *v)
{
	if (v->status == EXIT_OK)
		return;
	verdict_explain(v);
	fflush(NULL);
	_exit((int)v->status);
}

int verdict_conclude(struct verdict *v)
{
	if (v->status != EXIT_OK)
		verdict_explain(v);
	verdict_free(v);
	return (int)v->status;
}
