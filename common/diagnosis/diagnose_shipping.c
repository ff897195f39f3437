#include "common/diagnosis/diagnose_shipping.h"

#include <math.h>

#include "common/conf/target_url.h"
#include "common/text/quantity.h"
#include "common/diagnosis/findings.h"
#include "common/diagnosis/series.h"

#define BACKUP_AGE_S_MOST 120
#define UNSHIPPED_S_MOST 5 /* for another node to step in */

static bool lacks_credentials(const struct patient *p)
{
	return series_value(p->metrics, "holdfast_backup_credentials_failing") > 0;
}

/* A node without credentials finds no heartbeat on any target. */
static bool sees_other_target(const struct patient *p)
{
	return series_value(p->metrics, "holdfast_backup_target_differs") > 0 && !lacks_credentials(p);
}

/* The target of a node that took over may have lacked files because they were lost. Then the others find its heartbeat. */
static bool has_unconfirmed_target(const struct evidence *x, const struct patient *shipper)
{
	size_t confirming = 0, doubting = 0, silent = 0;

	for (const struct patient *p = x->patients; p < x->patients + x->count; p++) {
		const double has_target = series_value(p->metrics, "holdfast_backup_continuous");

		if (p == shipper || has_target == 0)
			continue;
		if (isnan(has_target))
			silent++;
		else if (series_value(p->metrics, "holdfast_backup_target_confirmed") > 0)
			confirming++;
		else
			doubting++;
	}
	return (doubting > 0 || (silent > 0 && confirming == 0)) &&
	       series_value(shipper->metrics, "holdfast_backup_target_lacked") > 0;
}

static bool is_target_unchecked(const struct patient *p)
{
	const char *heartbeat = patient_option(p, "backup", "heartbeat");
	uint64_t ms = 1;

	if (!(series_value(p->metrics, "holdfast_backup_shipping") > 0))
		return !(series_value(p->metrics, "holdfast_backup_target_confirmed") > 0);
	return heartbeat != NULL && quantity_parse_ms(bytes_text(heartbeat), &ms) && ms == 0;
}

struct shipping_view shipping_view_of(const struct evidence *x)
{
	struct shipping_view v = { .age_s = NAN, .has_point = true };

	for (const struct patient *p = x->patients; p < x->patients + x->count; p++)
		if (series_value(p->metrics, "holdfast_backup_continuous") > 0) {
			v.age_s =
			    fmax(v.age_s, series_value(p->metrics, "holdfast_backup_point_age_seconds"));
			v.has_point &= series_value(p->metrics, "holdfast_backup_point_revision") > 0;
			v.has_shipper |= series_value(p->metrics, "holdfast_backup_shipping") > 0;
			v.is_split |= sees_other_target(p) || has_unconfirmed_target(x, p);
			v.is_unchecked |= is_target_unchecked(p);
		}
	return v;
}

static void compare_shipping_option(const struct evidence *x, const char *name, json_t *found)
{
	const struct patient *first = NULL;

	for (const struct patient *p = x->patients; p < x->patients + x->count; p++) {
		const char *value = patient_option(p, "backup", name);

		if (value != NULL && first == NULL)
			first = p;
		else if (value != NULL && strcmp(value, patient_option(first, "backup", name)) != 0)
			findings_add(found, FINDING_BACKUP_DIFFERS, p->name, "differs from %s in [backup] %s",
			    first->name, name);
	}
}

static void diagnose_shipper(const struct patient *p, json_t *found)
{
	if (lacks_credentials(p))
		findings_add(found, FINDING_BACKUP_CREDENTIALS, p->name,
		    "has missing, wrong or expiring credentials for the continuous backup");
	else if (series_value(p->metrics, "holdfast_backup_shipping_failing") > 0)
		findings_add(found, FINDING_SHIPPING_FAILS, p->name,
		    "cannot list or write files of the continuous backup");
	else if (series_value(p->metrics, "holdfast_backup_pruning_failing") > 0)
		findings_add(found, FINDING_SHIPPING_FAILS, p->name,
		    "cannot remove old files of the continuous backup, so its target keeps growing");
	if (series_value(p->metrics, "holdfast_backup_rival") > 0)
		findings_add(found, FINDING_BACKUP_RIVAL, p->name,
		    "found another generation (history) of this cluster on its target, shipped from a copy "
		    "of the disks");
}

static void diagnose_target(const struct evidence *x, const struct patient *p, json_t *found)
{
	const char *target = patient_option(p, "backup", "target");

	if (sees_other_target(p))
		findings_add(found, FINDING_BACKUP_SPLIT, p->name,
		    "does not find the shipping node's heartbeats on its own target, so one of the two is "
		    "using the wrong location");
	if (has_unconfirmed_target(x, p))
		findings_add(found, FINDING_BACKUP_SPLIT, p->name,
		    "took over the continuous backup, but its target was missing files that had been "
		    "shipped, and the other nodes have not confirmed that they use the same target");
	if (target != NULL && target_url_names_history(target))
		findings_add(found, FINDING_BACKUP_NESTED, p->name,
		    "has a [backup] target that ends with the name of a history (a backup generation), so "
		    "the cluster's files are nested inside it");
	if (series_value(p->metrics, "holdfast_backup_unencrypted") > 0)
		findings_add(found, FINDING_BACKUP_UNENCRYPTED, p->name,
		    "ships files that are not encrypted, although another generation on its target is "
		    "encrypted");
	if (series_value(p->metrics, "holdfast_backup_has_gap") > 0)
		findings_add(found, FINDING_BACKUP_GAP, p->name,
		    "reports revisions within the retention period that the continuous backup cannot "
		    "restore");
}

void diagnose_shipping(const struct evidence *x, json_t *found)
{
	const struct shipping_view v = shipping_view_of(x);

	if (v.age_s > (v.has_shipper ? BACKUP_AGE_S_MOST : UNSHIPPED_S_MOST))
		findings_add(found, FINDING_BACKUP_OLD, NULL,
		    "the continuous backup is missing the writes of the last %s or more%s",
		    quantity_seconds(v.age_s).text, v.has_shipper ? "" : ", and no node can ship them");
	for (const struct patient *p = x->patients; p < x->patients + x->count; p++) {
		diagnose_shipper(p, found);
		diagnose_target(x, p, found);
	}
	compare_shipping_option(x, "target", found);
	compare_shipping_option(x, "recipients", found);
	compare_shipping_option(x, "retention", found);
}
