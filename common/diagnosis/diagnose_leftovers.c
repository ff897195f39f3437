#include <stdlib.h>

#include "common/format/etcd_proof.h"
#include "common/diagnosis/diagnose.h"
#include "common/diagnosis/series.h"

static double leftover_bytes(const struct patient *p)
{
	return series_value(p->metrics, "holdfast_etcd_leftover_bytes");
}

static double leftover_proof(const struct patient *p)
{
	return series_value(p->metrics, "holdfast_etcd_leftover_proof");
}

/* Returns why this member's files, if it has any, may be the only right copy. NULL: they are not. */
static const char *doubt_leftover(const struct patient *p)
{
	if (p == NULL || !(leftover_bytes(p) >= 0))
		return "could not be queried";
	if (leftover_proof(p) == (double)PROOF_PENDING)
		return "has not compared its files yet";
	if (leftover_bytes(p) == 0 || leftover_proof(p) == (double)PROOF_PROVEN ||
	    leftover_proof(p) == (double)PROOF_BEHIND)
		return NULL;
	if (leftover_proof(p) == (double)PROOF_CONTRADICTED)
		return "has files that contradict the import";
	return "cannot compare its files with the import";
}

/* Returns why the migration is not proven, which the caller frees; or NULL. */
static char *doubt_any_leftover(const struct evidence *x)
{
	const json_t *members = json_object_get(x->view, "members"), *m;
	size_t matches = 0;

	for (size_t i = 0; (m = json_array_get(members, i)) != NULL; i++) {
		const char *id = doc_text(m, "id"), *doubt;
		const struct patient *found = NULL;

		for (const struct patient *p = x->patients; p < x->patients + x->count; p++)
			if (p->member == m && !patient_is_foreign(x, p))
				found = p;
		if ((doubt = doubt_leftover(found)) != NULL)
			return xasprintf("%s %s", id[0] != '\0' ? id : doc_text(m, "peer"), doubt);
		matches += found != NULL && leftover_proof(found) == (double)PROOF_PROVEN;
	}
	/* The source always matches its own digest, and a member that is behind confirms nothing. */
	if (matches < (json_array_size(members) == 1 ? 1 : 2))
		return xstrdup("no second member has files at the same revision to confirm it. That is "
			       "normal if etcd was busy, or if some files were already deleted");
	return NULL;
}

void diagnose_leftovers(const struct evidence *x, json_t *found)
{
	char *any = doubt_any_leftover(x);

	for (const struct patient *p = x->patients; p < x->patients + x->count; p++) {
		/* A node may answer without being a member. */
		const char *own = doubt_leftover(p);
		char *doubt = own != NULL ? xasprintf("it %s", own) : NULL;
		const char *why = doubt != NULL ? doubt : any;

		if (leftover_proof(p) == (double)PROOF_CONTRADICTED)
			findings_add(found, FINDING_ETCD_CONTRADICTED, p->name,
			    "has etcd files whose data differs from what the cluster imported, so the "
			    "cluster may be missing writes");
		if (leftover_bytes(p) > 0)
			findings_add(found, why != NULL ? FINDING_ETCD_UNPROVEN : FINDING_ETCD_LEFTOVER,
			    p->name,
			    "still has etcd's database member/snap/db (%s), which is no longer updated: a "
			    "job that copies it saves stale data. The migration is %s%s",
			    quantity_bytes(leftover_bytes(p)).text,
			    why != NULL ? "not proven, because " : "proven", why != NULL ? why : "");
		free(doubt);
	}
	free(any);
}
