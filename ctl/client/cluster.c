#include "ctl/client/cluster.h"

#include <string.h>
#include <strings.h>

#define ID_DIGITS 16

static char adopted[ID_DIGITS + 1];

const char *cluster_id(void)
{
	return adopted;
}

bool cluster_id_is_valid(const char *id)
{
	return strlen(id) == ID_DIGITS && strspn(id, "0123456789abcdefABCDEF") == ID_DIGITS;
}

void cluster_adopt(const char *id)
{
	if (*adopted == '\0' && cluster_id_is_valid(id))
		memcpy(adopted, id, sizeof(adopted));
}

bool cluster_is_other(const char *id)
{
	return *adopted != '\0' && *id != '\0' && strcasecmp(id, adopted) != 0;
}
