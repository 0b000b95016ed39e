/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/job/image.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "common/cleanup.h"
#include "common/input.h"
#include "common/text_file.h"
#include "migrate/declared/container.h"

#define DIGEST_PREFIX "sha256:"

enum { DIGEST_LEN = sizeof(DIGEST_PREFIX) - 1 + 64, NAME_SIZE = 512, SAID_SIZE = 2048 };

/* ---- paths ---- */

static bool make_absolute(const struct declaration *d, enum unit_key key, struct text path,
			  char ret_path[PATH_MAX], struct unit_error *error)
{
	const char *file = d->file ?: "";
	const int dir_len = *path.p == '/' ? 0 : (int)(basename(file) - file);
	char joined[PATH_MAX];

	snprintf(joined, sizeof(joined), "%.*s%.*s", dir_len, file, (int)text_len(path), path.p);
	if (*path.p == '/')
		memcpy(ret_path, joined, sizeof(joined));
	return *path.p == '/' || realpath(joined, ret_path) ||
	       unit_fail(&d->unit, key, error, "%.200s: %s", joined, strerror(errno));
}

static bool resolve_volumes(struct declaration *d, struct unit_error *error)
{
	struct wire_writer given = d->unit.values[UNIT_VOLUME];
	char source[PATH_MAX], volume[2 * PATH_MAX];
	bool is_good = true;

	d->unit.values[UNIT_VOLUME] = (struct wire_writer){ 0 };
	WORDS_FOREACH(word, &given)
	{
		const char *colon = strchr(word, ':');

		is_good = make_absolute(d, UNIT_VOLUME, (struct text){ word, colon }, source,
					error);
		if (is_good)
			snprintf(volume, sizeof(volume), "%s%s", source, colon);
		is_good = is_good && unit_set(&d->unit, UNIT_VOLUME, volume, error);
		if (!is_good)
			break;
	}
	wire_writer_release(&given);
	return is_good;
}

/* ---- registries ---- */

/* As Docker reads a name. Podman would ask which registry is meant. */
static void qualify(const char *image, char ret_name[NAME_SIZE])
{
	const size_t host_len = strcspn(image, "/");
	const bool has_host = image[host_len] && (strcspn(image, ".:") < host_len ||
						  text_is(text_of(image, host_len), "localhost"));

	snprintf(ret_name, NAME_SIZE, "%s%s",
		 has_host	 ? "" :
		 image[host_len] ? "docker.io/" :
				   "docker.io/library/",
		 image);
}

/* 0, or -errno if skopeo did not start; RET_SAID then has all that it has printed. */
static int ask_skopeo(const char *name, char ret_said[SAID_SIZE])
{
	_cleanup_close_ int output = memfd_create("skopeo", MFD_CLOEXEC);
	char url[NAME_SIZE + 16];
	const char *argv[] = { "skopeo",    "--command-timeout=60s", "inspect",
			       "--no-tags", "--format={{.Digest}}",  url,
			       NULL };
	posix_spawn_file_actions_t actions;
	pid_t pid;
	int r;

	snprintf(url, sizeof(url), "docker://%s", name);
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
	posix_spawn_file_actions_adddup2(&actions, output, STDERR_FILENO);
	r = posix_spawnp(&pid, *argv, &actions, NULL, (char **)(uintptr_t)argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	if (r)
		return -r;
	waitpid(pid, NULL, 0);
	text_file_read(FD_PATH(output), ret_said, SAID_SIZE);
	return 0;
}

static bool pin(struct unit *u, const char *name, struct unit_error *error)
{
	char said[SAID_SIZE], pinned[NAME_SIZE + DIGEST_LEN + 1];
	const int r = ask_skopeo(name, said);
	struct text rest, last = input_of("");

	if (r)
		return unit_fail(u, UNIT_IMAGE, error,
				 "cannot run skopeo, which looks up its digest: %s: install it, or "
				 "give NAME@sha256:DIGEST",
				 strerror(-r));
	for (rest = input_trim(input_of(said)); text_len(rest);)
		text_line(&rest, &last);
	said[strlen(said) - (*said && said[strlen(said) - 1] == '\n')] = 0;
	if (text_len(last) != DIGEST_LEN ||
	    strncmp(last.p, DIGEST_PREFIX, strlen(DIGEST_PREFIX)) != 0)
		return unit_fail(u, UNIT_IMAGE, error,
				 "cannot look up %.100s: check the name, or give an archive of "
				 "podman save; skopeo says: %s",
				 name,
				 strstr(last.p, "msg=") ? strstr(last.p, "msg=") + 4 : last.p);
	snprintf(pinned, sizeof(pinned), "%s@%.*s", name, DIGEST_LEN, last.p);
	return unit_set(u, UNIT_IMAGE, pinned, error);
}

static bool resolve_name(struct declaration *d, const struct config_job *old,
			 struct unit_error *error)
{
	_cleanup_unit_ struct unit before = { 0 };
	const char *known = "";
	char name[NAME_SIZE];

	if (strlen(unit_text(&d->unit, UNIT_IMAGE)) > NAME_SIZE - 32)
		return unit_fail(&d->unit, UNIT_IMAGE, error, "the name is too long");
	qualify(unit_text(&d->unit, UNIT_IMAGE), name);
	if (strchr(name, '@'))
		return unit_set(&d->unit, UNIT_IMAGE, name, error);
	if (old && !d->renews_image && unit_parse_job(&before, old, NULL))
		known = unit_text(&before, UNIT_IMAGE) ?: "";
	if (text_is(text_of(known, strcspn(known, "@")), name))
		return unit_set(&d->unit, UNIT_IMAGE, known, error);
	return pin(&d->unit, name, error);
}

bool image_resolve(struct declaration *d, const struct config_job *old, struct unit_error *error)
{
	const char *image = unit_text(&d->unit, UNIT_IMAGE);
	char path[PATH_MAX];

	if (!image)
		return true;
	if (!resolve_volumes(d, error))
		return false;
	if (!container_archive(image))
		return resolve_name(d, old, error);
	return make_absolute(d, UNIT_IMAGE, input_of(container_archive(image)), path, error) &&
	       unit_set(&d->unit, UNIT_IMAGE, path, error);
}
