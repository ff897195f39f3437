#include "common/diagnosis/diagnose.h"

#include "common/diagnosis/diagnose_backup.h"
#include "common/diagnosis/diagnose_shipping.h"
#include "common/diagnosis/etcd_advice.h"

void diagnose_all(const struct evidence *x, json_t *found)
{
	diagnose_links(x, found);
	diagnose_nodes(x, found);
	diagnose_sites(x, found);
	diagnose_access(x, found);
	diagnose_leftovers(x, found);
	diagnose_quotas(x, found);
	diagnose_backup(x, found);
	diagnose_shipping(x, found);
	etcd_advice_give(x, found);
}
