#include "ctl/doctor/diagnose_shipping.h"

#include <math.h>

#include "common/text/quantity.h"
#include "ctl/doctor/findings.h"
#include "ctl/doctor/series.h"

#define BACKUP_AGE_S_MOST 120
#define UNSHIPPED_S_MOST 5 /* for another node to step in */

struct shipping_view shipping_view_of(const struct exam *x)
{
	struct shipping_view v = { .age_s = NAN, .has_point = true };

	for (const struct patient *p = x->patients; p < x->patients + x->census.count; p++)
		if (series_value(p->metrics, "holdfast_backup_continuous") > 0) {
			v.age_s =
			    fmax(v.age_s, series_value(p->metrics, "holdfast_backup_point_age_seconds"));
			v.has_point &= series_value(p->metrics, "holdfast_backup_point_revision") > 0;
			v.has_shipper |= series_value(p->metrics, "holdfast_backup_shipping") > 0;
		}
	return v;
}

static void compare_shipping_option(const struct exam *x, const char *name, json_t *found)
{
	const struct patient *first = NULL;

	for (const struct patient *p = x->patients; p < x->patients + x->census.count; p++) {
		const char *value = patient_option(p, "backup", name);

		if (value != NULL && first == NULL)
			first = p;
		else if (value != NULL && strcmp(value, patient_option(first, "backup", name)) != 0)
			findings_add(found, FINDING_BACKUP_DIFFERS, p->site->name,
			    "differs from %s in [backup] %s", first->site->name, name);
	}
}

static void diagnose_shipper(const struct patient *p, json_t *found)
{
	if (series_value(p->metrics, "holdfast_backup_credentials_failing") > 0)
		findings_add(found, FINDING_BACKUP_CREDENTIALS, p->site->name,
		    "has missing, wrong or expiring credentials for the continuous backup");
	if (series_value(p->metrics, "holdfast_backup_shipping_failing") > 0)
		findings_add(found, FINDING_SHIPPING_FAILS, p->site->name,
		    "cannot list or write files of the continuous backup");
	else if (series_value(p->metrics, "holdfast_backup_pruning_failing") > 0)
		findings_add(found, FINDING_SHIPPING_FAILS, p->site->name,
		    "cannot remove old files of the continuous backup, so its target keeps growing");
	if (series_value(p->metrics, "holdfast_backup_rival") > 0)
		findings_add(found, FINDING_BACKUP_RIVAL, p->site->name,
		    "finds another history of this cluster on its target, which a copy of the disks has "
		    "shipped");
}

void diagnose_shipping(const struct exam *x, json_t *found)
{
	const struct shipping_view v = shipping_view_of(x);

	if (v.age_s > (v.has_shipper ? BACKUP_AGE_S_MOST : UNSHIPPED_S_MOST))
		findings_add(found, FINDING_BACKUP_OLD, NULL,
		    "the continuous backup lacks the writes of the last %s or more%s",
		    quantity_seconds(v.age_s).text, v.has_shipper ? "" : ", and no node can ship them");
	for (const struct patient *p = x->patients; p < x->patients + x->census.count; p++)
		diagnose_shipper(p, found);
	compare_shipping_option(x, "target", found);
	compare_shipping_option(x, "recipients", found);
	compare_shipping_option(x, "retention", found);
}
