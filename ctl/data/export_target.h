#ifndef CTL_DATA_EXPORT_TARGET_H
#define CTL_DATA_EXPORT_TARGET_H

/* What the arguments of export mean. Borrows them. */
struct export_target {
	const char *prefix;
	const char *path; /* NULL: standard output */
	bool guessed; /* the only argument is the path; standard output then gets no report */
};

/* May ask the cluster. A failure ends the process. */
struct export_target export_target_choose(char **words);

#endif
