#ifndef CTL_DOCTOR_DOCTOR_H
#define CTL_DOCTOR_DOCTOR_H

#include "ctl/doctor/exam.h"

/* The command doctor. */

/* What doctor prints with --output json: `healthy`, `nodes` and `findings`. The caller owns it. */
json_t *doctor_report(const struct exam *x);

#endif
