#include "worker/replica/members/member_list.h"

#include <stdlib.h>
#include <string.h>

#include "common/text/text.h"

static void add_to_list(struct member_list *l, struct bytes id, struct bytes peer)
{
	l->nodes = xreallocarray(l->nodes, l->count + 1, sizeof(*l->nodes));
	l->nodes[l->count++] = (struct listed_member){ bytes_dup_text(id), bytes_dup_text(peer) };
}

static bool parse_item(struct member_list *l, struct bytes item)
{
	const struct bytes id = text_trim(bytes_cut(&item, '=')), peer = text_trim(item);

	if (id.size == 0 || peer.size == 0 || l->count == RAFT_MEMBERS_MAX)
		return false;
	add_to_list(l, id, peer);
	return true;
}

static int compare_ids(const void *a, const void *b)
{
	return strcmp(((const struct listed_member *)a)->id, ((const struct listed_member *)b)->id);
}

static void sort_nodes(struct member_list *l)
{
	if (l->count > 1)
		qsort(l->nodes, l->count, sizeof(*l->nodes), compare_ids);
}

bool member_list_parse(struct member_list *out, struct bytes text)
{
	struct bytes left = text_trim(text);

	*out = (struct member_list){ 0 };
	while (left.size > 0)
		if (!parse_item(out, bytes_cut(&left, ',')))
			return false;
	sort_nodes(out);
	return true;
}

void member_list_free(struct member_list *l)
{
	for (size_t i = 0; i < l->count; i++) {
		free(l->nodes[i].id);
		free(l->nodes[i].peer);
	}
	free(l->nodes);
	*l = (struct member_list){ 0 };
}

char *member_list_text(const struct member_list *l)
{
	struct buf text = { 0 };
	char *made;

	for (size_t i = 0; i < l->count; i++)
		buf_printf(&text, "%s%s=%s", i == 0 ? "" : ", ", l->nodes[i].id, l->nodes[i].peer);
	made = xstrdup(buf_text(&text));
	buf_free(&text);
	return made;
}

char *member_list_text_of(const struct raft_config *c)
{
	struct member_list l = { 0 };
	struct raft_member m;
	char *text;

	for (size_t i = 0; i < c->count; i++)
		if (raft_config_find(c, c->members[i], &m))
			add_to_list(&l, m.id, m.peer);
	sort_nodes(&l);
	text = member_list_text(&l);
	member_list_free(&l);
	return text;
}

const struct listed_member *member_list_find(const struct member_list *l, const char *id)
{
	for (size_t i = 0; i < l->count; i++)
		if (strcmp(l->nodes[i].id, id) == 0)
			return &l->nodes[i];
	return NULL;
}

/* Describes each node that the other list lacks or has at another address, in both directions. */
void member_list_put_difference(struct buf *out, const struct member_list *mine, const char *theirs)
{
	const char *between = "";
	struct member_list other;

	member_list_parse(&other, bytes_text(theirs));
	for (size_t i = 0; i < mine->count; i++) {
		const struct listed_member *here = &mine->nodes[i],
					   *there = member_list_find(&other, here->id);

		if (there == NULL)
			buf_printf(out, "%sdoes not list %s, which this node lists at %s", between, here->id,
			    here->peer);
		else if (strcmp(here->peer, there->peer) != 0)
			buf_printf(out, "%slists %s at %s, where this node has %s", between, here->id,
			    there->peer, here->peer);
		else
			continue;
		between = ". It also ";
	}
	for (size_t i = 0; i < other.count; i++) {
		if (member_list_find(mine, other.nodes[i].id) != NULL)
			continue;
		buf_printf(out, "%slists %s at %s, which this node does not list", between, other.nodes[i].id,
		    other.nodes[i].peer);
		between = ". It also ";
	}
	member_list_free(&other);
}
