#include "worker/replica/members/static_list.h"

#include <stdlib.h>
#include <string.h>

#include "common/report/etcd_words.h"
#include "common/report/log.h"
#include "worker/replica/base/nodes.h"

enum err static_list_load(const struct replica *r, struct static_list *l)
{
	size_t mine = 0;

	if (!member_list_parse(&l->members, bytes_text(r->o.members))) {
		log_errorx("[cluster] members is not a list of id=host:port, ...: %s", r->o.members);
		return ERR_BAD_REQUEST;
	}
	for (size_t i = 0; i < l->members.count; i++)
		mine += strcmp(l->members.nodes[i].id, r->identity.id) == 0;
	if (l->members.count > 0 && mine != 1) {
		log_errorx("[cluster] members must list this node exactly once id=%s", r->identity.id);
		return ERR_BAD_REQUEST;
	}
	l->text = member_list_text(&l->members);
	return ERR_OK;
}

void static_list_free(struct static_list *l)
{
	member_list_free(&l->members);
	free(l->text);
	free(l->difference);
}

bool static_list_differs(const struct static_list *l, const char *text)
{
	return l->members.count > 0 && text[0] != '\0' && strcmp(text, l->text) != 0;
}

static bool prevents_cluster(const struct static_list *l, const struct node *a)
{
	return a->cluster == 0 && (a->reachable || a->connected) && static_list_differs(l, a->list);
}

/* Describes, for each connected node without a cluster, how its list differs. NULL if none does. */
static char *describe_difference(const struct replica *r, const struct static_list *l)
{
	struct buf text = { 0 };
	const struct node *a;
	char *made = NULL;
	size_t i = 0;

	while ((a = node_next(r, &i)) != NULL) {
		if (!prevents_cluster(l, a))
			continue;
		buf_printf(&text, "%s%s at %s ",
		    text.size > 0
			? "; "
			: etcd_words_of("no cluster is formed, because the [cluster] members lists differ: ")
			      .text,
		    a->id, a->peer);
		member_list_put_difference(&text, &l->members, a->list);
	}
	if (text.size > 0) {
		buf_printf(&text, "; correct the wrong lists and restart these nodes");
		made = xstrdup(buf_text(&text));
	}
	buf_free(&text);
	return made;
}

void static_list_compare(const struct replica *r, struct static_list *l)
{
	char *now = describe_difference(r, l);

	if (now != NULL && (l->difference == NULL || strcmp(now, l->difference) != 0))
		log_warnx("%s", now);
	free(l->difference);
	l->difference = now;
}

void static_list_forget_difference(struct static_list *l)
{
	free(l->difference);
	l->difference = NULL;
}
