#ifndef CTL_DOCTOR_ETCD_ADVICE_H
#define CTL_DOCTOR_ETCD_ADVICE_H

#include "ctl/doctor/exam.h"

/* If the program etcd has started the nodes, rewrites the findings so that they name its flags and its unit. */
void etcd_advice_give(const struct exam *x, json_t *found);

#endif
