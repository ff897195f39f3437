#include "worker/http/refusal.h"

#include <stdio.h>

static char sentence[192];

const char *refusal_slow_body(const struct server_options *o, enum pace_found found)
{
	if (found == PACE_SILENT)
		snprintf(sentence, sizeof(sentence),
		    "no byte of the body has arrived for %lld ms ([http] body_timeout)",
		    (long long)span_to_ms(o->silence));
	else
		snprintf(sentence, sizeof(sentence),
		    "the body is arriving too slowly: less than %llu bytes a second ([http] min_rate)",
		    (unsigned long long)o->rate);
	return sentence;
}

const char *refusal_large_body(uint64_t announced, size_t limit, const char *option)
{
	if (announced > 0)
		snprintf(sentence, sizeof(sentence), "the body has %llu bytes, the limit is %zu (%s)",
		    (unsigned long long)announced, limit, option);
	else
		snprintf(sentence, sizeof(sentence), "the body has more than %zu bytes, the limit (%s)",
		    limit, option);
	return sentence;
}

const char *refusal_no_room(const struct server_core *s)
{
	snprintf(sentence, sizeof(sentence),
	    "the body found no room in time: other requests take %zu bytes of the %zu for bodies ([limits] "
	    "memory); repeat it later",
	    memory_pool_taken(s->options.bodies), s->options.bodies->limit);
	return sentence;
}

const char *refusal_full(const struct server_core *s)
{
	snprintf(sentence, sizeof(sentence),
	    "request bodies and unsent answers take %zu bytes here, the limit is %zu ([limits] "
	    "request_bytes); repeat it later",
	    core_buffered(s) + s->elsewhere, s->options.buffered_max);
	return sentence;
}
