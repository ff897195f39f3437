#include "common/wire.h"

bool reader_done(const struct reader *r)
{
	return !r->bad && r->left == 0;
}
