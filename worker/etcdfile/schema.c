#include "worker/etcdfile/schema.h"

const char *const bucket_names[] = { "alarm", "auth", "authRoles", "authUsers", "holdfast", "key", "lease",
	"meta", NULL };
