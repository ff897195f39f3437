#ifndef COMMON_DIAGNOSIS_DIAGNOSE_BACKUP_H
#define COMMON_DIAGNOSIS_DIAGNOSE_BACKUP_H

#include "common/diagnosis/evidence.h"

/* Compares what the cluster remembers of its backup with the options of its members (docs/decisions/0110). */

/* Has the node a continuous or a scheduled backup in its options? */
bool backup_is_configured(const char *metrics);
/* Does the cluster expect a backup that no running member is configured to make? False while one of them has not told. */
bool backup_has_ended(const struct evidence *x);
void diagnose_backup(const struct evidence *x, json_t *found);

#endif
