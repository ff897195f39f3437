#ifndef CTL_CLIENT_PRIMARY_H
#define CTL_CLIENT_PRIMARY_H

/* If the only endpoint says that it is a standby, the nodes of --primary take its place, or join it. Call it before any request. */
void primary_use_if_standby(bool keeps_standby);

#endif
