#ifndef CTL_ADMIN_DISMISS_H
#define CTL_ADMIN_DISMISS_H

/* The command backup --dismiss. Returns its exit status. */
int dismiss_backup(void);

#endif
