#ifndef COMMON_NET_TLS_H
#define COMMON_NET_TLS_H

#include "common/tls/tls.h"

#endif
