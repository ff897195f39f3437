#include "ctl/target/claim.h"

#include <stdlib.h>

#include "common/text/quantity.h"
#include "ctl/client/census.h"
#include "ctl/client/failover.h"
#include "common/diagnosis/series.h"

#define CLAIMED_NUMBER_MOST 1e16

/* 0: the node has no such metric. */
static uint64_t read_claimed_number(struct trip *metrics, const char *name, double factor)
{
	const double value = series_value(trip_text(metrics), "holdfast_backup_%s", name) * factor;

	return value > 0 && value < CLAIMED_NUMBER_MOST ? (uint64_t)(value + 0.5) : 0;
}

/* NULL: the node has not told it. */
static const char *find_claimed_option(struct trip *config, const char *name)
{
	const json_t *all = config != NULL && config->status == 200 ? trip_json(config) : NULL, *o;

	for (size_t i = 0; (o = doc_at(all, "options", i)) != NULL; i++)
		if (strcmp(doc_text(o, "section"), "backup") == 0 && strcmp(doc_text(o, "name"), name) == 0)
			return doc_text(o, "value");
	return NULL;
}

static void read_claimed_options(struct claim *c, struct trip *config)
{
	const char *value;

	if ((value = find_claimed_option(config, "target")) != NULL)
		c->target = xstrdup(value);
	if ((value = find_claimed_option(config, "interval")) != NULL)
		quantity_parse_ms(bytes_text(value), &c->interval_ms);
	if ((value = find_claimed_option(config, "heartbeat")) != NULL)
		quantity_parse_ms(bytes_text(value), &c->heartbeat_ms);
}

static bool differ_in_recipients(struct trip *config, struct trip *other)
{
	const char *a = find_claimed_option(config, "recipients"),
		   *b = find_claimed_option(other, "recipients");

	return a != NULL && b != NULL && strcmp(a, b) != 0;
}

/* The node that ships knows best, and the others know what it has told them. 0: the node has no target. */
static uint64_t rank_claimant(struct trip *metrics)
{
	return read_claimed_number(metrics, "continuous", 1) +
	       (read_claimed_number(metrics, "timeline", 1) != 0) +
	       read_claimed_number(metrics, "shipping", 1);
}

void claim_ask(struct claim *c)
{
	struct trip *metrics[SITES_MOST], *configs[SITES_MOST];
	uint64_t best_rank = 0;
	struct census census;
	size_t best = 0;

	claim_free(c);
	census_demand(&census);
	census_fetch(&census, "/metrics", metrics);
	census_fetch(&census, "/v1/config", configs);
	c->history.cluster = strtoull(doc_text(census.view, "cluster"), NULL, 16);
	c->index = (uint64_t)doc_number(census.view, "commit");
	for (size_t i = 0; i < census.count; i++) {
		if (site_is_foreign(&census, &census.sites[i]))
			continue;
		if (read_claimed_number(metrics[i], "target_differs", 1) != 0)
			buf_printf(
			    &c->doubters, "%s%s", c->doubters.size > 0 ? ", " : "", census.sites[i].name);
		if (rank_claimant(metrics[i]) > best_rank)
			best_rank = rank_claimant(metrics[best = i]);
	}
	c->has_target = best_rank > 0;
	if (c->has_target) {
		c->history.timeline = (uint32_t)read_claimed_number(metrics[best], "timeline", 1);
		c->promise =
		    (struct backup_promise){ read_claimed_number(metrics[best], "promised_revision", 1),
			    read_claimed_number(metrics[best], "promised_time_seconds", 1000),
			    read_claimed_number(metrics[best], "promised_retention_seconds", 1000) };
		c->owes_promise =
		    series_value(trip_text(metrics[best]), "holdfast_backup_promised_revision") == 0;
		read_claimed_options(c, configs[best]);
		for (size_t i = 0; i < census.count; i++)
			if (!site_is_foreign(&census, &census.sites[i]) && rank_claimant(metrics[i]) > 0 &&
			    differ_in_recipients(configs[i], configs[best]))
				buf_printf(&c->dissenters, "%s%s", c->dissenters.size > 0 ? ", " : "",
				    census.sites[i].name);
	}
	census_forget(&census, metrics);
	census_forget(&census, configs);
	census_free(&census);
}

void claim_free(struct claim *c)
{
	free(c->target);
	buf_free(&c->doubters);
	buf_free(&c->dissenters);
	*c = (struct claim){ 0 };
}

uint64_t claim_ask_revision(void)
{
	struct query q = query_new("GET", "/v1/revision");
	json_t *answer = failover_ask(&q);
	const uint64_t revision = (uint64_t)doc_number(answer, "revision");

	json_decref(answer);
	return revision;
}
