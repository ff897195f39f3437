#ifndef COMMON_DIAGNOSIS_SERIES_H
#define COMMON_DIAGNOSIS_SERIES_H

/* Reads an answer of /metrics. The text may be NULL. */

/* The value of a series, named with its labels as the node writes them. NAN if there is none, so comparisons are false. */
double series_value(const char *metrics, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* No correct node has more in a metric that rules read. Each may become a finding, which costs time on a node's loop. */
#define SERIES_MOST 100

/* Iterates over a metric with one label, up to SERIES_MOST series. Begin with zeroed memory. */
struct series {
	const char *at;
	unsigned count;
	char label[64]; /* its value */
	double value;
};
bool series_next(const char *metrics, const char *name, struct series *s);

#endif
