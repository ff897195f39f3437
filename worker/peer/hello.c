#include "worker/peer/hello.h"

#include <string.h>

#include "worker/raft/message.h"

static bool malformed(const struct peer_hello *h)
{
	const struct bytes texts[] = { h->id, h->peer, h->http, h->build, h->dialed, h->peer_urls,
		h->client_urls, h->zone };
	const uint64_t counters[] = { h->start, h->last_term, h->last_index, h->opened_term, h->opened_index,
		h->forgot_term, h->forgot_index };

	/* Texts are kept as strings, so one with a NUL would later pass for a shorter one. */
	for (size_t i = 0; i < countof(texts); i++)
		if (texts[i].size > PEER_TEXT_BYTES_MAX || bytes_has(texts[i], '\0'))
			return true;
	for (size_t i = 0; i < countof(counters); i++)
		if (counters[i] > RAFT_COUNTER_MAX)
			return true;
	if (h->roll.size % sizeof(uint32_t) != 0 || h->roll.size > PEER_TEXT_BYTES_MAX)
		return true;
	return h->incarnation == 0 || h->id.size == 0 || h->version_least > h->version_most;
}

/* Is this the process before the known one, which now has no connection? Anybody can send a hello with a later start,
 * and that must not shut the real process out for good (struct hello_known). */
static bool is_back(const struct peer_hello *theirs, struct hello_known known)
{
	return !known.lives && !known.connected && known.before_boot != 0 &&
	       theirs->start == known.before_start && theirs->boot == known.before_boot;
}

enum hello_verdict hello_check(
    const struct peer_hello *mine, const struct peer_hello *theirs, struct hello_known known)
{
	if (malformed(theirs))
		return HELLO_MALFORMED;
	if (theirs->version_most < mine->version_least || theirs->version_least > mine->version_most)
		return HELLO_VERSION;
	if (theirs->incarnation == mine->incarnation)
		return theirs->boot == mine->boot ? HELLO_SELF : HELLO_COPY;
	if (mine->cluster != 0 && theirs->cluster != 0 && mine->cluster != theirs->cluster)
		return HELLO_FOREIGN;
	/* A probe has no address and tells no level (probe.h). */
	if (theirs->level < FEATURE_LEVEL_PREVIOUS && theirs->peer.size > 0)
		return HELLO_TOO_OLD;
	if (theirs->start < known.start)
		return is_back(theirs, known) ? HELLO_WELCOME : HELLO_OLD;
	/* Anybody can claim a later start. The claim is not believed while this node has dialed the known process. */
	if (theirs->start > known.start && known.lives)
		return HELLO_RIVAL;
	if (theirs->start == known.start && theirs->boot != known.boot)
		return HELLO_COPY;
	return HELLO_WELCOME;
}

bool hello_is_other_life(enum hello_verdict v, const struct peer_hello *theirs, struct hello_known known)
{
	if (v == HELLO_WELCOME)
		return theirs->start > known.start;
	return (v == HELLO_OLD || v == HELLO_COPY) && !known.lives && !known.connected;
}

const char *hello_verdict_text(enum hello_verdict v)
{
	switch (v) {
	case HELLO_WELCOME:
		return "is welcome";
	case HELLO_MALFORMED:
		return "sent a malformed hello";
	case HELLO_VERSION:
		return "has no protocol version in common with this node";
	case HELLO_FOREIGN:
		return "belongs to another cluster";
	case HELLO_TOO_OLD:
		return "is too old, because " PEER_TOO_OLD;
	case HELLO_SELF:
		return "is this node itself";
	case HELLO_OLD:
		return "has a lower start counter than a known process of the same incarnation: its data "
		       "directory is a COPY, which must never be started; wipe it";
	case HELLO_RIVAL:
		return "claims a higher start counter than the connected process of the same incarnation, "
		       "and is refused until that connection closes";
	case HELLO_FORGOT:
		return "lacks log entries that it acknowledged: its disk was rolled back to an earlier copy";
	case HELLO_COPY:
		return "has the same incarnation and start counter as another process: one of the two data "
		       "directories is a COPY, which must never be started; wipe it";
	case HELLO_IMPOSTOR:
		return "claims the incarnation of a member with another id";
	case HELLO_UNNAMED:
		return "has a certificate that names neither this member nor any of [peer] tls_names";
	case HELLO_UNRESOLVED:
		return "must reconnect once the names in its certificate have been resolved";
	case HELLO_DIVERTED:
		return "is not the member that was dialed, and does not claim that address: the connection "
		       "was diverted";
	}
	return "?";
}

bool hello_verdict_shared(enum hello_verdict v)
{
	return v == HELLO_VERSION || v == HELLO_FOREIGN || v == HELLO_TOO_OLD || v == HELLO_SELF ||
	       v == HELLO_FORGOT;
}

bool hello_verdict_disbelieves(enum hello_verdict v)
{
	return v == HELLO_IMPOSTOR || v == HELLO_UNNAMED || v == HELLO_DIVERTED;
}
