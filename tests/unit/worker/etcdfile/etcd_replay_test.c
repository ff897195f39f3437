/* The verdicts of etcd's releases on entries of its log, the doubts between them, and what is read of its database. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/common/mem_table.h"
#include "worker/etcdfile/bolt_writer.h"
#include "worker/etcdfile/key_census.h"
#include "worker/etcdfile/release.h"
#include "worker/etcdfile/replay.h"
#include "worker/etcdfile/schema.h"
#include "worker/kv/access/principals.h"
#include "worker/tls/bcrypt.h"

#define TEXT(s) field_of(bytes_text(s))
#define ENTRY(...) (&(Etcd__RaftRequest){ __VA_ARGS__ })
#define PUT(name, ...)                                                                                       \
	(&(Etcd__RequestOp){ .base = PROTOBUF_C_MESSAGE_INIT(&etcd__request_op__descriptor),                 \
	    .request_case = ETCD__REQUEST_OP__REQUEST_PUT,                                                   \
	    .put = &(Etcd__PutRequest){ .base = PROTOBUF_C_MESSAGE_INIT(&etcd__put_request__descriptor),     \
		.key = TEXT(name),                                                                           \
		__VA_ARGS__ } })
#define TXN(...)                                                                                             \
	(&(Etcd__TxnRequest){ .base = PROTOBUF_C_MESSAGE_INIT(&etcd__txn_request__descriptor),               \
	    .n_success = sizeof((Etcd__RequestOp *[]){ __VA_ARGS__ }) / sizeof(void *),                      \
	    .success = (Etcd__RequestOp *[]){ __VA_ARGS__ } })

/* A row of etcd's keys. Without a value it is a deletion. A list ends with zeros. */
struct key_row {
	uint64_t revision, position;
	const char *key, *value;
	int64_t lease;
};

struct pass {
	struct file_work work;
	struct bolt db;
	struct table *table;
	struct importer im;
	uint64_t index, first_past;
	struct buf nested;
};

/* No user here has a password. */
void bcrypt_hash(const char *password, unsigned cost, char out[BCRYPT_HASH_BYTES + 1])
{
	(void)password, (void)cost;
	out[0] = '\0';
	fail();
}

static void add_key_row(struct bolt_writer *b, const struct key_row *row)
{
	const uint64_t revision = htobe64(row->revision), position = htobe64(row->position);
	Etcd__KeyValue kv = ETCD__KEY_VALUE__INIT;
	struct buf key = { 0 }, value = { 0 };

	buf_append(&key, bytes_of(&revision, sizeof(revision)));
	buf_append_text(&key, "_");
	buf_append(&key, bytes_of(&position, sizeof(position)));
	buf_append_text(&key, row->value == NULL ? "t" : "");
	kv.key = TEXT(row->key);
	if (row->value != NULL) {
		kv.value = TEXT(row->value);
		kv.create_revision = kv.version = 1;
		kv.mod_revision = (int64_t)row->revision;
		kv.lease = row->lease;
	}
	bolt_writer_add(b, BUCKET_KEY, buf_bytes(&key), message_pack(&kv.base, &value));
	buf_free(&key);
	buf_free(&value);
}

static void on_past_revision(void *arg, const struct window_revision *revision)
{
	struct pass *p = arg;

	if (p->first_past == 0)
		p->first_past = revision->number;
}

static void begin_pass(
    struct pass *p, const struct key_row *rows, uint64_t compacted, bool builds, const char *version)
{
	const uint64_t stored = htobe64(compacted);
	const char *buckets[BUCKET_COUNT + 1];
	struct buf file = { 0 };
	struct spool spool = spool_of("/tmp", 0);
	struct bolt_writer *b;
	int fd;

	*p = (struct pass){ .table = mem_table_new() };
	/* Without the bucket of Holdfast, as etcd writes it. */
	memcpy(buckets, bucket_names, sizeof(buckets));
	buckets[BUCKET_HOLDFAST] = "cluster";
	b = bolt_writer_new(&p->work, &spool, buckets);
	for (; rows->key != NULL; rows++)
		add_key_row(b, rows);
	bolt_writer_add(b, BUCKET_META, bytes_text(META_FINISHED), bytes_of(&stored, sizeof(stored)));
	bolt_writer_plan(b, &file);
	while (bolt_writer_read(b, 1 << 20, &file))
		continue;
	bolt_writer_free(b);
	spool_fini(&spool);
	fd = work_open_temporary(&p->work, "/tmp");
	assert_true(work_write(&p->work, fd, buf_bytes(&file)) && bolt_open(&p->db, &p->work, fd));
	buf_free(&file);
	p->im = (struct importer){ .work = &p->work,
		.builder = builds ? builder_new(p->table) : NULL,
		.on_revision = on_past_revision,
		.arg = p,
		.last_version = version,
		.census = builds ? NULL : key_census_new(&p->db) };
	assert_true(replay_begin(&p->im) && import_database(&p->im, &p->db, false));
}

static void end_pass(struct pass *p)
{
	builder_free(p->im.builder);
	import_fini(&p->im);
	mem_table_free(p->table);
	buf_free(&p->nested);
	close(p->db.fd);
}

/* `age` is the number of changes of rights since the login. */
static void apply_as(struct pass *p, const char *user, uint64_t age, Etcd__RaftRequest *q)
{
	q->header = &(Etcd__RequestHeader){ .user = TEXT(user),
		.auth_revision = principals_revision(p->im.principals) - age };
	assert_true(replay_entry(&p->im, ++p->index, q));
}

static void grant_writes(struct pass *p, const char *key, const char *end)
{
	apply_as(p, "root", 0,
	    ENTRY(.role_grant = &(Etcd__GrantPermissionRequest){ .name = TEXT("app"),
		      .perm =
			  &(Etcd__Permission){ .perm_type = 1, .key = TEXT(key), .range_end = TEXT(end) } }));
}

static void change_alarm(struct pass *p, Etcd__AlarmAction action, uint64_t member, Etcd__AlarmType type)
{
	apply_as(p, "root", 0,
	    ENTRY(.alarm = &(Etcd__AlarmRequest){
		      .action = (int32_t)action, .member_id = member, .alarm = (int32_t)type }));
}

/* The user app may write from a to before d. The lease 7 has a key of root. */
static void begin_with_users(struct pass *p, bool builds, const char *version)
{
	static const char *const names[] = { "root", "app" };

	begin_pass(p, (struct key_row[]){ { 0 } }, 0, builds, version);
	for (size_t i = 0; i < 2; i++) {
		apply_as(p, "", 0,
		    ENTRY(.user_add = &(Etcd__UserAddRequest){ .name = TEXT(names[i]),
			      .options = &(Etcd__UserOptions){ .no_password = true } }));
		apply_as(p, "", 0, ENTRY(.role_add = &(Etcd__NameRequest){ .name = TEXT(names[i]) }));
		apply_as(p, "", 0,
		    ENTRY(.user_grant =
			      &(Etcd__NameRequest){ .name = TEXT(names[i]), .role = TEXT(names[i]) }));
	}
	grant_writes(p, "a", "d");
	apply_as(p, "", 0, ENTRY(.auth_enable = &(Etcd__Empty)ETCD__EMPTY__INIT));
	for (int64_t id = 7; id <= 8; id++)
		apply_as(
		    p, "root", 0, ENTRY(.lease_grant = &(Etcd__LeaseGrantRequest){ .id = id, .ttl = 9 }));
	apply_as(p, "root", 0, ENTRY(.txn = TXN(PUT("x", .lease = 7))));
}

static void apply_nested(struct pass *p, const Etcd__TxnRequest *inner)
{
	Etcd__RequestOp op = { .request_case = ETCD__REQUEST_OP__REQUEST_TXN,
		.txn = field_of(message_pack(&inner->base, &p->nested)) };

	apply_as(p, "app", 0, ENTRY(.txn = TXN(&op)));
}

/* Puts b, and deletes a backward range. */
static void apply_backward(struct pass *p, const char *key, const char *end, uint64_t age)
{
	Etcd__RequestOp op = { .request_case = ETCD__REQUEST_OP__REQUEST_DELETE_RANGE,
		.delete_range = &(Etcd__DeleteRangeRequest){ .key = TEXT(key), .range_end = TEXT(end) } };

	apply_as(p, "app", age, ENTRY(.txn = TXN(PUT("b"), &op)));
}

/* --- entries; each of them makes a revision if it is accepted --- */

static void write_foreign_key_nested(struct pass *p)
{
	apply_nested(p, TXN(PUT("x")));
}

static void write_own_key_nested(struct pass *p)
{
	apply_nested(p, TXN(PUT("b", .lease = 8)));
}

static void read_by_put(struct pass *p)
{
	apply_as(p, "app", 0, ENTRY(.txn = TXN(PUT("b", .prev_kv = true))));
}

static void use_foreign_lease(struct pass *p)
{
	apply_as(p, "app", 0, ENTRY(.txn = TXN(PUT("b", .lease = 7))));
}

static void use_foreign_lease_nested(struct pass *p)
{
	apply_nested(p, TXN(PUT("b", .lease = 7)));
}

static void use_foreign_lease_alone(struct pass *p)
{
	apply_as(p, "app", 0, ENTRY(.put = PUT("b", .lease = 7)->put));
}

static void write_nested_without_space(struct pass *p)
{
	change_alarm(p, ETCD__ALARM_ACTION__ACTIVATE, 1, ETCD__ALARM_TYPE__NOSPACE);
	apply_nested(p, TXN(PUT("b")));
}

static void delete_foreign_key(struct pass *p)
{
	apply_as(p, "app", 0, ENTRY(.delete_range = &(Etcd__DeleteRangeRequest){ .key = TEXT("x") }));
}

static void delete_under_alarm(struct pass *p)
{
	change_alarm(p, ETCD__ALARM_ACTION__ACTIVATE, 1, ETCD__ALARM_TYPE__NOSPACE);
	delete_foreign_key(p);
}

static void delete_after_alarm(struct pass *p)
{
	change_alarm(p, ETCD__ALARM_ACTION__ACTIVATE, 1, ETCD__ALARM_TYPE__NOSPACE);
	change_alarm(p, ETCD__ALARM_ACTION__DEACTIVATE, 1, ETCD__ALARM_TYPE__NOSPACE);
	delete_foreign_key(p);
}

static void revoke_with_old_login(struct pass *p)
{
	apply_as(p, "root", 1, ENTRY(.lease_revoke = &(Etcd__LeaseId){ .id = 7 }));
}

static void delete_backward_past_the_root(struct pass *p)
{
	grant_writes(p, "e", "");
	grant_writes(p, "f", "");
	apply_backward(p, "f", "a", 0);
}

/* Only with the void permission is e the root of the tree. */
static void delete_backward_past_a_void_grant(struct pass *p)
{
	const uint64_t before = principals_revision(p->im.principals);

	grant_writes(p, "e", "a");
	grant_writes(p, "f", "");
	apply_backward(p, "f", "b", principals_revision(p->im.principals) - (before + 2));
}

/* The root is the permission that was granted second, or that with the middle end. */
static void delete_backward_among_equal_keys(struct pass *p)
{
	grant_writes(p, "a", "z");
	grant_writes(p, "a", "e");
	apply_backward(p, "f", "a", 0);
}

/* The range is not the first of its key, so etcd adds the right to read, and does not replace that to write. */
static void write_after_a_second_grant(struct pass *p)
{
	grant_writes(p, "a", "z");
	apply_as(p, "root", 0,
	    ENTRY(.role_grant = &(Etcd__GrantPermissionRequest){ .name = TEXT("app"),
		      .perm =
			  &(Etcd__Permission){ .perm_type = 0, .key = TEXT("a"), .range_end = TEXT("z") } }));
	delete_foreign_key(p);
}

static bool is_accepted_by(void (*write)(struct pass *p), const char *version)
{
	struct pass p;
	bool accepted;

	begin_with_users(&p, true, version);
	assert_int_equal(p.im.meta.revision, 2);
	write(&p);
	accepted = p.im.meta.revision > 2;
	assert_true(version == NULL || p.im.doubt.size == 0);
	end_pass(&p);
	return accepted;
}

/* `words` is NULL if there must be no doubt. */
static void expect_doubt(void (*write)(struct pass *p), const char *words)
{
	struct pass p;

	for (int builds = 0; builds < 2; builds++) {
		begin_with_users(&p, builds, NULL);
		write(&p);
		if (words == NULL)
			assert_int_equal(p.im.doubt.size, 0);
		else
			assert_non_null(strstr(buf_text(&p.im.doubt), words));
		end_pass(&p);
	}
}

static void test_each_release_has_its_verdict(void **state)
{
	static const struct {
		void (*write)(struct pass *p);
		const char *words;
		bool by_default;
		const char *accepting[5], *refusing[5];
	} cases[] = {
		{ write_foreign_key_nested, "nested Txn that exceeds", true,
		    { "3.3.15", "3.4.41", "3.5.27", "3.6.8" }, { "3.4.42", "3.5.28", "3.6.9", "3.7.0" } },
		{ read_by_put, "prev_kv", true, { "3.4.43", "3.5.29", "3.6.10" },
		    { "3.4.44", "3.5.30", "3.6.11", "3.7.0" } },
		{ use_foreign_lease, "whose lease", true, { "3.5.29" }, { "3.5.30" } },
		{ use_foreign_lease_nested, "its user's permissions", true, { "3.5.29" }, { "3.5.30" } },
		{ write_nested_without_space, "NOSPACE", true, { "3.4.45", "3.5.32", "3.6.13", "3.7.0" },
		    { "3.5.33", "3.6.14", "3.7.1" } },
		{ delete_under_alarm, "after an alarm", false, { "3.4.45", "3.5.35" },
		    { "3.5.36", "3.6.0" } },
		{ revoke_with_old_login, "revocation", true, { "3.4.27", "3.5.10", "3.6.0" },
		    { "3.4.26", "3.5.9" } },
		{ delete_backward_past_a_void_grant, "covers no key", true, { "3.4.25", "3.5.8" },
		    { "3.4.24", "3.5.7" } },
		{ delete_backward_among_equal_keys, "begin at the same key", true, { "3.6.14" },
		    { "3.7.0" } },
		{ write_own_key_nested, NULL, true, { "3.4.23", "3.7.1" }, { NULL } },
		{ write_after_a_second_grant, NULL, true, { "3.4.23", "3.7.1" }, { NULL } },
		{ use_foreign_lease_alone, NULL, false, { NULL }, { "3.4.23", "3.7.1" } },
		{ delete_after_alarm, NULL, false, { NULL }, { "3.4.23", "3.7.1" } },
		{ delete_backward_past_the_root, NULL, false, { NULL }, { "3.4.23", "3.7.1" } },
	};

	(void)state;
	for (size_t i = 0; i < countof(cases); i++) {
		expect_doubt(cases[i].write, cases[i].words);
		assert_int_equal(is_accepted_by(cases[i].write, NULL), cases[i].by_default);
		for (const char *const *version = cases[i].accepting; *version != NULL; version++)
			assert_true(is_accepted_by(cases[i].write, *version));
		for (const char *const *version = cases[i].refusing; *version != NULL; version++)
			assert_false(is_accepted_by(cases[i].write, *version));
	}
}

static void test_versions_are_read_as_people_type_them(void **state)
{
	static const char *const same[] = { "v3.5.28", "V3.5.28", "3.5.28-4", "3.5.28+dfsg-1",
		"etcd Version: 3.5.28", " 3.5.28\n", "registry.k8s.io/etcd:3.5.28-0",
		"etcd-v3.5.28-linux-amd64", "3.5.29" };
	static const char *const nonsense[] = { "latest", "3", "3.5", "3.5.", "3.5.x", "3.5.28.1", "3.5.28x",
		"13.5.28", "2.3.8", "4.0.0", "3.8.0", "3.5.-1", "3.5.4294967324", "v", "1.3.5.28" };
	unsigned wanted, checks;

	(void)state;
	assert_true(release_parse("3.5.28", &wanted));
	for (size_t i = 0; i < countof(same); i++)
		assert_true(release_parse(same[i], &checks) && checks == wanted);
	for (size_t i = 0; i < countof(nonsense); i++)
		assert_false(release_parse(nonsense[i], &checks));
}

static void test_alarms_stand_until_each_is_disarmed(void **state)
{
	struct buf text = { 0 };
	struct pass p;

	(void)state;
	begin_with_users(&p, false, NULL);
	change_alarm(&p, ETCD__ALARM_ACTION__ACTIVATE, 0xa, ETCD__ALARM_TYPE__NOSPACE);
	for (uint64_t member = 0; member < 6; member++)
		change_alarm(&p, ETCD__ALARM_ACTION__ACTIVATE, member % 3, ETCD__ALARM_TYPE__CORRUPT);
	change_alarm(&p, ETCD__ALARM_ACTION__DEACTIVATE, 2, ETCD__ALARM_TYPE__CORRUPT);
	change_alarm(&p, ETCD__ALARM_ACTION__DEACTIVATE, 1, ETCD__ALARM_TYPE__CORRUPT);
	change_alarm(&p, ETCD__ALARM_ACTION__DEACTIVATE, 0, ETCD__ALARM_TYPE__NOSPACE);
	change_alarm(&p, ETCD__ALARM_ACTION__GET, 0xa, ETCD__ALARM_TYPE__NOSPACE);
	etcd_alarms_describe(&p.im.alarms, ETCD__ALARM_TYPE__ANY, NULL, &text);
	assert_string_equal(buf_text(&text), "CORRUPT, NOSPACE for member a");
	buf_free(&text);
	end_pass(&p);
}

/* --- the database --- */

static bool is_other_key(void *key, struct bytes attached)
{
	return !bytes_equal(attached, bytes_text(key));
}

static void test_a_lease_has_only_its_present_keys(void **state)
{
	struct pass p;

	(void)state;
	begin_pass(&p,
	    (struct key_row[]){ { 2, 0, "deleted", "v", 7 }, { 3, 0, "moved", "v", 7 },
		{ 4, 0, "kept", "v", 7 }, { 5, 0, "deleted", NULL, 0 }, { 6, 0, "moved", "v", 8 }, { 0 } },
	    0, false, NULL);
	assert_false(key_census_each_attached(p.im.census, 7, is_other_key, "kept"));
	assert_true(key_census_each_attached(p.im.census, 7, is_other_key, "deleted"));
	assert_true(key_census_each_attached(p.im.census, 7, is_other_key, "moved"));
	assert_false(key_census_each_attached(p.im.census, 8, is_other_key, "moved"));
	end_pass(&p);
}

static struct importer digest_rows(const struct key_row *rows, uint64_t compacted)
{
	struct importer digests;
	struct pass p;

	begin_pass(&p, rows, compacted, false, NULL);
	digests = (struct importer){ .digest = p.im.digest, .compacted_digest = p.im.compacted_digest };
	end_pass(&p);
	assert_true(digests.digest.sum != 0 && digests.compacted_digest.sum != 0);
	return digests;
}

static void test_digests_depend_on_the_keys_and_not_on_compactions(void **state)
{
	struct key_row rows[] = { { 2, 0, "a", "1", 0 }, { 3, 0, "gone", "1", 0 }, { 4, 0, "gone", NULL, 0 },
		{ 4, 1, "b", "1", 0 }, { 4, 2, "a", "2", 0 }, { 5, 0, "b", "2", 0 }, { 0 } };
	const struct importer whole = digest_rows(rows, 0);
	struct importer other;

	(void)state;
	assert_int_equal(whole.digest.revision, 5);
	/* A compaction at 4 removes these rows one by one. */
	for (size_t removed = 0; removed <= 3; removed++) {
		other = digest_rows(rows + removed, 4);
		assert_memory_equal(&other.digest, &whole.digest, sizeof(whole.digest));
	}
	rows[5].value = "3";
	assert_int_not_equal(digest_rows(rows, 0).digest.sum, whole.digest.sum);
	rows[5] = (struct key_row){ 0 };
	assert_int_equal(other.compacted_digest.revision, 4);
	assert_int_equal(digest_rows(rows, 0).digest.sum, other.compacted_digest.sum);
	rows[4].lease = 7;
	assert_int_not_equal(digest_rows(rows, 4).compacted_digest.sum, other.compacted_digest.sum);
}

static uint64_t find_first_past(const struct key_row *rows)
{
	struct pass p;

	begin_pass(&p, rows, 3, true, NULL);
	end_pass(&p);
	return p.first_past;
}

static void test_the_past_has_the_revision_of_the_compaction_only_whole(void **state)
{
	const struct key_row next = { 4, 0, "c", "v", 0 };

	(void)state;
	assert_int_equal(
	    find_first_past((struct key_row[]){ { 3, 0, "a", "v", 0 }, { 3, 1, "b", "v", 0 }, next, { 0 } }),
	    3);
	assert_int_equal(
	    find_first_past((struct key_row[]){ { 2, 0, "b", "v", 0 }, { 3, 0, "b", NULL, 0 }, next, { 0 } }),
	    3);
	assert_int_equal(
	    find_first_past((struct key_row[]){ { 3, 0, "a", "v", 0 }, { 3, 1, "b", NULL, 0 }, next, { 0 } }),
	    4);
	assert_int_equal(find_first_past((struct key_row[]){ { 3, 1, "b", "v", 0 }, next, { 0 } }), 4);
}

/* --- the v2 API --- */

static void test_keys_of_v2_end_with_their_time(void **state)
{
	const int64_t noon_ns = INT64_C(1704110400) * 1000000000; /* of 2024-01-01, in UTC */
	struct v2_keys keys = { 0 };

	(void)state;
	v2_keys_load(&keys, bytes_text("/1/never"), bytes_text("v"), "0001-01-01T00:00:00Z");
	v2_keys_load(&keys, bytes_text("/1/before"), bytes_text("v"), "2024-01-01T13:00:00.5+02:00");
	v2_keys_load(&keys, bytes_text("/1/after"), bytes_text("v"), "2024-01-01T11:00:00-02:00");
	v2_keys_replay(&keys, 1, &(Etcd__V2Request){ .method = TEXT("PUT"), .path = TEXT("/0/version") });
	assert_int_equal(v2_keys_count(&keys), 3);
	v2_keys_replay(&keys, 2, &(Etcd__V2Request){ .method = TEXT("SYNC"), .time = noon_ns });
	v2_keys_replay(&keys, 3,
	    &(Etcd__V2Request){ .method = TEXT("PUT"), .path = TEXT("/1/before"), .refresh = true });
	assert_int_equal(v2_keys_count(&keys), 2);
	v2_keys_fini(&keys);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_each_release_has_its_verdict),
		cmocka_unit_test(test_versions_are_read_as_people_type_them),
		cmocka_unit_test(test_alarms_stand_until_each_is_disarmed),
		cmocka_unit_test(test_a_lease_has_only_its_present_keys),
		cmocka_unit_test(test_digests_depend_on_the_keys_and_not_on_compactions),
		cmocka_unit_test(test_the_past_has_the_revision_of_the_compaction_only_whole),
		cmocka_unit_test(test_keys_of_v2_end_with_their_time),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
