#include <assert.h>

#include "launcher/config_file.h"
#include "tests/fuzz/common/fuzz.h"

/* etcd's YAML file: it is read, or refused with a reason. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct settings s = { 0 };
	struct buf why = { 0 };
	bool valid = config_file_parse(&s, bytes_of(data, size), &why);

	assert(valid == (why.size == 0));
	settings_free(&s);
	buf_free(&why);
	return 0;
}
