#ifndef CTL_DOCTOR_DIAGNOSE_SHIPPING_H
#define CTL_DOCTOR_DIAGNOSE_SHIPPING_H

#include "ctl/doctor/exam.h"

/* The continuous backup, by the node with the worst view of it. */
struct shipping_view {
	double age_s; /* of the newest point; NAN without a target */
	bool has_point; /* else the age is only how long a node has waited for one */
	bool has_shipper;
	bool is_split; /* the nodes do not all see the same target */
	/* Some node that does not ship has not found the shipper's heartbeat yet, or the shipper writes none. */
	bool is_unchecked;
};

struct shipping_view shipping_view_of(const struct exam *x);
void diagnose_shipping(const struct exam *x, json_t *found);

#endif
