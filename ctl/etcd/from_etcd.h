#ifndef CTL_ETCD_FROM_ETCD_H
#define CTL_ETCD_FROM_ETCD_H

/* Refuses the options of backup that need --from-etcd, if that is not given. */
void from_etcd_check_options(void);
/* The command backup --from-etcd. Returns the exit status, or ends the process. */
int from_etcd_backup(const char *path);

#endif
