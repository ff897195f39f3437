#define _GNU_SOURCE
#include "worker/backup/chain/names.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/text/timestamp.h"

#define INDEX_LIMIT UINT64_C(10000000000000000) /* 16 digits, which is above 2^53 */
/* Two levels of folders keep each one small at any rate of writes. */
#define INNER_INDEXES 10000
#define INNER_FOLDERS 1000
#define TIME_FORMAT "%Y%m%dT%H%M%S"

__attribute__((format(printf, 1, 2))) static struct chain_text format_chain_text(const char *format, ...)
{
	struct chain_text t;
	va_list ap;

	va_start(ap, format);
	vsnprintf(t.text, sizeof(t.text), format, ap);
	va_end(ap);
	return t;
}

bool backup_history_equal(struct backup_history a, struct backup_history b)
{
	return a.cluster == b.cluster && a.timeline == b.timeline && strcmp(a.within, b.within) == 0;
}

bool backup_history_is_within(struct backup_history inner, struct backup_history outer)
{
	const struct chain_text folder = format_chain_text("%s/", chain_history_name(outer).text);

	return bytes_begins(bytes_text(inner.within), bytes_text(folder.text));
}

bool backup_history_supersedes(struct backup_history later, struct backup_history earlier)
{
	return later.cluster == earlier.cluster && later.timeline > earlier.timeline &&
	       strcmp(later.within, earlier.within) == 0;
}

struct chain_text chain_history_name(struct backup_history h)
{
	return format_chain_text("%s%016" PRIx64 "-%" PRIu32, h.within, h.cluster, h.timeline);
}

struct chain_text chain_folder(struct backup_history h, bool of_bases)
{
	return format_chain_text("%s/%s/", chain_history_name(h).text, of_bases ? "base" : "delta");
}

struct chain_text chain_delta_bound(struct backup_history h, uint64_t index)
{
	const uint64_t folder = index / INNER_INDEXES;

	return format_chain_text("%s%09" PRIu64 "/%03" PRIu64 "/%016" PRIu64, chain_folder(h, false).text,
	    folder / INNER_FOLDERS, folder % INNER_FOLDERS, index);
}

struct chain_text chain_file_name(struct backup_history h, const struct chain_file *f)
{
	const struct chain_text start =
	    f->entries == 0
		? format_chain_text("%s%016" PRIu64, chain_folder(h, true).text, f->end.index)
		: format_chain_text("%s-n%" PRIu64, chain_delta_bound(h, f->end.index).text, f->entries);
	const time_t seconds = (time_t)(f->end.time_ms / 1000);
	struct tm tm = { 0 };
	char date[32];

	gmtime_r(&seconds, &tm);
	strftime(date, sizeof(date), TIME_FORMAT, &tm);
	return format_chain_text("%s-r%" PRIu64 "-%s.%03" PRIu64 "Z-%08" PRIx32 "-%08" PRIx32 ".zst%s",
	    start.text, f->end.revision, date, f->end.time_ms % 1000, f->end.tag, f->keys,
	    f->is_encrypted ? ".age" : "");
}

/* The parsers are lax, and then compare the name with the one that they would have made. */
static uint64_t take_name_number(const char **at, const char *mark, int base)
{
	uint64_t number;
	char *end;

	if (strncmp(*at, mark, strlen(mark)) != 0)
		return 0;
	number = strtoull(*at + strlen(mark), &end, base);
	*at = end;
	return number;
}

bool chain_parse_history(const char *name, struct backup_history *out)
{
	*out = (struct backup_history){ 0 };
	for (const char *at = name; (size_t)(at - name) < sizeof(out->within); at++) {
		memcpy(out->within, name, (size_t)(at - name));
		out->cluster = take_name_number(&at, "", 16);
		out->timeline = (uint32_t)take_name_number(&at, "-", 10);
		if (out->timeline == 0 || !bytes_equal(bytes_of(name, (size_t)(at - name)),
					      bytes_text(chain_history_name(*out).text)))
			return false;
		if (*at != '/')
			return *at == '\0';
	}
	return false;
}

bool chain_parse_file(struct backup_history h, const char *name, struct chain_file *out)
{
	const char *at = strrchr(name, '/');
	struct tm tm = { 0 };

	if (at == NULL)
		return false;
	out->end.index = take_name_number(&at, "/", 10);
	out->entries = take_name_number(&at, "-n", 10);
	out->end.revision = take_name_number(&at, "-r", 10);
	if ((at = strptime(at, "-" TIME_FORMAT, &tm)) == NULL)
		return false;
	out->end.time_ms = (uint64_t)timegm(&tm) * 1000 + take_name_number(&at, ".", 10);
	out->end.tag = (uint32_t)take_name_number(&at, "Z-", 16);
	out->keys = (uint32_t)take_name_number(&at, "-", 16);
	out->is_encrypted = strcmp(at, ".zst") != 0;
	return out->entries < out->end.index && out->end.index < INDEX_LIMIT &&
	       strcmp(name, chain_file_name(h, out).text) == 0;
}

struct chain_text chain_describe_time(uint64_t time_ms)
{
	struct buf time = { 0 };
	struct chain_text t;

	timestamp_put(&time, time_ms);
	t = format_chain_text("%s", buf_text(&time));
	buf_free(&time);
	return t;
}

struct chain_text chain_describe_point(struct backup_point p)
{
	return format_chain_text(
	    "revision %" PRIu64 " of %s", p.revision, chain_describe_time(p.time_ms).text);
}
