/* The command top. Each node measures the requests that come in at it, and this adds up their reports. */
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <unistd.h>

#include "ctl/client/census.h"
#include "ctl/command.h"
#include "ctl/io/grid.h"

#define SECONDS_MOST 60
#define CLIENTS_SHOWN 20
#define HOLDERS_SHOWN 3 /* besides those */
#define HOLDER_BYTES_LEAST 65536 /* a client that reads has less under way */
#define SHARE_BAR "##########"
#define LINES_AROUND_CLIENTS 6 /* the title, a gap, the heading, the others, the total and the cursor */
#define CLEAR_SCREEN "\033[H\033[2J"

/* --- measuring --- */

/* Two endpoints may lead to one node. */
static bool is_site_counted(const struct census *c, size_t i)
{
	return !site_is_foreign(c, &c->sites[i]) &&
	       (i == 0 || strcmp(c->sites[i].name, c->sites[i - 1].name) != 0);
}

/* A node that was down at the census is asked too, because it may come back. */
static bool can_ask_site(const struct site *s)
{
	return *s->url != '\0' && (s->status != NULL || s->trip->status != 200);
}

static void measure_sites(const struct census *c, long long seconds, struct trip *trips[SITES_MOST])
{
	struct query q = query_new("GET", "/v1/clients");

	query_number(&q, "seconds", seconds);
	q.wait = span_ms(seconds * 1000);
	for (size_t i = 0; i < c->count; i++)
		trips[i] = is_site_counted(c, i) && can_ask_site(&c->sites[i])
			       ? trip_start(c->sites[i].url, &q, census_patience())
			       : NULL;
	for (size_t i = 0; i < c->count; i++)
		if (trips[i] != NULL)
			trip_finish(trips[i]);
	query_free(&q);
}

/* --- adding up --- */

/* The figures that add up. The longest wait does not. */
static const char *const client_sums[] = { "work_us", "requests", "bytes", "answers", "wait_us",
	"held_bytes" };
#define CLIENT_SUMS countof(client_sums)

static void add_client_figures(json_t *to, const json_t *more)
{
	for (size_t i = 0; i < CLIENT_SUMS; i++)
		json_object_set_new(to, client_sums[i],
		    json_integer(doc_number(to, client_sums[i]) + doc_number(more, client_sums[i])));
	json_object_set_new(to, "wait_max_us",
	    json_integer(MAX(doc_number(to, "wait_max_us"), doc_number(more, "wait_max_us"))));
}

static const char *client_kind_of(const json_t *client)
{
	return doc_has(client, "principal") ? "principal" : "address";
}

static const char *client_name_of(const json_t *client)
{
	return doc_text(client, client_kind_of(client));
}

/* A principal may have a name that looks like an address, so the kinds stay apart. */
static json_t *find_or_add_client(json_t *clients, const json_t *like)
{
	const char *kind = client_kind_of(like), *name = client_name_of(like);
	json_t *client;

	for (size_t i = 0; (client = json_array_get(clients, i)) != NULL; i++)
		if (doc_has(client, kind) && strcmp(doc_text(client, kind), name) == 0)
			return client;
	client = json_pack("{ss}", kind, name);
	json_array_append_new(clients, client);
	return client;
}

static void add_node_report(json_t *report, const json_t *of_node)
{
	const json_t *client;

	add_client_figures(report, of_node);
	if (!doc_is(of_node, "exact"))
		json_object_set_new(report, "exact", json_false());
	for (size_t i = 0; (client = doc_at(of_node, "clients", i)) != NULL; i++)
		add_client_figures(find_or_add_client(json_object_get(report, "clients"), client), client);
}

static int compare_client_work(const json_t *a, const json_t *b)
{
	for (size_t i = 0; i < CLIENT_SUMS; i++)
		if (doc_number(a, client_sums[i]) != doc_number(b, client_sums[i]))
			return doc_number(a, client_sums[i]) < doc_number(b, client_sums[i]) ? 1 : -1;
	return strcmp(client_name_of(a), client_name_of(b));
}

static void add_site_outcome(json_t *report, const struct site *s, struct trip *t)
{
	const char *problem;

	if (t != NULL && t->status == 200 && doc_has(trip_json(t), "clients")) {
		add_node_report(report, trip_json(t));
		json_array_append_new(json_object_get(report, "nodes"), json_string(s->name));
		return;
	}
	problem = t == NULL ? site_problem(s) : trip_problem(t);
	/* Asking again would only fill the audit log, or get this address banned. */
	if (t != NULL && trip_is_denied(t))
		quit(EXIT_DENIED, "%s: %s", s->name, problem);
	json_object_set_new(json_object_get(report, "missing"), s->name, json_string(problem));
}

/* Returns the sum of the nodes' reports, with "nodes" that have given one and "missing" ones. */
static json_t *measure_cluster(const struct census *c, long long seconds)
{
	json_t *report = json_pack(
	    "{sIs[]s{}sbs[]}", "seconds", (json_int_t)seconds, "nodes", "missing", "exact", true, "clients");
	struct trip *trips[SITES_MOST];

	measure_sites(c, seconds, trips);
	add_client_figures(report, NULL);
	for (size_t i = 0; i < c->count; i++)
		if (is_site_counted(c, i))
			add_site_outcome(report, &c->sites[i], trips[i]);
	census_forget(c, trips);
	doc_sort(json_object_get(report, "clients"), compare_client_work);
	return report;
}

/* --- printing --- */

static void add_client_row(struct grid *g, const json_t *report, const json_t *client, const char *name)
{
	const double seconds = (double)doc_number(report, "seconds"),
		     work = (double)doc_number(report, "work_us");
	const double share = work == 0 ? 0 : (double)doc_number(client, "work_us") / work;
	const double answers = (double)doc_number(client, "answers");
	const double held = (double)doc_number(client, "held_bytes");
	const int bar = client == report ? 0 : (int)(share * (sizeof(SHARE_BAR) - 1) + 0.5);

	grid_add_text(g, name);
	grid_add(g, COLOUR_NONE, "%3.0f%% %.*s", 100 * share, bar, SHARE_BAR);
	grid_add(g, COLOUR_NONE, "%.*f", (double)doc_number(client, "requests") < 10 * seconds,
	    (double)doc_number(client, "requests") / seconds);
	grid_add_text(g, quantity_bytes((double)doc_number(client, "bytes") / seconds).text);
	grid_add_text(g,
	    answers == 0 ? "" : quantity_seconds((double)doc_number(client, "wait_us") / answers / 1e6).text);
	grid_add_text(g, answers == 0 || !doc_has(client, "wait_max_us")
			     ? ""
			     : quantity_seconds((double)doc_number(client, "wait_max_us") / 1e6).text);
	grid_add_text(g, held == 0 ? "" : quantity_bytes(held).text);
}

/* Returns what the total has beyond the listed clients. Their longest wait is not known. The caller owns it. */
static json_t *sum_unlisted_clients(const json_t *report)
{
	json_t *others = json_object();
	const json_t *client;

	for (size_t s = 0; s < CLIENT_SUMS; s++) {
		long long rest = doc_number(report, client_sums[s]);

		for (size_t i = 0; (client = doc_at(report, "clients", i)) != NULL; i++)
			rest -= doc_number(client, client_sums[s]);
		json_object_set_new(others, client_sums[s], json_integer(rest));
	}
	return others;
}

static void print_client_table(const json_t *report)
{
	struct grid g = grid_new("CLIENT WORK REQUESTS/S BYTES/S WAIT LONGEST MEMORY");
	json_t *others = sum_unlisted_clients(report);
	const json_t *client;

	for (size_t i = 0; (client = doc_at(report, "clients", i)) != NULL; i++)
		add_client_row(&g, report, client, client_name_of(client));
	if (doc_number(others, "requests") > 0 || doc_number(others, "bytes") > 0 ||
	    doc_number(others, "held_bytes") > 0)
		add_client_row(&g, report, others, "(others)");
	add_client_row(&g, report, report, "(total)");
	grid_finish(&g);
	json_decref(others);
}

static int compare_client_memory(const json_t *a, const json_t *b)
{
	const long long more = doc_number(b, "held_bytes") - doc_number(a, "held_bytes");

	return more == 0 ? compare_client_work(a, b) : more > 0 ? 1 : -1;
}

/* Keeps the first clients, and a few others that hold much memory. A client that does not read causes no work. */
static void choose_shown_clients(json_t *clients, size_t most)
{
	json_t *holders = json_array();

	for (size_t i = json_array_size(clients); i-- > most;) {
		if (doc_number(json_array_get(clients, i), "held_bytes") >= HOLDER_BYTES_LEAST)
			json_array_append(holders, json_array_get(clients, i));
		json_array_remove(clients, i);
	}
	doc_sort(holders, compare_client_memory);
	for (size_t i = 0; i < json_array_size(holders) && i < HOLDERS_SHOWN; i++)
		json_array_append(clients, json_array_get(holders, i));
	json_decref(holders);
}

static void print_top_report(json_t *report, size_t clients_most)
{
	const char *node;
	json_t *problem;

	choose_shown_clients(json_object_get(report, "clients"), clients_most);
	if (option_wants_json())
		doc_print(stdout, report);
	else if (doc_at(report, "nodes", 0) != NULL)
		print_client_table(report);
	json_object_foreach(json_object_get(report, "missing"), node, problem)
	    remark("%s was skipped: %s", node, json_string_value(problem));
	if (!doc_is(report, "exact"))
		remark("there are very many clients, so each client's figures may be slightly too low");
}

/* --- the screen --- */

static bool can_refresh_screen(void)
{
	const char *term = getenv("TERM");

	return !option_wants_json() && output_is_terminal(stdout) && term != NULL &&
	       strcmp(term, "dumb") != 0;
}

/* Each missing node takes a line too. */
static size_t count_screen_rows(const json_t *report)
{
	const size_t taken =
	    LINES_AROUND_CLIENTS + HOLDERS_SHOWN + json_object_size(json_object_get(report, "missing"));
	struct winsize size;

	if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0)
		return CLIENTS_SHOWN;
	return size.ws_row > taken ? size.ws_row - taken : 1;
}

/* A signal ends it. The terminal's modes are never changed, so there is nothing to restore. */
__attribute__((noreturn)) static void refresh_top_screen(const struct census *c, long long seconds)
{
	for (;;) {
		const struct instant due = instant_add(clock_now(), span_ms(seconds * 1000));
		json_t *report = measure_cluster(c, seconds);
		const size_t nodes = json_array_size(json_object_get(report, "nodes"));

		output_live("");
		printf(CLEAR_SCREEN "The last %llds on %zu node%s. Press Ctrl-C to exit.\n\n", seconds, nodes,
		    nodes == 1 ? "" : "s");
		print_top_report(
		    report, option_given(OPT_LIMIT) ? option_number(OPT_LIMIT) : count_screen_rows(report));
		output_flush(stdout);
		json_decref(report);
		/* Nodes that are down refuse at once. */
		while (!instant_passed(due, clock_now()))
			trips_advance();
	}
}

int command_top(const struct call *call)
{
	const long long interval_ms = span_to_ms(option_span(OPT_INTERVAL)), seconds = interval_ms / 1000;
	struct census c;
	json_t *report;
	int status;

	(void)call;
	if (interval_ms % 1000 != 0 || seconds < 1 || seconds > SECONDS_MOST)
		quit(EXIT_USAGE, "--interval must be whole seconds, from 1s to %ds", SECONDS_MOST);
	output_require();
	census_demand(&c);
	output_live("measuring...");
	if (can_refresh_screen())
		refresh_top_screen(&c, seconds);
	report = measure_cluster(&c, seconds);
	output_live("");
	print_top_report(report, option_given(OPT_LIMIT) ? option_number(OPT_LIMIT) : CLIENTS_SHOWN);
	status = doc_at(report, "nodes", 0) == NULL                         ? EXIT_UNAVAILABLE
		 : json_object_size(json_object_get(report, "missing")) > 0 ? EXIT_UNHEALTHY
									    : EXIT_OK;
	json_decref(report);
	census_free(&c);
	return status;
}
