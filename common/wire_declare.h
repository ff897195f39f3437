/*
 * Include this once for each table of messages; it has no guard. For each row it declares:
 *
 * 	struct PREFIX_name { ...fields... };
 * 	void PREFIX_name_put(struct buf *, const struct PREFIX_name *);
 * 	bool PREFIX_name_get(struct reader *, struct PREFIX_name *);	false if data is missing; there may be more
 *
 * LATER(type, name) declares a field that was added after the first version of a message. It is always written. If an
 * old sender doesn't know it, it reads as 0 or empty. So LATER works only if the message reaches to the end of the
 * data, not if several messages follow each other.
 *
 * WHEN(condition, type, name) declares a field that travels only if the condition holds. The condition is about earlier
 * fields of the message `m`. Otherwise the field reads as 0 or empty.
 *
 * Define WIRE_TABLE "the/table.def" and WIRE_PREFIX before; both are undefined afterwards. Fields of type bytes are
 * borrowed in both directions.
 */
#include "common/wire.h"

#define F(type, name) wire_##type name;
#define LATER(type, name) wire_##type name;
#define WHEN(condition, type, name) wire_##type name;
#define MSG(NAME, name, mark, fields)                                                                        \
	struct WIRE_NAME(WIRE_PREFIX, name) {                                                                \
		fields                                                                                       \
	};
#include WIRE_TABLE
#undef F
#undef LATER
#undef WHEN
#undef MSG

#define F(type, name)
#define LATER(type, name)
#define WHEN(condition, type, name)
#define MSG(NAME, name, mark, fields)                                                                        \
	void WIRE_NAME(WIRE_PREFIX, name##_put)(                                                             \
	    struct buf * b, const struct WIRE_NAME(WIRE_PREFIX, name) * m);                                  \
	bool WIRE_NAME(WIRE_PREFIX, name##_get)(struct reader * r, struct WIRE_NAME(WIRE_PREFIX, name) * m);
#include WIRE_TABLE
#undef F
#undef LATER
#undef WHEN
#undef MSG

#undef WIRE_TABLE
#undef WIRE_PREFIX
