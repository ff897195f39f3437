#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/net/addr.h"
#include "common/conf/conf.h"
#include "common/conf/conf_input.h"
#include "common/text/ini_file.h"
#include "common/os/memory.h"
#include "common/conf/conf_type.h"
#include "worker/kv/kv.h"
#include "worker/raft/quorum.h"

#define AMBIGUOUS "a ; is ambiguous in this list"
#define WRAP_HINT "; to wrap a list, end its line with a comma and indent the next"

/* Sets one option of a fresh configuration; what is wrong with it, or "". The caller frees it. */
static char *complaint(const char *section, const char *name, const char *value)
{
	struct conf *c = conf_new();
	struct buf why = { 0 };
	enum err e = conf_set(c, section, name, value, &why);
	char *text = xstrdup(buf_text(&why));

	assert_int_equal(e, text[0] == '\0' ? ERR_OK : ERR_BAD_REQUEST);
	conf_free(c);
	buf_free(&why);
	return text;
}

static void assert_complaint(const char *section, const char *name, const char *value, const char *expected)
{
	char *text = complaint(section, name, value);

	assert_string_equal(text, expected);
	free(text);
}

/* Reads a file with this content; what is wrong with it, from the file's name on, or "". The caller frees it. */
static char *read_content(struct conf *c, struct bytes content)
{
	char path[] = "/tmp/holdfast-conf-XXXXXX";
	struct buf why = { 0 };
	int fd = mkstemp(path);
	char *text;

	assert_int_equal(write(fd, content.data, content.size), content.size);
	close(fd);
	conf_read(c, path, &why);
	unlink(path);
	text = xstrdup(buf_text(&why));
	buf_free(&why);
	if (text[0] != '\0') {
		assert_memory_equal(text, path, strlen(path));
		memmove(text, text + strlen(path), strlen(text + strlen(path)) + 1);
	}
	return text;
}

static void assert_refused(const char *content, const char *expected)
{
	struct conf *c = conf_new();
	char *text = read_content(c, bytes_text(content));

	assert_string_equal(text, expected);
	free(text);
	conf_free(c);
}

static void defaults_are_there(void **state)
{
	struct conf *c = conf_new();

	(void)state;
	assert_int_equal(c->raft_election.ns, span_ms(500).ns);
	assert_int_equal(c->log_segment, 64 << 20);
	assert_int_equal(c->limits_requests, 65536);
	assert_string_equal(c->http_listen, "127.0.0.1:8080");
	assert_int_equal(c->log_level, LOG_LEVEL_INFO);
	assert_int_equal(c->http_on_follower, FOLLOWER_AS_DOCUMENTED);
	assert_false(c->cluster_new_cluster);
	conf_free(c);
}

static void every_type_is_read(void **state)
{
	struct conf *c = conf_new();
	struct buf why = { 0 };

	(void)state;
	assert_int_equal(conf_set(c, "node", "id", "alpha", &why), ERR_OK);
	assert_int_equal(conf_set(c, "limits", "requests", "17", &why), ERR_OK);
	assert_int_equal(conf_set(c, "limits", "request", "2m", &why), ERR_OK);
	assert_int_equal(conf_set(c, "log", "segment", "256KiB", &why), ERR_OK);
	assert_int_equal(conf_set(c, "cluster", "new_cluster", "true", &why), ERR_OK);
	assert_int_equal(conf_set(c, "http", "listen", "[::1]:80", &why), ERR_OK);
	assert_int_equal(conf_set(c, "cluster", "members", "a=x:1,b=[::1]:2", &why), ERR_OK);
	assert_int_equal(conf_set(c, "cluster", "members", " c = y:3 ", &why), ERR_OK);
	assert_int_equal(conf_set(c, "log", "level", "debug", &why), ERR_OK);
	assert_int_equal(conf_set(c, "http", "on_follower", "redirect", &why), ERR_OK);
	assert_string_equal(c->node_id, "alpha");
	assert_int_equal(c->limits_requests, 17);
	assert_int_equal(c->limits_request.ns, span_ms(120000).ns);
	assert_int_equal(c->log_segment, 256 << 10);
	assert_true(c->cluster_new_cluster);
	assert_string_equal(c->http_listen, "[::1]:80");
	assert_string_equal(c->cluster_members, "a=x:1, b=[::1]:2, c=y:3");
	assert_int_equal(c->log_level, LOG_LEVEL_DEBUG);
	assert_int_equal(c->http_on_follower, FOLLOWER_REDIRECT);
	conf_free(c);
	buf_free(&why);
}

static void key_and_value_are_not_larger_than_the_state_takes(void **state)
{
	struct conf *c = conf_new();

	(void)state;
	assert_int_equal(c->limits_key, KV_KEY_BYTES_MAX);
	assert_int_equal(c->limits_value, KV_VALUE_BYTES_MAX);
	assert_int_equal(KV_LARGE_VALUE_BYTES_MAX, 8 << 20);
	assert_complaint("limits", "key", "4KiB", "");
	assert_complaint("limits", "value", "8MiB", "");
	assert_complaint("limits", "key", "16KiB", "[limits] key: 16KiB is not between 1 and 4KiB");
	assert_complaint("limits", "value", "9MiB", "[limits] value: 9MiB is not between 1 and 8MiB");
	conf_free(c);
}

static void what_is_wrong_is_said(void **state)
{
	(void)state;
	assert_complaint("raft", "election", "500",
	    "[raft] election: \"500\" is not a duration with a unit, like 500ms, 1.5s, 2m, 1h30m, 1d");
	assert_complaint("raft", "election", "-1s",
	    "[raft] election: \"-1s\" is not a duration with a unit, like 500ms, 1.5s, 2m, 1h30m, 1d");
	assert_complaint("raft", "election", "1ms", "[raft] election: 1ms is not between 30ms and 60s");
	assert_complaint("raft", "election", "99999999999999999999s",
	    "[raft] election: \"99999999999999999999s\" is not a duration with a unit, like 500ms, 1.5s, 2m, "
	    "1h30m, 1d");
	assert_complaint("log", "segment", "64 KiBi",
	    "[log] segment: \"64 KiBi\" is not a number of bytes like 4096, 64KiB, 1.5MiB, 1GB");
	assert_complaint("log", "segment", "63KiB", "[log] segment: 63KiB is not between 64KiB and 1GiB");
	assert_complaint("log", "segment", "64kB",
	    "[log] segment: 64kB is not between 64KiB and 1GiB; it is 64000 bytes, and 64KiB is 65536");
	assert_complaint("limits", "requests", "0x10", "[limits] requests: \"0x10\" is not a whole number");
	assert_complaint(
	    "cluster", "new_cluster", "maybe", "[cluster] new_cluster: \"maybe\" is neither yes nor no");
	assert_complaint("http", "on_follower", "hide",
	    "[http] on_follower: \"hide\" is not one of as-documented, forward, redirect");
	assert_complaint("http", "dialects", "m2, raft",
	    "[http] dialects: \"raft\" is not one of m2, hraft, raftdb, raft-kv-demo, raft-kv-example, etcd, "
	    "or \"all\" or \"none\" on its own");
	assert_complaint("http", "dialects", "none, m2",
	    "[http] dialects: \"none\" is not one of m2, hraft, raftdb, raft-kv-demo, raft-kv-example, etcd, "
	    "or \"all\" or \"none\" on its own");
	assert_complaint("http", "dialects", "",
	    "[http] dialects: \"\" is not one of m2, hraft, raftdb, raft-kv-demo, raft-kv-example, etcd, or "
	    "\"all\" or \"none\" on its own");
	assert_complaint(
	    "log", "level", "loud", "[log] level: \"loud\" is not one of error, warn, info, debug");
	assert_complaint("node", "id", "a\tb", "[node] id: it must not contain control characters");
	assert_complaint("node", "id", " a", "[node] id: it must not begin or end with a space");
	assert_complaint("http", "listen", "he:re",
	    "[http] listen: \"he:re\" is not an address like 10.0.0.1:8080, [::1]:8080, tls://:8443 or "
	    "unix:/PATH (up to 100 bytes), or a list of up to 8");
	assert_complaint("consul", "listen", "he:re",
	    "[consul] listen: \"he:re\" is not an address like 10.0.0.1:8500, [::1]:8500, tls://:8501 or "
	    "unix:/PATH (up to 100 bytes), or a list of up to 8");
	assert_complaint("metrics", "listen", "he:re",
	    "[metrics] listen: \"he:re\" is not an address like 10.0.0.1:2381, [::1]:2381, tls://:2381 or "
	    "unix:/PATH (up to 100 bytes), or a list of up to 8");
	assert_complaint("etcd", "more_peer_listen", "he:re",
	    "[etcd] more_peer_listen: \"he:re\" is not an address like 10.0.0.1:2380, [::1]:2380 or "
	    "tls://:2380, "
	    "or a list of up to 8");
	assert_complaint("cluster", "members", "n1=:9000",
	    "[cluster] members: \"n1=:9000\" is not a list like n1=host1:9000, n2=host2:9000");
}

static void the_nearest_option_is_named(void **state)
{
	(void)state;
	assert_complaint(
	    "raft", "elction", "1s", "there is no option [raft] elction; the nearest is [raft] election");
	assert_complaint(
	    "http", "election", "1s", "there is no option [http] election; the nearest is [raft] election");
	assert_complaint(
	    "htp", "listen", ":1", "there is no option [htp] listen; the nearest is [http] listen");
}

static void a_file_is_read(void **state)
{
	struct conf *c = conf_new();
	char *text = read_content(c, bytes_text("# a comment\n"
						"[node]\n"
						"  id = n1 ; the first\n"
						"\n"
						"[cluster]\r\n"
						"members = n1=a:1, n2=b:2\r\n"
						"members = n3=c:3\n"
						"[raft]\n"
						"\telection: 1s"));

	(void)state;
	assert_string_equal(text, "");
	assert_string_equal(c->node_id, "n1");
	assert_string_equal(c->cluster_members, "n1=a:1, n2=b:2, n3=c:3");
	assert_int_equal(c->raft_election.ns, span_ms(1000).ns);
	free(text);
	conf_free(c);
}

static void a_bad_file_is_refused_with_its_line(void **state)
{
	(void)state;
	assert_refused("[raft]\n\nelection = soon\n",
	    ":3: [raft] election: \"soon\" is not a duration with a unit, like 500ms, 1.5s, 2m, 1h30m, 1d");
	assert_refused("[raft]\nelektion = 1s\n[node]\nod = 1\n",
	    ":2: there is no option [raft] elektion; the nearest is [raft] election");
	assert_refused("id = n1\n", ":1: there is no option [] id; the nearest is [node] id");
	assert_refused("[node]\nid = n1\nid = n2\n", ":3: [node] id was already set on line 2");
	assert_refused("[node]\nid\n", ":2: this is neither [section] nor name = value" WRAP_HINT);
	assert_refused("[node]\ndata = /disk #2\n", ":2: [node] data: /disk #2: put spaces around the # or ; "
						    "of a comment, or quotation marks around the value");
	assert_refused("[raft]\nelection = # soon\n",
	    ":2: [raft] election: \"\" is not a duration with a unit, like 500ms, 1.5s, 2m, 1h30m, 1d");
	assert_refused("[node\nid = 1\n", ":1: this is neither [section] nor name = value" WRAP_HINT);
}

static struct conf *completed(const char *content, struct buf *why)
{
	struct conf *c = conf_new();
	char *text = read_content(c, bytes_text(content));

	buf_append_text(why, text);
	if (text[0] == '\0')
		conf_complete(c, why);
	free(text);
	return c;
}

static void typed_files_read_like_clean_ones(void **state)
{
	static const char *const pairs[][2] = {
		{ "[http] ui = no\n[log] level = warn\nslow = 2s",
		    "[http]\nui = no\n[log]\nlevel = warn\nslow = 2s" },
		{ "[ HTTP ] ; for clients\nIdle-Timeout = 5 s # short", "[http]\nidle_timeout = 5s" },
		{ "[node]\ndata = ~/a\n[audit]\nfile = '~/b'",
		    "[node]\ndata = /home/x/a\n[audit]\nfile = /home/x/b" },
		{ "[audit]\nfile = '/a \"b\" #1 ;2'", "[audit]\nfile = \"/a \"\"b\"\" #1 ;2\"" },
		{ "[http]\ntls_ciphers = A\u00a0,\u202fB", "[http]\ntls_ciphers = A, B" },
		{ "[http]\nlisten = 127.0.0.1:1 ; 10.0.0.1:1", "[http]\nlisten = 127.0.0.1:1" },
		{ "[http]\nlisten = 127.0.0.1 ; 10.0.0.1", "[http]\nlisten = 127.0.0.1" },
		{ "[http]\norigins = http://a ; http://b # two", "[http]\norigins = http://a" },
		{ "[consul]\nlisten = 127.0.0.1:1 ; 10.0.0.1:1", "[consul]\nlisten = 127.0.0.1:1" },
		{ "[cluster]\njoin = a:1, b:2 ; c:3", "[cluster]\njoin = a:1, b:2" },
		{ "[http]\ndialects = m2 ; hraft", "[http]\ndialects = m2" },
		{ "[cluster]\njoin = a:1 ; db2", "[cluster]\njoin = a:1" },
		{ "[cluster]\njoin = a:1 ; rack=2.", "[cluster]\njoin = a:1" },
		{ "[node]\ncpus = 0 ; NUMA0", "[node]\ncpus = 0" },
		{ "[cluster]\njoin = a:1 ; first", "[cluster]\njoin = a:1" },
		{ "[cluster]\njoin = a:1, # one\n# two\n  [::1]:2,\n  replace = yes",
		    "[cluster]\njoin = a:1, [::1]:2\nreplace = yes" },
		{ "[http]\norigins = HTTPS://a:443/ http://b:80, http://c:443",
		    "[http]\norigins = https://a, http://b, http://c:443" },
		{ "[http]\nlisten = localhost:81\nadvertise = a\n[peer]\nlisten = :91\nadvertise = b",
		    "[http]\nlisten = localhost:81\nadvertise = a:81\n[peer]\nlisten = :91\nadvertise = "
		    "b:91" },
		{ "[backup]\nevery = 1d\n[state]\ncache = 1GB",
		    "[backup]\nevery = 24h\n[state]\ncache = 1000000000" },
		{ "# a\r\n[node]\r\nid =\u00a0n1\u200b\u00a0; b\r", "[node]\nid = n1" },
		{ "\ufeff[node]\nid = \"n1\" # a\ndata = '/a b'", "[node]\nid = n1\ndata = /a b" },
		{ "[node]\nzone = \"\u201ca\u201d\"", "[node]\nzone = '\u201ca\u201d'" },
		{ "[http]\nhosts = 127.0.0.1,\u00a0localhost\u200b,\t'a'",
		    "[http]\nhosts = 127.0.0.1, localhost, a" },
		{ "[cluster]\njoin = \"a:1\", \"b\", http://c:3/ ; all 3",
		    "[cluster]\njoin = a:1, b:8080, http://c:3" },
	};
	struct buf why = { 0 }, printed = { 0 };

	(void)state;
	setenv("HOME", "/home/x", 1);
	for (size_t i = 0; i < countof(pairs); i++) {
		struct conf *typed = completed(pairs[i][0], &why), *clean = completed(pairs[i][1], &why),
			    *again;

		buf_clear(&printed);
		conf_print(typed, &printed);
		again = completed(buf_text(&printed), &why);
		if (why.size > 0 || !conf_equal(typed, clean) || !conf_equal(typed, again))
			fail_msg("%s: %s", pairs[i][0], buf_text(&why));
		conf_free(typed);
		conf_free(clean);
		conf_free(again);
	}
	buf_free(&why);
	buf_free(&printed);
}

static void lists_of_text_lose_only_what_stands_around_their_items(void **state)
{
	static const char *const cases[][5] = {
		{ "http", "hosts", "a,b, ::1", "a,b, ::1", "" },
		{ "http", "hosts", "a\u00a0b", "a\u00a0b", "contains a no-break space (U+00A0)" },
		{ "http", "hosts", "a, b c", "a, b c", "\"b c\" matches no host" },
		{ "http", "hosts", "a:8080", "a:8080", "\"a:8080\" matches no host" },
		{ "http", "tls_allowed_cn", "Ann Lee,\u00a0system:node", "Ann Lee, system:node", "" },
		{ "http", "tls_allowed_hostname", "a\ufeff,\u2009b", "a, b", "" },
		{ "peer", "tls_allowed_cn", "\u00a0,\u00a0", ",", "" },
		{ "peer", "tls_allowed_hostname", "'a', b\u00adc", "a, b\u00adc",
		    "contains an invisible character (U+00AD)" },
	};

	(void)state;
	for (size_t i = 0; i < countof(cases); i++) {
		const char *const *is = cases[i];
		const struct conf_input typed = { .value = is[2], .literal = is[2] };
		const struct conf_type *type;
		struct conf *c = conf_new(), *wanted = conf_new();
		struct buf why = { 0 };

		assert_int_equal(conf_set(wanted, is[0], is[1], is[3], &why), ERR_OK);
		assert_int_equal(conf_input_set(c, conf_find(is[0], is[1], &type), &typed, &why), ERR_OK);
		if (!conf_equal(c, wanted) || strstr(buf_text(&why), is[4]) == NULL ||
		    (why.size > 0) != (is[4][0] != '\0'))
			fail_msg("%s: %s", is[2], buf_text(&why));
		conf_free(c);
		conf_free(wanted);
		buf_free(&why);
	}
}

static void what_cannot_be_read_safely_names_its_cause(void **state)
{
	static const char *const pairs[][2] = {
		{ "# a\r[node]\rid =\u00a0n1\u200b\u00a0; b\r", ": line 1 has a CR without an LF" },
		{ "[node]\nid = \"n1\" # a\ndata = \u201c/a b\u201d",
		    ":3: [node] data: \u201c/a b\u201d begins with a typographic" },
		{ "[node] id = a\n[cluster] members = a=x ; b=y:2 ; c=z:3 ; three", AMBIGUOUS },
		{ "[node] id = a\n[cluster] members = a=x:9000 ; b=y:2 ;; c=z:3 # three; d=w:4", AMBIGUOUS },
		{ "[node] id = a\n[cluster] members = a=x ; b=y ; c=z", AMBIGUOUS },
		{ "[node] id = a\n[cluster] members = a=x:9000 ; was a=y:1", AMBIGUOUS },
		{ "[node] id = a\n[cluster] members = a=x:9000 ; rack=y", AMBIGUOUS },
		{ "[cluster]\njoin = 10.0.0.1 ; db2 ; both", AMBIGUOUS },
		{ "[http]\nhosts = 127.0.0.1,\u00a0localhost\u200b,\t\u201ca\u201d",
		    ":2: [http] hosts: an item begins with a typographic" },
		{ "[cluster]\njoin = a:1 ; \" b:2 \"", AMBIGUOUS },
		{ "[node]\ncpus = 0 ; 1", AMBIGUOUS },
		{ "[cluster]\njoin = \"a:1\", \"b\"; http://c:3/", AMBIGUOUS },
		{ "[node]\nzone = \u201ea\u201c", ":2: [node] zone: the value begins with a typographic" },
		{ "[node]\nid = \u2018n1\u2019", ":2: [node] id: \u2018n1\u2019 begins with a typographic" },
		{ "[cluster]\nmembers = \u00aba\u00bb=x:1",
		    ":2: [cluster] members: an item begins with a typographic" },
		{ "[cluster]\njoin = \"a:1;b:2\"", ":2: [cluster] join: put commas between the items" },
		{ "[cluster]\njoin = [\"a:1\", \"b:2\"]",
		    ":2: [cluster] join: write the list without brackets" },
		{ "[http] tls_clients require", ":1: this is neither" },
		{ "[http] tls_client = require", "the nearest is [http] tls_clients" },
		{ "[cluster]\nmembers = a=x:1,\nb=y:1", "to wrap a list" },
		{ "[node]\ndata = /a; the disk", "put spaces around" },
		{ "[http]\nlisten = a:1; public", AMBIGUOUS },
		{ "[node]\ndata = \"/a", "must be closed" },
		{ "[node]\nid = \"n1", "must be closed" },
		{ "[node]\ndata = $HOME/a", "variables are not expanded" },
		{ "[node]\ndata = ~no-such-user/a", "home directory" },
		{ "[node]\ndata = /a\u200bb", "a zero-width space (U+200B)" },
		{ "[node]\nid = n\u00a01", "a no-break space (U+00A0)" },
		{ "[node]\ni\u00add = n1", "an invisible character (U+00AD)" },
	};
	struct buf why = { 0 }, many = { 0 };

	(void)state;
	for (size_t i = 0; i < countof(pairs); i++) {
		buf_clear(&why);
		conf_free(completed(pairs[i][0], &why));
		if (strstr(buf_text(&why), pairs[i][1]) == NULL)
			fail_msg("%s: %s", pairs[i][0], buf_text(&why));
	}
	for (unsigned n = 0; n < RAFT_MEMBERS_MAX; n++)
		buf_printf(&many, "n%u=h%u:1,", n, n);
	assert_complaint("cluster", "members", buf_text(&many), "");
	buf_append_text(&many, "last=h:1");
	assert_complaint(
	    "cluster", "members", buf_text(&many), "[cluster] members: a cluster has at most 32 members");
	buf_free(&why);
	buf_free(&many);
}

static void a_long_line_is_not_cut_in_two(void **state)
{
	struct buf content = { 0 };
	char *text;

	(void)state;
	buf_append_text(&content, "[node]\nid = n1\n# ");
	memset(buf_extend(&content, 5000), 'x', 5000);
	buf_append_text(&content, "\n");
	text = (char *)buf_text(&content);
	assert_refused(text, "");
	memset(buf_extend(&content, INI_FILE_BYTES_MAX), '\n', INI_FILE_BYTES_MAX);
	assert_refused(buf_text(&content), ": the file is larger than 4 MiB");
	buf_free(&content);
}

static void a_line_of_400_bytes_is_read_whole(void **state)
{
	struct conf *c = conf_new();
	struct buf content = { 0 };
	char *text;

	(void)state;
	buf_append_text(&content, "[node]\ndata = /");
	memset(buf_extend(&content, 400), 'x', 400);
	text = read_content(c, buf_bytes(&content));
	assert_string_equal(text, "");
	assert_int_equal(strlen(c->node_data), 401);
	free(text);
	buf_free(&content);
	conf_free(c);
}

static void a_nul_is_refused(void **state)
{
	struct conf *c = conf_new();
	char *text = read_content(c, bytes_of("[node]\nid = n\0001\n", 16));

	(void)state;
	assert_non_null(strstr(text, ": line 2 is not UTF-8 (byte 0x00); convert it with iconv"));
	free(text);
	conf_free(c);
}

static void a_missing_file_is_named(void **state)
{
	struct conf *c = conf_new();
	struct buf why = { 0 };

	(void)state;
	assert_int_equal(conf_read(c, "/nonexistent/holdfast.conf", &why), ERR_NOT_FOUND);
	assert_string_equal(buf_text(&why), "/nonexistent/holdfast.conf: No such file or directory");
	buf_free(&why);
	conf_free(c);
}

static void a_directory_without_a_configuration_is_no_configuration(void **state)
{
	char place[] = "/tmp/holdfast-conf-XXXXXX", *parts, *said;
	struct conf *c = conf_new();
	struct buf why = { 0 };

	(void)state;
	assert_non_null(mkdtemp(place));
	parts = xasprintf("%s/conf.d", place);
	assert_int_equal(mkdir(parts, 0700), 0);
	assert_int_equal(conf_read(c, place, &why), ERR_NOT_FOUND);
	said = xasprintf("%s: the directory has neither holdfast.conf nor conf.d/NAME.conf", place);
	assert_string_equal(buf_text(&why), said);
	free(said);
	buf_free(&why);
	rmdir(parts);
	free(parts);
	rmdir(place);
	conf_free(c);
}

static struct conf *unusual_conf(void)
{
	struct conf *c = conf_new();
	struct buf why = { 0 };

	assert_int_equal(conf_set(c, "node", "id", "n2", &why), ERR_OK);
	assert_int_equal(conf_set(c, "raft", "election", "1500ms", &why), ERR_OK);
	assert_int_equal(conf_set(c, "raft", "heartbeat", "123456us", &why), ERR_OK);
	assert_int_equal(conf_set(c, "log", "segment", "65537", &why), ERR_OK);
	assert_int_equal(conf_set(c, "http", "listen", ":81", &why), ERR_OK);
	assert_int_equal(conf_set(c, "cluster", "members", "n1=a:1,n2=b:2", &why), ERR_OK);
	assert_int_equal(conf_set(c, "peer", "listen", ":2", &why), ERR_OK);
	assert_int_equal(conf_set(c, "cluster", "new_cluster", "1", &why), ERR_OK);
	assert_int_equal(conf_set(c, "log", "level", "error", &why), ERR_OK);
	assert_int_equal(conf_complete(c, &why), ERR_OK);
	buf_free(&why);
	return c;
}

static void what_is_printed_reads_as_equal(void **state)
{
	struct conf *c = unusual_conf(), *again = conf_new();
	struct buf printed = { 0 }, why = { 0 };
	char *text;

	(void)state;
	conf_print(c, &printed);
	text = read_content(again, buf_bytes(&printed));
	assert_string_equal(text, "");
	assert_true(conf_equal(c, again));
	assert_int_equal(conf_complete(again, &why), ERR_OK);
	assert_true(conf_equal(c, again));
	free(text);
	buf_free(&printed);
	conf_free(again);
	conf_free(c);
}

static void what_is_encoded_decodes_as_equal(void **state)
{
	struct conf *c = unusual_conf(), *preset = conf_new(), *again;
	struct buf encoded = { 0 };

	(void)state;
	conf_encode(c, NULL, &encoded);
	assert_int_equal(conf_decode(buf_bytes(&encoded), &again), ERR_OK);
	assert_true(conf_equal(c, again));
	assert_false(conf_equal(c, preset));
	conf_free(again);
	for (size_t size = 0; size < encoded.size; size++)
		assert_int_equal(conf_decode(bytes_of(encoded.data, size), &again), ERR_MALFORMED);
	buf_append_text(&encoded, "x");
	assert_int_equal(conf_decode(buf_bytes(&encoded), &again), ERR_MALFORMED);
	buf_free(&encoded);
	conf_free(preset);
	conf_free(c);
}

static void completing_fills_in_what_follows(void **state)
{
	struct conf *c = unusual_conf();
	char *path = conf_socket_path(c, 3);

	(void)state;
	assert_string_equal(c->node_data, "./holdfast-n2");
	assert_string_equal(c->node_run, "./holdfast-n2/run");
	assert_string_equal(path, "./holdfast-n2/run/http-3.sock");
	assert_string_equal(c->peer_advertise, "b:2");
	assert_int_not_equal(c->http_advertise[0], ':');
	assert_true(c->http_workers >= 1);
	assert_int_equal(
	    c->state_cache, MIN(MAX(memory_bytes() / 16, UINT64_C(64) << 20), UINT64_C(1) << 30));
	free(path);
	conf_free(c);
}

static void a_deep_data_directory_has_its_sockets_too(void **state)
{
	struct conf *c = conf_new();
	struct buf why = { 0 };
	char deep[120] = "/";

	(void)state;
	memset(deep + 1, 'd', sizeof(deep) - 2);
	assert_int_equal(conf_set(c, "node", "id", "n1", &why), ERR_OK);
	assert_int_equal(conf_set(c, "node", "data", deep, &why), ERR_OK);
	assert_int_equal(conf_complete(c, &why), ERR_OK);
	assert_string_equal(c->node_run + strlen(deep), "/run");
	buf_free(&why);
	conf_free(c);
}

static void assert_disagree(const char *section, const char *name, const char *value, const char *expected)
{
	struct conf *c = conf_new();
	struct buf why = { 0 };

	assert_int_equal(conf_set(c, "node", "id", "n1", &why), ERR_OK);
	assert_int_equal(conf_set(c, section, name, value, &why), ERR_OK);
	assert_int_equal(conf_complete(c, &why), ERR_BAD_REQUEST);
	assert_string_equal(buf_text(&why), expected);
	buf_free(&why);
	conf_free(c);
}

static bool overlap(const char *one, const char *other)
{
	struct addr a, b;

	assert_true(addr_parse(bytes_text(one), &a) && addr_parse(bytes_text(other), &b));
	assert_int_equal(addr_overlap(&a, &b), addr_overlap(&b, &a));
	return addr_overlap(&a, &b);
}

static void two_addresses_overlap_where_only_one_can_be_listened_on(void **state)
{
	(void)state;
	assert_true(overlap("10.0.0.1:80", "10.0.0.1:080"));
	assert_true(overlap(":80", "10.0.0.1:80"));
	assert_true(overlap(":80", "[::1]:80"));
	assert_true(overlap("[::]:80", "10.0.0.1:80"));
	assert_true(overlap("0.0.0.0:80", "10.0.0.1:80"));
	assert_true(overlap("0.0.0.0:80", "[::]:80"));
	assert_true(overlap("0.0.0.0:80", "n1.example:80"));
	assert_true(overlap("[::1]:80", "[0:0::1]:80"));
	assert_true(overlap("localhost:80", "127.0.0.1:80"));
	assert_true(overlap("n1.example:80", "N1.example:80"));
	assert_false(overlap(":80", ":81"));
	assert_false(overlap("10.0.0.1:80", "10.0.0.2:80"));
	assert_false(overlap("0.0.0.0:80", "[::1]:80"));
	assert_false(overlap("127.0.0.1:80", "[::1]:80"));
	assert_false(overlap("n1.example:80", "n2.example:80"));
}

/* Completes a configuration with these sizes, as if from a file. NULL leaves the default. */
static void assert_sizes(
    const char *value, const char *body_max, const char *request_bytes, const char *expected)
{
	const char *options[][3] = { { "node", "id", "n1" }, { "limits", "value", value },
		{ "http", "body_max", body_max }, { "limits", "request_bytes", request_bytes } };
	const struct conf_type *type;
	struct conf *c = conf_new();
	struct buf said = { 0 };

	for (size_t i = 0; i < countof(options); i++) {
		if (options[i][2] == NULL)
			continue;
		assert_int_equal(conf_set(c, options[i][0], options[i][1], options[i][2], &said), ERR_OK);
		conf_set_origin(c, conf_find(options[i][0], options[i][1], &type), "file");
	}
	if (conf_complete(c, &said) == ERR_OK)
		buf_printf(&said, "%u KiB in %u KiB", (unsigned)(c->limits_value / 1024),
		    (unsigned)(c->http_body_max / 1024));
	assert_string_equal(buf_text(&said), expected);
	buf_free(&said);
	conf_free(c);
}

static void larger_defaults_do_not_refuse_an_older_configuration(void **state)
{
	(void)state;
	assert_sizes(NULL, NULL, NULL, "1536 KiB in 3072 KiB");
	assert_sizes(NULL, "1MiB", NULL, "1024 KiB in 1024 KiB");
	assert_sizes(NULL, NULL, "4MiB", "1536 KiB in 2048 KiB");
	assert_sizes("4MiB", "2MiB", NULL, "file: [limits] value: it must not exceed [http] body_max");
	assert_sizes("1MiB", "512KiB", NULL, "file: [limits] value: it must not exceed [http] body_max");
	assert_sizes(
	    NULL, "3MiB", "4MiB", "file: [limits] request_bytes: it must be at least twice [http] body_max");
}

static void options_must_agree(void **state)
{
	(void)state;
	assert_disagree(
	    "raft", "election", "299ms", "[raft] election: it must be at least three times [raft] heartbeat");
	assert_disagree("peer", "listen", ":8080",
	    "the default ([http] listen = 127.0.0.1:8080) and the default ([peer] listen = :8080) are the "
	    "same port on this machine: HTTP clients and the other nodes need separate ports; change one of "
	    "them");
	assert_disagree("consul", "listen", ":8080",
	    "the default ([http] listen = 127.0.0.1:8080) and the default ([consul] listen = :8080) are the "
	    "same port on this machine: HTTP clients and Consul's clients need separate ports; change one of "
	    "them");
	assert_disagree("consul", "listen", ":9000",
	    "the default ([consul] listen = :9000) and the default ([peer] listen = 127.0.0.1:9000) are the "
	    "same port on this machine: Consul's clients and the other nodes need separate ports; change one "
	    "of them");
	assert_disagree("consul", "listen", ":1, a:1", "[consul] listen: two of the listeners use :1");
	assert_disagree("consul", "listen", ":1, :2, :3, :4, :5, :6, :7, :8",
	    "[consul] listen: together with [http] listen it may have at most 8 addresses");
	assert_disagree("consul", "listen", "tls://:1",
	    "[consul] listen: tls:// needs [http] tls_certificate and tls_key");
	assert_disagree(
	    "cluster", "members", "n2=b:2, n3=c:3", "[cluster] members: this node, n1, is not among them");
	assert_disagree("cluster", "members", "n1=b:9001, n2=c:9000",
	    "[cluster] members: this node, n1, is listed at b:9001 and [peer] listen is 127.0.0.1:9000: "
	    "correct the list, or set [peer] advertise to the address at which the others reach it");
	assert_disagree("cluster", "members", "n1=b:2, n2=b:2", "[cluster] members: n1=b:2 is listed twice");
	assert_disagree("node", "id", "a b",
	    "[node] id: \"a b\" is not a valid name: it must not be empty or contain spaces or = , ; /");
	assert_disagree("state", "cache", "1023KiB",
	    "[state] cache: it must be 0 or at least 1MiB, which is 1048576 bytes, but it is 1047552 bytes");
	assert_disagree("limits", "memory", "16MB",
	    "[limits] memory: it must be 0 or at least 16MiB, which is 16777216 bytes, but it is 16000000 "
	    "bytes");
	assert_disagree("peer", "advertise", ":9", "[peer] advertise: it needs a host that others can reach");
}

static void addresses_are_taken_apart(void **state)
{
	struct sockaddr_storage to;
	socklen_t size;
	struct addr a;

	(void)state;
	assert_true(addr_parse(bytes_text("[::1]:8080"), &a));
	assert_string_equal(a.host, "::1");
	assert_string_equal(a.port, "8080");
	assert_true(addr_parse(bytes_text(":1"), &a));
	assert_string_equal(a.host, "");
	assert_int_equal(addr_resolve(&a, &to, &size), ERR_OK);
	assert_true(addr_parse(bytes_text("127.0.0.1:65535"), &a));
	assert_int_equal(addr_resolve(&a, &to, &size), ERR_OK);
	assert_int_equal(to.ss_family, AF_INET);
	assert_false(addr_parse(bytes_text(""), &a));
	assert_false(addr_parse(bytes_text("a"), &a));
	assert_false(addr_parse(bytes_text("a:"), &a));
	assert_false(addr_parse(bytes_text("a:0"), &a));
	assert_false(addr_parse(bytes_text("a:65536"), &a));
	assert_false(addr_parse(bytes_text("a:123456"), &a));
	assert_false(addr_parse(bytes_text("::1:80"), &a));
	assert_false(addr_parse(bytes_text("[]:80"), &a));
	assert_false(addr_parse(bytes_text("http://a:80"), &a));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(defaults_are_there),
		cmocka_unit_test(every_type_is_read),
		cmocka_unit_test(key_and_value_are_not_larger_than_the_state_takes),
		cmocka_unit_test(what_is_wrong_is_said),
		cmocka_unit_test(the_nearest_option_is_named),
		cmocka_unit_test(a_file_is_read),
		cmocka_unit_test(a_bad_file_is_refused_with_its_line),
		cmocka_unit_test(typed_files_read_like_clean_ones),
		cmocka_unit_test(lists_of_text_lose_only_what_stands_around_their_items),
		cmocka_unit_test(what_cannot_be_read_safely_names_its_cause),
		cmocka_unit_test(a_long_line_is_not_cut_in_two),
		cmocka_unit_test(a_line_of_400_bytes_is_read_whole),
		cmocka_unit_test(a_nul_is_refused),
		cmocka_unit_test(a_missing_file_is_named),
		cmocka_unit_test(a_directory_without_a_configuration_is_no_configuration),
		cmocka_unit_test(what_is_printed_reads_as_equal),
		cmocka_unit_test(what_is_encoded_decodes_as_equal),
		cmocka_unit_test(completing_fills_in_what_follows),
		cmocka_unit_test(a_deep_data_directory_has_its_sockets_too),
		cmocka_unit_test(two_addresses_overlap_where_only_one_can_be_listened_on),
		cmocka_unit_test(larger_defaults_do_not_refuse_an_older_configuration),
		cmocka_unit_test(options_must_agree),
		cmocka_unit_test(addresses_are_taken_apart),
	};

	unsetenv("RUNTIME_DIRECTORY");
	unsetenv("STATE_DIRECTORY");
	return cmocka_run_group_tests_name("conf", tests, NULL, NULL);
}
