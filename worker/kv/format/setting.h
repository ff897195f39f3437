#ifndef WORKER_KV_FORMAT_SETTING_H
#define WORKER_KV_FORMAT_SETTING_H

enum cluster_setting {
#define CLUSTER_SETTING(NAME, bit, name) CLUSTER_##NAME = 1 << (bit),
#include "worker/kv/format/setting.def"
};

enum {
	CLUSTER_SETTINGS_ALL = 0
#define CLUSTER_SETTING(NAME, bit, name) | CLUSTER_##NAME
#include "worker/kv/format/setting.def"
};

#endif
