#include <stdlib.h>
#include <string.h>

#include "ctl/doctor/diagnose_outside.h"
#include "ctl/io/input.h"

#define SHOW_UNITS                                                                                           \
	"timeout 5 systemctl show --all holdfast.service 'holdfast@*.service' 2>/dev/null </dev/null"
#define FILES_LEAST 32768

/* A property must have this value, or must not. */
static const struct unit_rule {
	const char *property, *value;
	bool wanted;
	enum finding kind;
	const char *harm;
} rules[] = {
	{ "UnitFileState", "disabled", false, FINDING_UNIT_DISABLED, "it does not start at boot" },
	{ "NeedDaemonReload", "yes", false, FINDING_UNIT_STALE, "its files have changed" },
	{ "Restart", "no", false, FINDING_UNIT_SETTING, "it stays down after a crash" },
	{ "KillMode", "mixed", true, FINDING_UNIT_SETTING, "its workers are not stopped in order" },
	{ "OOMPolicy", "continue", true, FINDING_UNIT_SETTING,
	    "the whole node stops if one worker runs out of memory" },
	{ "CPUQuotaPerSecUSec", "infinity", true, FINDING_UNIT_SETTING,
	    "a throttled leader misses heartbeats" },
	{ "MemoryHigh", "infinity", true, FINDING_UNIT_SETTING,
	    "the kernel stalls the node above that limit" },
	{ 0 },
};

/* While nodes answer, a unit may have nothing to do with them, unless it is named after one that is silent. */
static bool is_unit_missed(const struct census *c, const json_t *unit)
{
	struct buf instance = { 0 };
	bool missed = c->view == NULL && strcmp(doc_text(unit, "UnitFileState"), "disabled") != 0;

	for (const struct site *s = c->sites; !missed && s < c->sites + c->count; s++) {
		buf_printf(&instance, "holdfast@%s.service", s->name);
		missed = s->status == NULL && strcmp(buf_text(&instance), doc_text(unit, "Id")) == 0;
		buf_free(&instance);
	}
	return missed;
}

static void diagnose_unit(const struct exam *x, const json_t *unit, json_t *found)
{
	const char *name = doc_text(unit, "Id"), *state = doc_text(unit, "ActiveState");
	unsigned long long files = strtoull(doc_text(unit, "LimitNOFILE"), NULL, 10);

	if (strcmp(doc_text(unit, "LoadState"), "loaded") != 0)
		return;
	if (strcmp(state, "active") != 0) {
		bool missed = is_unit_missed(&x->census, unit);

		if (missed || strcmp(state, "failed") == 0)
			findings_add(found, missed ? FINDING_UNIT_DOWN : FINDING_UNIT_FAILED, name,
			    "is %s on this machine; its last exit status was %s", state,
			    doc_text(unit, "ExecMainStatus"));
		return;
	}
	for (const struct unit_rule *r = rules; r->property != NULL; r++)
		if (doc_has(unit, r->property) &&
		    (strcmp(doc_text(unit, r->property), r->value) == 0) != r->wanted)
			findings_add(found, r->kind, name, "has %s=%s: %s", r->property,
			    doc_text(unit, r->property), r->harm);
	if (files > 0 && files < FILES_LEAST)
		findings_add(found, FINDING_UNIT_SETTING, name,
		    "has LimitNOFILE=%llu: it can accept fewer clients", files);
}

/* systemctl prints lines of NAME=VALUE, and an empty line between units. Without systemd it prints nothing. */
void diagnose_units(const struct exam *x, json_t *found)
{
	FILE *shown = popen(SHOW_UNITS, "re");
	json_t *unit = json_object();
	SCOPED_BUF line = { 0 };

	while (shown != NULL && input_line(shown, &line)) {
		const char *text = buf_text(&line), *equals = strchr(text, '=');

		if (equals != NULL) {
			json_object_setn_new(unit, text, (size_t)(equals - text),
			    json_stringn(equals + 1, strcspn(equals + 1, "\n")));
		} else {
			diagnose_unit(x, unit, found);
			json_object_clear(unit);
		}
	}
	diagnose_unit(x, unit, found);
	if (shown != NULL)
		pclose(shown);
	json_decref(unit);
}
