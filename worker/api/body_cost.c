#include "worker/api/body_cost.h"

#include "common/threshold.h"

/* jansson reads a long string at about ten nanoseconds a byte. */
#define TEXT_BYTES_CHEAP ((size_t)32 * 1024)

bool body_has_many_parts(struct bytes text)
{
	size_t parts = 0;

	if (text.size <= BODY_PARTS_CHEAP)
		return false;
	for (size_t i = 0; i < text.size; i++)
		parts +=
		    text.data[i] == ',' || text.data[i] == '[' || text.data[i] == '{' || text.data[i] == '&';
	return parts > BODY_PARTS_CHEAP;
}

bool body_is_costly(const struct match *m, struct bytes body)
{
	if (m->route == NULL || (m->route->flags & (ROUTE_VALUE | ROUTE_PLAIN | ROUTE_STREAM)) != 0)
		return false;
	if (thresholds_are_low())
		return true;
	if (body.size == 0)
		return false;
	if (m->dialect->is_costly != NULL)
		return m->dialect->is_costly(m->route, body);
	return body.size > TEXT_BYTES_CHEAP || body_has_many_parts(body);
}
