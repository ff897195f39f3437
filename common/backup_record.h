#ifndef COMMON_BACKUP_RECORD_H
#define COMMON_BACKUP_RECORD_H

/*
 * What a cluster remembers of its backup (docs/decisions/0110). The numbers are in the log and the state. A backup raises the record,
 * and only a dismissal lowers it.
 */
enum backup_record {
	BACKUP_NEVER = 0,
	BACKUP_DISMISSED = 1, /* an admin has said that the missing one is not wanted */
	BACKUP_SCHEDULED = 2,
	BACKUP_CONTINUOUS = 3,
};

#endif
