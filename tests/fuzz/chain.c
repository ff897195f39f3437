/* All that a continuous backup reads from outside. The first byte says what the rest is. A restore fails with a reason, or has the
 * state hash of the cluster. */
#include <stdlib.h>

#include "common/conf/s3_profile.h"
#include "tests/common/chain_case.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/backup/chain/delta.h"
#include "worker/backup/chain/heartbeat.h"
#include "worker/backup/target/credential_fetch.h"
#include "worker/backup/target/xml.h"
#include "worker/kv/hash.h"

enum { PLAIN_FILE, ENCRYPTED_FILE, CONTENT, PAYLOADS, TEXT, WAYS };

static void read_as_credentials(struct bytes input, const char *text)
{
	struct credential_fetch f = { 0 };
	struct buf words = { 0 };

	if ((f.profile = s3_profile_read(input, &f.why)) != NULL)
		assert((f.profile->key_id != NULL) + (f.profile->process != NULL) +
			   (f.profile->token_file != NULL) ==
		       1);
	else
		f.profile = xcalloc(1, sizeof(*f.profile));
	if (credential_take_json(&f, input) == ERR_OK || credential_take_xml(&f, input) == ERR_OK)
		assert(f.profile->secret != NULL && strpbrk(f.profile->key_id, "\r\n") == NULL);
	credential_split_command(text, &words);
	s3_profile_free(f.profile);
	buf_free(&f.why);
	buf_free(&words);
}

static void read_as_text(const struct chain_case *c, struct bytes input)
{
	char *text = bytes_dup_text(input);
	struct backup_history history;
	struct backup_goal goal;
	struct buf why = { 0 };
	struct chain_file file;
	struct age_keys keys;

	if (chain_parse_file(c->playback.inventory.history, text, &file))
		assert(file.entries < file.end.index && chain_describe_point(file.end).text[0] != '\0');
	free(restore_split_url(text, &history));
	restore_parse_goal(text, CHAIN_CASE_TIME_MS, &goal);
	age_parse_recipients(text, &keys, &why);
	age_parse_identities(input, &keys, &why);
	read_as_credentials(input, text);
	free(xml_find(input, "/Error/Code"));
	buf_free(&why);
	free(text);
}

/* As the whole file, and as the payload of its frame. */
static void read_as_heartbeat(struct chain_case *c, struct bytes input)
{
	const struct inventory *v = &c->playback.inventory;
	struct buf framed = { 0 };
	struct heartbeat h;
	uint32_t crc = 0;

	if (input.size > 0)
		delta_put_frame(&framed, &crc, input);
	for (int is_framed = 0; is_framed <= 1; is_framed++) {
		enum err e;

		mem_files_put(
		    &c->files, heartbeat_name(v->history).text, is_framed ? buf_bytes(&framed) : input);
		e = heartbeat_read(v, &h);
		assert(e == ERR_OK || (e == ERR_DAMAGED && !heartbeat_counts(&h, c->points[6])));
		assert(h.complete.index < 6 || heartbeat_counts(&h, c->points[6]));
		assert(h.complete.index == 0 || chain_describe_point(h.complete).text[0] != '\0');
	}
	mem_files_free(&c->files);
	buf_free(&framed);
}

static void read_as_delta(struct chain_case *c, unsigned way, struct bytes input)
{
	const struct chain_file f = {
		.end = c->points[6], .entries = 4, .is_encrypted = way == ENCRYPTED_FILE
	};
	struct buf content = { 0 }, head = { 0 };
	struct kv_meta meta;
	uint32_t crc = 0;

	c->files.piece_bytes = fuzz_seed(input) % 100;
	chain_case_ship_base(c, 3);
	delta_put_head(&head, c->playback.inventory.history, &f, c->points[2].tag, c->hashes[6]);
	for (struct bytes payload = buf_bytes(&head); way == PAYLOADS && payload.size > 0;
	    payload = fuzz_next(&input))
		delta_put_frame(&content, &crc, payload);
	if (way <= ENCRYPTED_FILE)
		mem_files_put(&c->files, chain_file_name(c->playback.inventory.history, &f).text, input);
	else
		chain_case_write(c, &f, way == CONTENT ? input : buf_bytes(&content));
	if (chain_case_restore(c, (struct backup_goal){ 0 }, &meta) == ERR_OK)
		assert(hash_equal(kv_state_hash(&meta), c->hashes[6]));
	else
		assert(strstr(buf_text(&c->playback.inventory.target->why),
			   "the last good point is revision 3 ") != NULL);
	/* The search for a time reads the delta too, without a state. */
	if (chain_case_restore(c, (struct backup_goal){ .time_ms = CHAIN_CASE_TIME_MS + 4500 }, &meta) ==
	    ERR_OK)
		assert(meta.applied_index >= 3 && meta.applied_index <= 6);
	mem_files_free(&c->files);
	buf_free(&content);
	buf_free(&head);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct chain_case c;
	struct bytes input = bytes_of(data, size);
	const unsigned way = fuzz_byte(&input) % WAYS;

	if (c.playback.inventory.target == NULL)
		chain_case_init(&c);
	if (way == TEXT) {
		read_as_text(&c, input);
		read_as_heartbeat(&c, input);
	} else {
		read_as_delta(&c, way, input);
	}
	return 0;
}
