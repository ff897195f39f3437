#include "worker/replica/requests/watches/watch_topics.h"

#include <assert.h>
#include <stdlib.h>

#include "worker/kv/access/identify.h"

/* It exists while it has followers. */
struct watch_topic {
	LIST_HEAD(, topic_link) followers;
	UT_hash_handle hh;
	uint8_t name[];
};

struct topic_link {
	struct watch_topic *topic;
	struct topic_follower *follower;
	LIST_ENTRY(topic_link) in_topic;
};

static struct watch_topic *find_watch_topic(const struct watch_topics *all, struct bytes name)
{
	struct watch_topic *t;

	HASH_FIND(hh, all->by_name, name.data, (unsigned)name.size, t);
	return t;
}

static void link_follower(struct watch_topics *all, struct topic_follower *f, struct bytes name)
{
	struct watch_topic *t = find_watch_topic(all, name);
	struct topic_link *link = &f->links[f->count++];

	assert(name.size > 0 && name.data != NULL);
	if (t == NULL) {
		t = xcalloc(1, sizeof(*t) + name.size);
		memcpy(t->name, name.data, name.size);
		HASH_ADD_KEYPTR(hh, all->by_name, t->name, (unsigned)name.size, t);
	}
	*link = (struct topic_link){ .topic = t, .follower = f };
	LIST_INSERT_HEAD(&t->followers, link, in_topic);
}

void watch_topics_follow(struct watch_topics *all, struct topic_follower *f,
    const struct principals *principals, struct bytes credential)
{
	size_t count = 0;

	watch_topics_leave(all, f);
	if (principals_enforced(principals) == 0)
		return;
	buf_clear(&all->scratch);
	principals_put_topics(principals, credential, &all->scratch);
	for (struct reader r = reader_of(buf_bytes(&all->scratch)); r.left > 0; wire_get_bytes(&r))
		count++;
	f->links = xcalloc(count, sizeof(*f->links));
	for (struct reader r = reader_of(buf_bytes(&all->scratch)); f->count < count;)
		link_follower(all, f, wire_get_bytes(&r));
}

void watch_topics_leave(struct watch_topics *all, struct topic_follower *f)
{
	while (f->count > 0) {
		struct topic_link *link = &f->links[--f->count];

		LIST_REMOVE(link, in_topic);
		if (LIST_EMPTY(&link->topic->followers)) {
			/* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): the table has this topic */
			HASH_DELETE(hh, all->by_name, link->topic);
			free(link->topic);
		}
	}
	free(f->links);
	f->links = NULL;
}

/* Accepts NULL. */
static void concern_followers(struct watch_topics *all, const struct watch_topic *t)
{
	for (const struct topic_link *link = t != NULL ? LIST_FIRST(&t->followers) : NULL; link != NULL;
	    link = LIST_NEXT(link, in_topic)) {
		if (!link->follower->is_concerned)
			SLIST_INSERT_HEAD(&all->concerned, link->follower, in_concerned);
		link->follower->is_concerned = true;
	}
}

static void concern_holder(void *arg, const struct kv_principal *holder)
{
	struct watch_topics *all = arg;
	struct reader r;

	buf_clear(&all->scratch);
	topic_put_principal(&all->scratch, holder->number);
	r = reader_of(buf_bytes(&all->scratch));
	concern_followers(all, find_watch_topic(all, wire_get_bytes(&r)));
}

/* It goes through the role's holders or through the topics, whichever are fewer. */
static void concern_role(struct watch_topics *all, const struct principals *principals, struct bytes role)
{
	if (reaches_count_holders(principals_reaches(principals), role) <= HASH_COUNT(all->by_name)) {
		reaches_visit_holders(principals_reaches(principals), role, concern_holder, all);
		return;
	}
	for (const struct watch_topic *t = all->by_name; t != NULL; t = t->hh.next) {
		const struct principal *p = t->name[0] == TOPIC_PRINCIPAL
						? principal_by_number(principals, wire_load_u64(t->name + 1))
						: NULL;

		if (p != NULL && kv_roles_have(p->is.roles, role))
			concern_followers(all, t);
	}
}

bool watch_topics_spread(struct watch_topics *all, struct principals *principals)
{
	struct buf news = principals_take_news(principals);
	bool concerns_everybody = false;

	for (struct reader r = reader_of(buf_bytes(&news)); r.left > 0 && !concerns_everybody;) {
		const struct bytes name = wire_get_bytes(&r);
		struct reader topic = reader_of(name);
		const uint8_t kind = wire_get_u8(&topic);

		concerns_everybody = kind == TOPIC_EVERYBODY;
		if (kind == TOPIC_ROLE)
			concern_role(all, principals, wire_get_raw(&topic, topic.left));
		else
			concern_followers(all, find_watch_topic(all, name));
	}
	buf_free(&news);
	return concerns_everybody;
}

void *watch_topics_next(struct watch_topics *all)
{
	struct topic_follower *f = SLIST_FIRST(&all->concerned);

	if (f == NULL)
		return NULL;
	SLIST_REMOVE_HEAD(&all->concerned, in_concerned);
	f->is_concerned = false;
	return f->owner;
}
