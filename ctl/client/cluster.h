#ifndef CTL_CLIENT_CLUSTER_H
#define CTL_CLIENT_CLUSTER_H

/* The cluster in which the command began. Revisions, leases and tokens mean nothing in any other. */

#define CLUSTER_HEADER "Holdfast-Cluster"

/* The cluster's id; "" until it is known. */
const char *cluster_id(void);
/* Is this 16 hexadecimal digits? */
bool cluster_id_is_valid(const char *id);
/* The first valid id stays. */
void cluster_adopt(const char *id);
/* Does `id` name another cluster? False while either id is unknown. */
bool cluster_is_other(const char *id);

#endif
