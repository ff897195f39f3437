#ifndef COMMON_CONF_ETCD_MODE_H
#define COMMON_CONF_ETCD_MODE_H

#include "common/conf/conf.h"

/* Code that behaves differently in etcd mode names its row of etcd_mode.def, so that the table is complete. Include this header
 * only where a row is asked for: each new row compiles those files again. */
enum etcd_mode_row {
#define SUBJECT(title)
#define DIFFERENCE(NAME, holdfastd, etcd, who) ETCD_MODE_##NAME,
#define ALWAYS(section, name, value, why)
#define PRESET(section, name, value, flag)
#include "common/conf/etcd_mode.def"
#undef PRESET
#undef ALWAYS
#undef DIFFERENCE
#undef SUBJECT
};

/* Does this node behave as the row says of etcd mode? [etcd] process switches all rows together. */
static inline bool etcd_mode_has(const struct conf *c, enum etcd_mode_row row)
{
	(void)row;
	return c->etcd_process;
}

#endif
