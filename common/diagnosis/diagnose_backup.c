#include "common/diagnosis/diagnose_backup.h"

#include <math.h>

#include "common/diagnosis/diagnose.h"
#include "common/diagnosis/series.h"

/* A schedule is no substitute for a continuous backup, since it loses hours where that loses a second. */
bool backup_is_configured(const char *metrics, const char *record)
{
	return series_value(metrics, "holdfast_backup_continuous") > 0 ||
	       (strcmp(record, "continuous") != 0 &&
		   series_value(metrics, "holdfast_backup_interval_seconds") > 0);
}

/* A member that is down makes no backups, and it may stay down for good. One that merely cannot be asked may make them. */
static bool may_member_back_up(const struct evidence *x, const struct patient *p, const char *record)
{
	if (p->member == NULL || patient_is_foreign(x, p))
		return false;
	if (p->status == NULL)
		return p->silence != FINDING_DOWN || diagnose_is_reached(x, p);
	return isnan(series_value(p->metrics, "holdfast_backup_continuous")) ||
	       backup_is_configured(p->metrics, record);
}

/* Without a leader, the members that are out of sight may be the majority. */
static bool lacks_backup(const struct evidence *x, const char *record)
{
	bool has_member = false;

	if (strcmp(doc_text(x->view, "backup"), record) != 0 || !doc_has(x->view, "leader"))
		return false;
	for (const struct patient *p = x->patients; p < x->patients + x->count; p++) {
		if (may_member_back_up(x, p, record))
			return false;
		has_member |= p->member != NULL;
	}
	return has_member;
}

bool backup_has_ended(const struct evidence *x)
{
	return lacks_backup(x, "continuous") || lacks_backup(x, "scheduled");
}

void diagnose_backup(const struct evidence *x, json_t *found)
{
	if (lacks_backup(x, "continuous"))
		findings_add(found, FINDING_BACKUP_ENDED, NULL,
		    "the cluster had a continuous backup, but no running member has [backup] target any "
		    "more");
	else if (lacks_backup(x, "scheduled"))
		findings_add(found, FINDING_BACKUP_ENDED, NULL,
		    "the cluster had a scheduled backup, but no running member has [backup] directory any "
		    "more");
	else if (doc_is(x->view, "access") && lacks_backup(x, "never"))
		findings_add(found, FINDING_NO_BACKUP, NULL,
		    "the cluster has neither a continuous nor a scheduled backup");
}
