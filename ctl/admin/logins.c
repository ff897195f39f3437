/* The command for the logins of users. */
#include "ctl/client/failover.h"
#include "ctl/command.h"
#include "ctl/io/confirm.h"

int command_access_revoke_logins(const struct call *call)
{
	struct query q = query_new("DELETE", "/v1/logins");
	json_t *answer;

	(void)call;
	confirm_ask("Revoke all logins, so that every user must enter their password again?");
	answer = failover_ask(&q);
	return doc_report(answer, "all logins have ended");
}
