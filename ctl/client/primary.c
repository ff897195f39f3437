#include "ctl/client/primary.h"

#include "ctl/client/endpoints.h"
#include "ctl/client/trip.h"

/* Only its own word counts. One that is silent may have been promoted, and then the old primary must get no request. */
static bool is_endpoint_a_standby(const char *url)
{
	struct query q = query_new("GET", "/readyz");
	struct trip *t;
	bool is_standby;

	q.anonymous = true;
	t = trip_start(url, &q, (struct span){ q.timeout.ns / 2 });
	trip_finish(t);
	is_standby = trip_has_met_standby(t);
	trip_free(t);
	query_free(&q);
	return is_standby;
}

void primary_use_if_standby(bool keeps_standby)
{
	if (option_given(OPT_PRIMARY) && endpoints_count() == 1 && is_endpoint_a_standby(endpoints_at(0)))
		endpoints_take_primary(keeps_standby);
}
