/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs shm: lists, creates, changes and removes segments of shared memory. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/mount_point.h"
#include "cli/lib/units.h"
#include "cli/shm/list.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"
#include "shm/format.h"
#include "shm/lib/cfs-shm.h"

struct arguments {
	enum { LIST, SHOW, CREATE, SET, REMOVE } action;
	char **words; /* the action and its arguments, then NULL */
	int nr_words;
	uint64_t size;
	mode_t mode;
	bool has_mode, json, force;
};

static void parse_words(struct argp_state *state, struct arguments *a)
{
	char **words = a->words;

	if (!strcmp(words[0], "create")) {
		a->action = CREATE;
		if (a->nr_words != 3)
			usage_error(state, "create needs a path and a size");
		if (units_parse_size(words[2], &a->size) == -EINVAL &&
		    input_remedy(input_of(words[2]), NULL))
			usage_error(state, "%s: %s", words[2],
				    input_remedy(input_of(words[2]), NULL));
		if (!a->size || a->size > SHM_SIZE_MAX)
			usage_error(state, "the size must be from 1 to 4G, not '%s'", words[2]);
	} else if (!strcmp(words[0], "set")) {
		a->action = SET;
		if (a->nr_words == 3 && units_parse_size(words[2], &a->size) == 0)
			usage_error(state, "%s: a segment's size is fixed: create another segment",
				    words[1]);
		if (a->nr_words != 2 || !a->has_mode)
			usage_error(state, "set needs --mode and the path of one segment");
	} else if (!strcmp(words[0], "remove")) {
		a->action = REMOVE;
		if (a->nr_words < 2)
			usage_error(state, "remove needs a path");
	} else if (!strcmp(words[0], "show")) {
		a->action = SHOW;
		if (a->nr_words != 2)
			usage_error(state, "show needs the path of one segment");
	}
}

static mode_t parse_mode(struct argp_state *state, const char *text)
{
	uint64_t mode = 0;

	if (input_mode(input_of(text), &mode) < 0)
		usage_error(state, "--mode must be an octal number up to 777, not '%s'", text);
	return (mode_t)mode;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct arguments *a = state->input;

	switch (key) {
	case 'm':
		a->mode = parse_mode(state, arg);
		a->has_mode = true;
		return 0;
	case ARGP_KEY_ARG:
		a->words[a->nr_words++] = arg;
		return 0;
	case ARGP_KEY_END:
		if (a->nr_words)
			parse_words(state, a);
		if ((a->json && a->action > SHOW) ||
		    (a->has_mode && a->action != CREATE && a->action != SET) ||
		    (a->force && a->action != REMOVE))
			usage_error(state, "--json is for list and show, --mode for create and "
					   "set, and --force for remove");
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

static int remove_segment(const char *path, bool force)
{
	_cleanup_close_ int fd = open(path,
				      O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY | O_NOFOLLOW);
	struct shm_header header;
	int r;

	if (fd < 0)
		return -errno;
	r = shm_header_read(fd, &header);
	if (r < 0 && r != -EUCLEAN)
		return r;
	r = force ? 0 : shm_is_in_use(fd);
	if (r)
		return r < 0 ? r : -EBUSY;
	return unlink(path) < 0 ? -errno : 0;
}

/* Like show, it follows a symbolic link. Returns the exit status. */
static int set_mode(const char *path, mode_t mode)
{
	_cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
	struct shm_header header;
	int r = fd < 0 ? -errno : shm_header_read(fd, &header);

	if (r == 0 && fchmod(fd, mode) < 0)
		r = -errno;
	if (r == -EACCES)
		print_error("cfs shm: %s: you may not read it; if it is yours, use chmod\n", path);
	else if (r == -EPERM)
		print_error("cfs shm: %s: you may not change its mode; ask its owner\n", path);
	else if (r < 0)
		print_error("cfs shm: %s: %s\n", path, cfs_shm_strerror(r));
	else
		printf("%s: mode %03o\n", ESCAPED_PATH(path), (unsigned)mode);
	return r < 0;
}

static int report(const char *path, int r)
{
	struct stat st;

	if (r == -EBUSY)
		print_error(
			"cfs shm: %s: the segment is in use; end its processes, or use --force\n",
			path);
	else if (r == -ELOOP && !lstat(path, &st))
		print_error("cfs shm: %s: is a symbolic link; name the segment itself, or remove "
			    "the link with rm\n",
			    path);
	else if (r < 0)
		print_error("cfs shm: %s: %s\n", path, cfs_shm_strerror(r));
	return r < 0;
}

int cmd_shm(int argc, char **argv)
{
	char *everywhere[] = { (char[]){ MOUNT_POINT }, NULL };
	_cleanup_free_ char **words = calloc((size_t)argc + 1, sizeof(*words));
	struct arguments a = { .words = words, .mode = 0600 };
	const struct cli_option options[] = {
		{ "json", 'j', NULL, 0, "list, show: as JSON", .flag = &a.json },
		{ "mode", 'm', "MODE", 0,
		  "create, set: the permissions, in octal (default 600 for create)", 0 },
		{ "force", 'f', NULL, 0, "remove: even if processes use the segment",
		  .flag = &a.force },
		{ 0 },
	};
	int status = 0;

	if (!words)
		return report("arguments", -ENOMEM);
	cli_parse(argc, argv, options, parse,
		  "Manages segments of memory that is shared across nodes.\vA segment is a file in "
		  "the cluster. "
		  "Without a path, list searches all of " MOUNT_POINT
		  ". Programs use libcfs-shm(3).",
		  &a);
	if (a.action == LIST)
		return shm_list(words[1] ? words + 1 : everywhere, a.json);
	if (a.action == SHOW)
		return shm_show(words[1], a.json);
	if (a.action == SET)
		return set_mode(words[1], a.mode);
	if (a.action == CREATE) {
		umask(0);
		return report(words[1], cfs_shm_create(words[1], a.size, a.mode));
	}
	for (char **path = words + 1; *path; path++)
		status |= report(*path, remove_segment(*path, a.force));
	return status;
}
