#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/report/log.h"
#include "common/random.h"
#include "common/wire.h"
#include "worker/replica/datadir/identity.h"
#include "worker/replica/datadir/checked_file.h"

#define WIRE_TABLE "worker/replica/datadir/identity.def"
#define WIRE_PREFIX identity
#include "common/wire_declare.h"
#define WIRE_TABLE "worker/replica/datadir/identity.def"
#define WIRE_PREFIX identity
#include "common/wire_define.h"

#define IDENTITY_FORMAT 1
#define IDENTITY_BYTES_MAX (1024 * 1024)

static uint64_t new_incarnation(void)
{
	uint64_t v;

	do
		v = random_secret() >> 1;
	while (v == 0);
	return v;
}

enum err identity_save(const struct identity *i, struct disk *d)
{
	struct identity_record record = {
		IDENTITY_FORMAT,
		bytes_text(i->id),
		i->incarnation,
		i->start,
		(uint8_t)i->phase,
		i->cluster,
		blob_bytes(i->founding),
	};
	struct buf b = { 0 };

	identity_record_put(&b, &record);
	return checked_file_save(d, data_name(DATA_IDENTITY), &b);
}

static enum err take_identity(struct identity *out, struct bytes file)
{
	struct reader r = reader_of(file);
	struct identity_record record;

	if (file.size < 4) {
		log_errorx("the identity file is damaged and can't be read size=%zu", file.size);
		return ERR_DAMAGED;
	}
	/* Checked first, because the fields of another format can't be decoded. */
	if (wire_load_u32(file.data) != IDENTITY_FORMAT) {
		log_errorx("the identity file has format %" PRIu32
			   ", which this version does not know: upgrade this node",
		    wire_load_u32(file.data));
		return ERR_VERSION;
	}
	if (!identity_record_get(&r, &record) || !reader_done(&r) || record.phase > IDENTITY_REMOVED) {
		log_errorx("the identity file is damaged and can't be read size=%zu", file.size);
		return ERR_DAMAGED;
	}
	out->id = bytes_dup_text(record.id);
	out->incarnation = record.incarnation;
	out->start = record.start;
	out->phase = (enum identity_phase)record.phase;
	out->cluster = record.cluster;
	out->founding = out->phase == IDENTITY_UNFORMED ? NULL : blob_new(record.founding);
	return ERR_OK;
}

uint64_t identity_new_cluster(void)
{
	uint64_t v;

	do
		v = random_secret();
	while (v == 0);
	return v;
}

struct identity identity_new(const char *id)
{
	return (struct identity){ .id = xstrdup(id), .incarnation = new_incarnation() };
}

/* Creates an identity, but only in an empty directory. If there is a log or a state, the identity file was lost, and
 * a new incarnation could break promises of the old one. */
static enum err create_identity(struct identity *out, struct disk *d, const char *id)
{
	struct data_survey s;
	const enum err e = data_dir_survey(d, "", &s);

	buf_free(&s.names);
	if (e != ERR_OK)
		return e;
	if (s.proofs & (PROVES_LOG | PROVES_STATE)) {
		log_errorx("the identity file is missing, but the data directory has a %s",
		    data_name(s.proofs & PROVES_LOG ? DATA_LOG : DATA_STATE));
		return ERR_DAMAGED;
	}
	*out = identity_new(id);
	return ERR_OK;
}

enum err identity_read(struct identity *out, struct disk *d)
{
	struct buf file = { 0 };
	enum err e;

	*out = (struct identity){ 0 };
	e = checked_file_read(d, data_name(DATA_IDENTITY), IDENTITY_BYTES_MAX, &file);
	if (e == ERR_OK)
		e = take_identity(out, buf_bytes(&file));
	buf_free(&file);
	return e;
}

enum err identity_judge_directory(struct disk *d, enum data_kind *out)
{
	struct data_survey s;
	struct identity i;
	const enum err e = data_dir_survey(d, "", &s);

	*out = data_kind_of(s.proofs, identity_read(&i, d) == ERR_OK && i.phase == IDENTITY_UNFORMED);
	identity_free(&i);
	buf_free(&s.names);
	return e;
}

enum err identity_open(struct identity *out, struct disk *d, const char *id)
{
	enum err e = identity_read(out, d);

	if (e == ERR_NOT_FOUND)
		e = create_identity(out, d, id);
	if (e == ERR_OK && strcmp(out->id, id) != 0) {
		log_errorx("the data directory belongs to node %s, not to %s: start the node with that id, "
			   "or with an empty data directory",
		    out->id, id);
		e = ERR_CONFLICT;
	}
	if (e == ERR_OK) {
		/* Saved before anything else happens: messages of this run carry the new start counter, which must
		 * never be used again. */
		out->start++;
		out->boot = random_secret();
		e = identity_save(out, d);
	}
	if (e != ERR_OK)
		identity_free(out);
	return e;
}

enum err identity_rename(struct disk *d, const char *id)
{
	struct identity i;
	enum err e = identity_read(&i, d);

	if (e == ERR_OK && strcmp(i.id, id) != 0) {
		log_warnx("this node was renamed from %s to %s", i.id, id);
		free(i.id);
		i.id = xstrdup(id);
		e = identity_save(&i, d);
	}
	identity_free(&i);
	return e == ERR_NOT_FOUND ? ERR_OK : e;
}

void identity_free(struct identity *i)
{
	free(i->id);
	blob_unref(i->founding);
	*i = (struct identity){ 0 };
}
