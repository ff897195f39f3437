#ifndef COMMON_KIT_NAMES_H
#define COMMON_KIT_NAMES_H

/* The names by which the cluster knows a certificate of holdfastctl init. The first two are admins, and a client's name follows the third. */
#define KIT_NODE_URI "urn:holdfast:node"
#define KIT_ADMIN_URI "urn:holdfast:admin"
#define KIT_CLIENT_URI "urn:holdfast:client:"

#endif
