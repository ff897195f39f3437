#ifndef WORKER_KV_FORMAT_SETTING_H
#define WORKER_KV_FORMAT_SETTING_H

#include <stdint.h>

enum cluster_setting {
#define CLUSTER_SETTING(NAME, bit, name, level) CLUSTER_##NAME = 1 << (bit),
#include "worker/kv/format/setting.def"
};

/* The bits of the settings that a feature level has. */
static inline uint64_t cluster_settings_known(unsigned at_level)
{
	uint64_t bits = 0;

#define CLUSTER_SETTING(NAME, bit, name, level) bits |= at_level >= (level) ? CLUSTER_##NAME : 0;
#include "worker/kv/format/setting.def"
	return bits;
}

#endif
