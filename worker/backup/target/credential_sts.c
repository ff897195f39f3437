/* The call AssumeRoleWithWebIdentity of AWS's Security Token Service. It needs no signature. */
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/net/web_client.h"
#include "common/text/encoding.h"
#include "common/text/url.h"
#include "worker/backup/target/credential_fetch.h"
#include "worker/backup/target/xml.h"

#define STS_ATTEMPTS 3
#define STS_CONNECT_MS 5000L
#define STS_PAUSE_US 200000
/* No word of a sentence is longer, so a longer one may be a piece of the token. */
#define SHOWN_WORD_BYTES_MAX 32

struct sts_call {
	struct credential_fetch *fetch;
	CURL *curl;
	struct buf token, form, answer;
	struct web_body body;
	bool may_repeat;
	char curl_text[CURL_ERROR_SIZE];
};

static int on_sts_progress(
    void *arg, curl_off_t down_total, curl_off_t down, curl_off_t up_total, curl_off_t up)
{
	(void)down_total;
	(void)down;
	(void)up_total;
	(void)up;
	return ((struct sts_call *)arg)->fetch->is_cancelled;
}

static void put_sts_parameter(struct sts_call *c, const char *name, const char *value)
{
	buf_printf(&c->form, "&%s=", name);
	percent_encode(&c->form, bytes_text(value));
}

/* The token is read each time, because its issuer replaces the file. */
static enum err make_sts_form(struct sts_call *c)
{
	const struct s3_profile *p = c->fetch->profile;
	struct buf raw = { 0 }, why = { 0 };
	enum err e = ERR_OK;
	uint32_t writer;

	if (!credential_read_file(p->token_file, &raw, &writer))
		e = credential_fail(c->fetch, "cannot read the web_identity_token_file: %m");
	else if (!encoding_read_word(buf_bytes(&raw), &c->token, &why))
		e = credential_fail(
		    c->fetch, "the web_identity_token_file must hold one token: %s", buf_text(&why));
	buf_append_text(&c->form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15");
	put_sts_parameter(c, "RoleArn", p->role);
	put_sts_parameter(c, "RoleSessionName", p->session != NULL ? p->session : "holdfast");
	put_sts_parameter(c, "WebIdentityToken", buf_text(&c->token));
	credential_wipe(&raw);
	buf_free(&why);
	return e;
}

static void set_up_sts_call(struct sts_call *c)
{
	const struct s3_profile *p = c->fetch->profile;
	char *amazon = xasprintf(
	    "https://sts.%s.amazonaws.com%s", p->region, strncmp(p->region, "cn-", 3) == 0 ? ".cn" : "");

	c->curl = web_client_new(p->sts_endpoint != NULL ? p->sts_endpoint : amazon, WEB_PROXY, c->curl_text);
	c->body = (struct web_body){ &c->answer, FETCHED_BYTES_MAX };
	web_client_collect(c->curl, &c->body);
	web_client_trust_file(c->curl, p->ca_bundle);
	curl_easy_setopt(c->curl, CURLOPT_POSTFIELDS, buf_text(&c->form));
	curl_easy_setopt(c->curl, CURLOPT_CONNECTTIMEOUT_MS, STS_CONNECT_MS);
	curl_easy_setopt(c->curl, CURLOPT_XFERINFOFUNCTION, on_sts_progress);
	curl_easy_setopt(c->curl, CURLOPT_XFERINFODATA, c);
	curl_easy_setopt(c->curl, CURLOPT_NOPROGRESS, 0L);
	free(amazon);
}

/* Returns the text of an element of the error, without the words that may show the token. The caller frees it. */
static char *find_sts_error_text(struct sts_call *c, const char *path, const char *otherwise)
{
	char *text = xml_find(buf_bytes(&c->answer), path);

	for (char *at = text; at != NULL && *(at += strspn(at, " ")) != '\0';) {
		const size_t size = strcspn(at, " ");
		const char *token = strstr(at, buf_text(&c->token));

		if (size > SHOWN_WORD_BYTES_MAX || (token != NULL && token < at + size))
			memset(at, '*', size);
		at += size;
	}
	return text != NULL ? text : xstrdup(otherwise);
}

static enum err explain_sts_error(struct sts_call *c, long status)
{
	char *code = find_sts_error_text(c, "/ErrorResponse/Error/Code", "");
	char *message = find_sts_error_text(c, "/ErrorResponse/Error/Message",
	    code[0] != '\0' ? "no reason given" : "the response is not from STS; check AWS_ENDPOINT_URL_STS");
	const bool is_refusal = code[0] != '\0' && status / 100 == 4;

	c->may_repeat = status >= 500 || status == 429 || strcmp(code, "Throttling") == 0 ||
			strcmp(code, "IDPCommunicationError") == 0;
	(void)credential_fail(c->fetch, "STS responded to the web identity token with %ld %.64s: %.300s",
	    status, code, message);
	free(code);
	free(message);
	return is_refusal && !c->may_repeat ? ERR_PERMISSION : ERR_IO;
}

static enum err attempt_sts_call(struct sts_call *c)
{
	const long left_ms = span_to_ms(instant_between(clock_now(), c->fetch->deadline));
	long status = 0;
	CURLcode code;

	buf_clear(&c->answer);
	buf_clear(&c->fetch->why);
	/* A silent server must leave time for another attempt. */
	curl_easy_setopt(c->curl, CURLOPT_TIMEOUT_MS, MAX(left_ms / 2, 1L));
	if ((c->may_repeat = (code = curl_easy_perform(c->curl)) != CURLE_OK))
		return credential_fail(
		    c->fetch, "cannot reach STS: %s", web_client_explain(code, c->curl_text));
	curl_easy_getinfo(c->curl, CURLINFO_RESPONSE_CODE, &status);
	return status == 200 ? credential_take_xml(c->fetch, buf_bytes(&c->answer))
			     : explain_sts_error(c, status);
}

enum err credential_sts_ask(struct credential_fetch *f)
{
	struct sts_call c = { .fetch = f };
	enum err e = make_sts_form(&c);

	if (e == ERR_OK) {
		set_up_sts_call(&c);
		for (unsigned n = 1; (e = attempt_sts_call(&c)) != ERR_OK && c.may_repeat &&
				     n < STS_ATTEMPTS && !f->is_cancelled;
		    n++)
			usleep(n * STS_PAUSE_US);
	}
	curl_easy_cleanup(c.curl);
	credential_wipe(&c.token);
	credential_wipe(&c.form);
	credential_wipe(&c.answer);
	return e;
}
