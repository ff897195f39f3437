#ifndef COMMON_DIAGNOSIS_DIAGNOSE_BACKUP_H
#define COMMON_DIAGNOSIS_DIAGNOSE_BACKUP_H

#include "common/diagnosis/evidence.h"

/* Compares what the cluster remembers of its backup with the options of its members (docs/decisions/0110). */

/* Do the node's options give the cluster what it expects? `record` is the "backup" of a status. */
bool backup_is_configured(const char *metrics, const char *record);
/* Does the cluster expect a backup that no running member is configured to make? False while one of them has not told. */
bool backup_has_ended(const struct evidence *x);
void diagnose_backup(const struct evidence *x, json_t *found);

#endif
