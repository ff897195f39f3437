#ifndef CTL_SETUP_SERVICE_H
#define CTL_SETUP_SERVICE_H

#include "ctl/setup/files.h"

/* The systemd service on this machine, as the package or the tarball brings it. A failure ends the process. */

#define SERVICE_DATA "/var/lib/holdfast"

/* Checks for root, systemd and the unit, and does what the package does but unpacking the tarball does not. Returns the service's group. */
gid_t service_prepare(void);
/* Does holdfastd accept this folder, with its certificates and their dates? If not, it has said why. */
bool service_accepts(const char *folder);
bool service_is_running(void);
bool service_is_ready(const char *client_conf, const char *url);
/* Does a node at one of these URLs serve? */
bool service_has_cluster(const char *client_conf, const char *urls);
/* Lets the unit write to a directory. True: it could not before, and a running node needs a restart. */
bool service_allow_writes(const char *directory);
/* Runs holdfastd with the service's configuration and user, and shows its output. `arguments` are quoted for a shell. */
bool service_run_offline(const char *arguments);
void service_stop(void);
/* Also enables it. */
void service_start(void);
void service_reload(void);
void service_wait_ready(const char *client_conf, const char *url);

#endif
