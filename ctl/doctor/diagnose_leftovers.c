#include "ctl/doctor/diagnose.h"
#include "ctl/doctor/series.h"
#include "ctl/io/output.h"

void diagnose_leftovers(const struct exam *x, json_t *found)
{
	for (const struct patient *p = x->patients; p < x->patients + x->census.count; p++) {
		const double bytes = series_value(p->metrics, "holdfast_etcd_leftover_bytes");

		if (bytes > 0)
			findings_add(found, FINDING_ETCD_LEFTOVER, p->site->name,
			    "still has etcd's database member/snap/db (%s), which gets no writes: a job that "
			    "copies it saves old data",
			    quantity_bytes(bytes).text);
	}
}
