#include "worker/api/shared_pieces.h"

#include <assert.h>

static void drop_forms_of_piece(struct shared_piece *p)
{
	for (int i = 0; i < PIECE_FORMS; i++)
		buf_free(&p->forms[i]);
}

struct shared_piece *shared_pieces_take(struct shared_pieces *all, const struct ipc_answer *a)
{
	struct shared_piece *p = &all->slots[a->shared % IPC_SHARED_SLOTS];

	assert(a->shared != 0);
	if (p->number != a->shared) {
		p->number = a->shared;
		buf_clear(&p->events);
		buf_append(&p->events, a->result);
		drop_forms_of_piece(p);
	}
	return p;
}

void shared_pieces_drop_forms(struct shared_pieces *all)
{
	for (int i = 0; i < IPC_SHARED_SLOTS; i++)
		drop_forms_of_piece(&all->slots[i]);
}

void shared_pieces_free(struct shared_pieces *all)
{
	shared_pieces_drop_forms(all);
	for (int i = 0; i < IPC_SHARED_SLOTS; i++)
		buf_free(&all->slots[i].events);
	*all = (struct shared_pieces){ 0 };
}
