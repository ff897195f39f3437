#include "worker/standby/member_probe.h"

#include <stdlib.h>
#include <sysexits.h>

#include "common/net/addr.h"
#include "common/net/web_client.h"
#include "common/report/log.h"
#include "worker/raft/config.h"

#define PROBE_MS 3000L

struct probed_member {
	struct raft_member member;
	CURL *http, *peer; /* a request, and a mere connection */
};

static CURL *begin_member_call(CURLM *all, struct bytes address, bool only_connects)
{
	char *text = bytes_dup_text(address), *origin = endpoint_url(text);
	char *url = xasprintf("%s/v1/status", origin);
	CURL *call = web_client_new(url, 0, NULL);

	curl_easy_setopt(call, CURLOPT_NOBODY, 1L);
	curl_easy_setopt(call, CURLOPT_CONNECT_ONLY, (long)only_connects);
	curl_easy_setopt(call, CURLOPT_SSL_VERIFYPEER, 0L);
	curl_easy_setopt(call, CURLOPT_SSL_VERIFYHOST, 0L);
	curl_easy_setopt(call, CURLOPT_TIMEOUT_MS, PROBE_MS);
	curl_multi_add_handle(all, call);
	free(url);
	free(origin);
	free(text);
	return call;
}

static void end_member_call(CURLM *all, CURL *call)
{
	curl_multi_remove_handle(all, call);
	curl_easy_cleanup(call);
}

static bool has_call_reached(CURL *call, CURLINFO step)
{
	curl_off_t us = 0;

	return curl_easy_getinfo(call, step, &us) == CURLE_OK && us > 0;
}

static enum standby_finding judge_probed_member(const struct probed_member *p, uint64_t cluster)
{
	struct curl_header *header;
	long status = 0;

	if (curl_easy_header(p->http, "Holdfast-Cluster", 0, CURLH_HEADER, -1, &header) == CURLHE_OK)
		return strtoull(header->value, NULL, 16) == cluster ? STANDBY_FINDS_MEMBER
								    : STANDBY_FINDS_NOBODY;
	if (!has_call_reached(p->peer, CURLINFO_CONNECT_TIME_T))
		return STANDBY_FINDS_NOBODY;
	/* A node that requires a client's certificate hangs up after the handshake. A proxy before a dead node would not get that far. */
	curl_easy_getinfo(p->http, CURLINFO_RESPONSE_CODE, &status);
	return status == 0 && has_call_reached(p->http, CURLINFO_APPCONNECT_TIME_T) ? STANDBY_FINDS_MEMBER
										    : STANDBY_FINDS_UNKNOWN;
}

enum standby_finding member_probe_run(uint64_t cluster, struct bytes members, struct buf *who)
{
	struct probed_member list[RAFT_MEMBERS_MAX];
	struct raft_members of = raft_members_of(members);
	enum standby_finding most = STANDBY_FINDS_NOBODY;
	CURLM *all = curl_multi_init();
	struct raft_member m, found = { 0 };
	size_t count = 0;
	int running = 0;

	if (all == NULL)
		fatalx(EX_OSERR, "cannot initialize libcurl");
	while (count < RAFT_MEMBERS_MAX && raft_members_next(&of, &m))
		if ((m.roles & RAFT_GONE) == 0)
			list[count++] = (struct probed_member){ m, begin_member_call(all, m.http, false),
				begin_member_call(all, m.peer, true) };
	while (curl_multi_perform(all, &running) == CURLM_OK && running > 0)
		curl_multi_poll(all, NULL, 0, (int)PROBE_MS, NULL);
	for (size_t i = 0; i < count; i++) {
		const enum standby_finding finding = judge_probed_member(&list[i], cluster);

		if (finding > most) {
			most = finding;
			found = list[i].member;
		}
		end_member_call(all, list[i].http);
		end_member_call(all, list[i].peer);
	}
	curl_multi_cleanup(all);
	if (most != STANDBY_FINDS_NOBODY) {
		buf_append(who, found.id);
		buf_append_text(who, " at ");
		buf_append(who, most == STANDBY_FINDS_MEMBER ? found.http : found.peer);
	}
	return most;
}
