#include "ctl/admin/dismiss.h"

#include "common/diagnosis/diagnose_backup.h"
#include "ctl/client/census.h"
#include "ctl/client/failover.h"
#include "ctl/io/output.h"

/* Their next backup would undo the dismissal, and the operator would learn that only when the alert fires. */
static void refuse_configured_backup(void)
{
	struct trip *metrics[SITES_MOST];
	struct buf names = { 0 };
	struct census census;

	census_demand(&census);
	census_fetch(&census, "/metrics", metrics);
	for (size_t i = 0; i < census.count; i++)
		if (!site_is_foreign(&census, &census.sites[i]) &&
		    backup_is_configured(trip_text(metrics[i]), doc_text(census.view, "backup")))
			buf_printf(&names, "%s%s", names.size > 0 ? ", " : "", census.sites[i].name);
	if (names.size > 0)
		quit(EXIT_CONDITION,
		    "a backup is still configured on %s; first remove its [backup] options there, and reload",
		    buf_text(&names));
	census_forget(&census, metrics);
	census_free(&census);
}

int dismiss_backup(void)
{
	struct query q = query_new("POST", "/v1/backup/dismiss");

	refuse_configured_backup();
	return doc_report(
	    failover_ask(&q), "the cluster expects no backup, except those that a member makes from now on");
}
