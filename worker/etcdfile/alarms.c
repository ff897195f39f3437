#include "worker/etcdfile/alarms.h"

#include <inttypes.h>
#include <sys/param.h>

#define SHOWN_ALARMS_MAX 5
#define SHOWN_NAME_BYTES 64

struct raised_alarm {
	uint64_t member, type;
};

static struct raised_alarm *list_raised_alarms(const struct etcd_alarms *all, size_t *count)
{
	*count = all->raised.size / sizeof(struct raised_alarm);
	return (struct raised_alarm *)all->raised.data;
}

static void remove_raised_alarm(struct etcd_alarms *all, uint64_t member, uint64_t type)
{
	size_t count;
	struct raised_alarm *list = list_raised_alarms(all, &count);

	for (size_t i = 0; i < count; i++)
		if (list[i].member == member && list[i].type == type) {
			list[i] = list[count - 1];
			all->raised.size -= sizeof(*list);
			return;
		}
}

void etcd_alarms_add(struct etcd_alarms *all, uint64_t member, uint64_t type)
{
	if (type == ETCD__ALARM_TYPE__NOSPACE || type == ETCD__ALARM_TYPE__CORRUPT)
		buf_append(&all->raised,
		    bytes_of(&(struct raised_alarm){ member, type }, sizeof(struct raised_alarm)));
}

bool etcd_alarms_have(const struct etcd_alarms *all, Etcd__AlarmType type)
{
	size_t count;
	const struct raised_alarm *list = list_raised_alarms(all, &count);

	for (size_t i = 0; i < count; i++)
		if (list[i].type == type)
			return true;
	return false;
}

void etcd_alarms_replay(struct etcd_alarms *all, const Etcd__AlarmRequest *q)
{
	const Etcd__AlarmType type = (Etcd__AlarmType)q->alarm;
	const bool had = etcd_alarms_have(all, type);

	if (q->action == ETCD__ALARM_ACTION__ACTIVATE || q->action == ETCD__ALARM_ACTION__DEACTIVATE)
		remove_raised_alarm(all, q->member_id, type);
	if (q->action == ETCD__ALARM_ACTION__ACTIVATE)
		etcd_alarms_add(all, q->member_id, type);
	if (etcd_alarms_have(all, type) != had)
		all->is_fresh = !had;
}

static void describe_raised_alarm(const struct raised_alarm *a, struct etcd_members *members, struct buf *to)
{
	const struct etcd_member *m = members != NULL ? etcd_members_find(members, a->member) : NULL;

	buf_append_text(to, a->type == ETCD__ALARM_TYPE__CORRUPT ? "CORRUPT" : "NOSPACE");
	/* Most of etcd's checks for corruption name no member. */
	if (a->member != 0)
		buf_printf(to, " for member %" PRIx64, a->member);
	if (m != NULL && m->name.size > 0)
		buf_printf(
		    to, " (%.*s)", (int)MIN(m->name.size, SHOWN_NAME_BYTES), (const char *)m->name.data);
}

void etcd_alarms_describe(
    const struct etcd_alarms *all, Etcd__AlarmType type, struct etcd_members *members, struct buf *to)
{
	size_t count, shown = 0;
	const struct raised_alarm *list = list_raised_alarms(all, &count);

	/* CORRUPT comes first, so that it is never left out. */
	for (uint64_t wanted = ETCD__ALARM_TYPE__CORRUPT; wanted != ETCD__ALARM_TYPE__ANY; wanted--)
		for (size_t i = 0; i < count && shown < SHOWN_ALARMS_MAX; i++)
			if (list[i].type == wanted && (type == ETCD__ALARM_TYPE__ANY || type == wanted)) {
				buf_append_text(to, shown++ > 0 ? ", " : "");
				describe_raised_alarm(&list[i], members, to);
			}
}

void etcd_alarms_fini(struct etcd_alarms *all)
{
	buf_free(&all->raised);
}
