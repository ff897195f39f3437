#include <assert.h>

#include "common/ipc/ipc_area.h"
#include "tests/fuzz/common/fuzz.h"

#define STEPS_MAX 64
#define LOANS 4

/*
 * Results are lent, placed and acknowledged in any order. Each has a byte of its own. It must still have only that when the reader
 * takes it, or when its loan ends.
 *
 * The segment ends with its users.
 */
struct marked {
	struct bytes bytes;
	uint8_t mark;
};

struct session {
	struct ipc_area *area;
	struct bytes mapped;
	struct ipc_loan *loans[LOANS];
	struct marked lent[LOANS], placed[STEPS_MAX];
	size_t placed_count, taken;
};

static void check_mark(struct marked m)
{
	assert(m.bytes.data != NULL);
	assert(m.bytes.data[0] == m.mark && memcmp(m.bytes.data, m.bytes.data + 1, m.bytes.size - 1) == 0);
}

static void end_loan(struct session *s, size_t slot)
{
	if (s->loans[slot] == NULL)
		return;
	check_mark(s->lent[slot]);
	s->loans[slot]->end(s->loans[slot]);
	s->loans[slot] = NULL;
}

static void lend(struct session *s, size_t slot, size_t size, uint8_t mark)
{
	end_loan(s, slot);
	if ((s->loans[slot] = ipc_area_lend(s->area, size)) != NULL)
		s->lent[slot] =
		    (struct marked){ bytes_of(memset(s->loans[slot]->data, mark, size), size), mark };
}

static void place(struct session *s, struct marked m)
{
	uint32_t offset;

	if (!ipc_area_place(s->area, m.bytes, &offset))
		return;
	assert(offset + m.bytes.size <= s->mapped.size);
	s->placed[s->placed_count++] =
	    (struct marked){ bytes_of(s->mapped.data + offset, m.bytes.size), m.mark };
}

static void take(struct session *s, size_t count)
{
	const bool is_possible = count <= s->placed_count;

	for (; is_possible && s->taken < count; s->taken++)
		check_mark(s->placed[s->taken]);
	assert(ipc_area_acknowledge(s->area, count) == is_possible);
}

static void take_step(struct session *s, uint8_t what, uint8_t amount, uint8_t mark)
{
	static uint8_t room[UINT8_MAX * UINT8_MAX + 1];
	const size_t slot = what / 8 % LOANS, size = (size_t)amount * amount + 1;

	if (what % 8 < 2)
		lend(s, slot, size, mark);
	else if (what % 8 == 2)
		end_loan(s, slot);
	else if (what % 8 == 3)
		take(s, s->taken + amount % 4);
	else if (what % 8 == 4)
		ipc_area_trim(s->area);
	else if (what % 8 == 5 || s->loans[slot] == NULL)
		place(s, (struct marked){ bytes_of(memset(room, mark, size), size), mark });
	else
		place(s, s->lent[slot]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes input = bytes_of(data, size);
	struct ipc_area_offer offer;
	struct session s = { .area = ipc_area_new(&offer) };
	/* Leaves so little room that the area is often full. */
	struct ipc_loan *most =
	    fuzz_byte(&input) % 2 == 0 ? ipc_area_lend(s.area, IPC_AREA_BYTES - 100000) : NULL;

	s.mapped = ipc_area_map(&offer);
	for (uint8_t mark = 1; mark <= STEPS_MAX && input.size > 0; mark++) {
		const uint8_t what = fuzz_byte(&input);

		take_step(&s, what, fuzz_byte(&input), mark);
	}
	/* Results and loans outlive the writer's end of the session. */
	ipc_area_close(s.area);
	for (size_t slot = 0; slot < LOANS; slot++)
		end_loan(&s, slot);
	if (most != NULL)
		most->end(most);
	while (s.taken < s.placed_count)
		check_mark(s.placed[s.taken++]);
	ipc_area_unmap(&s.mapped);
	assert(ipc_area_map(&offer).size == 0);
	return 0;
}
