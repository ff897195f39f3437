#ifndef COMMON_BACKUP_RECORD_H
#define COMMON_BACKUP_RECORD_H

/* What a cluster remembers of its continuous and scheduled backups (docs/decisions/0110). The numbers are in the log and the state. */
enum backup_record {
	BACKUP_NEVER = 0,
	BACKUP_EXPECTED = 1, /* a member has made one */
	BACKUP_DISMISSED = 2, /* an admin has said since that none is wanted */
};

#endif
