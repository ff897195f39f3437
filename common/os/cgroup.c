#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/os/cgroup.h"
#include "common/mem.h"

/* The search in one hierarchy. */
struct cgroup_search {
	const char *root;
	const char *controller; /* NULL for version 2, whose one hierarchy has them all */
	const char *group; /* this process's, as a path from the top of the hierarchy */
	uint64_t (*limit_in)(const char *directory);
	uint64_t lowest;
};

static FILE *open_below(const char *directory, const char *name)
{
	char *path = xasprintf("%s/%s", directory, name);
	FILE *f = fopen(path, "re");

	free(path);
	return f;
}

/* Cuts the line at its spaces, and returns the field with that number; NULL if it has fewer. */
static char *cut_field(char **line, unsigned field)
{
	char *found = strsep(line, " \n");

	while (field-- > 0)
		found = strsep(line, " \n");
	return found;
}

uint64_t cgroup_number(const char *directory, const char *name, unsigned field)
{
	FILE *f = open_below(directory, name);
	char line[64], *rest = line;
	const char *text;

	if (f == NULL)
		return CGROUP_NO_LIMIT;
	text = fgets(line, sizeof(line), f) == NULL ? NULL : cut_field(&rest, field);
	fclose(f);
	return text != NULL && text[0] >= '0' && text[0] <= '9' ? strtoull(text, NULL, 10) : CGROUP_NO_LIMIT;
}

/* Cuts the list at its commas. */
static bool lists_controller(char *list, const char *controller)
{
	for (const char *one; (one = strsep(&list, ",")) != NULL;)
		if (strcmp(one, controller) == 0)
			return true;
	return false;
}

/* Looks at the group at this path below the mount point, and at all groups above it. */
static void climb_groups(struct cgroup_search *s, const char *mount_point, const char *path)
{
	char *directory = xasprintf("%s%s%s", s->root, mount_point, path);
	const char *top = directory + strlen(s->root) + strlen(mount_point);

	for (char *end = strchr(directory, '\0'); end != NULL && end >= top; end = strrchr(directory, '/')) {
		uint64_t limit;

		*end = '\0';
		if ((limit = s->limit_in(directory)) < s->lowest)
			s->lowest = limit;
	}
	free(directory);
}

/* The line is ID PARENT DEVICE TOP MOUNT-POINT ... - TYPE SOURCE OPTIONS. A container's mount may show only the part of
 * the hierarchy below TOP. */
static void search_mount(struct cgroup_search *s, char *line)
{
	char *rest = strstr(line, " - "), *type, *options;
	const char *top, *mount_point;
	size_t size;

	if (rest == NULL)
		return;
	*rest++ = '\0';
	top = cut_field(&line, 3);
	mount_point = cut_field(&line, 0);
	type = cut_field(&rest, 1);
	options = cut_field(&rest, 1);
	if (mount_point == NULL || options == NULL ||
	    strcmp(type, s->controller == NULL ? "cgroup2" : "cgroup") != 0 ||
	    (s->controller != NULL && !lists_controller(options, s->controller)))
		return;
	size = strcmp(top, "/") == 0 ? 0 : strlen(top);
	if (strncmp(s->group, top, size) == 0 && (s->group[size] == '/' || s->group[size] == '\0'))
		climb_groups(s, mount_point, s->group + size);
}

/* Tries the usual place, and each one that the list of mounts names. */
static void search_hierarchy(struct cgroup_search *s)
{
	char *usual =
	    s->controller == NULL ? xstrdup("/sys/fs/cgroup") : xasprintf("/sys/fs/cgroup/%s", s->controller);
	FILE *mounts = open_below(s->root, "proc/self/mountinfo");
	char *line = NULL;
	size_t cap = 0;

	climb_groups(s, usual, s->group);
	while (mounts != NULL && getline(&line, &cap, mounts) > 0)
		search_mount(s, line);
	if (mounts != NULL)
		fclose(mounts);
	free(line);
	free(usual);
}

uint64_t cgroup_lowest_limit(
    const char *root, const char *controller, uint64_t (*limit_in)(const char *directory))
{
	struct cgroup_search s = { .root = root, .limit_in = limit_in, .lowest = CGROUP_NO_LIMIT };
	FILE *groups = open_below(root, "proc/self/cgroup");
	char *line = NULL;
	size_t cap = 0;

	/* A line is HIERARCHY:CONTROLLERS:PATH. That of version 2 has no controllers. */
	while (groups != NULL && getline(&line, &cap, groups) > 0) {
		char *rest = line, *controllers;

		strsep(&rest, ":");
		controllers = strsep(&rest, ":");
		if ((s.group = strsep(&rest, "\n")) == NULL)
			continue;
		s.controller = controllers[0] == '\0' ? NULL : controller;
		if (s.controller == NULL || lists_controller(controllers, controller))
			search_hierarchy(&s);
	}
	if (groups != NULL)
		fclose(groups);
	free(line);
	return s.lowest;
}
