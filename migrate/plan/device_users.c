/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/plan/device_users.h"

#include <ctype.h>
#include <string.h>

#include "common/mounts.h"

#define SKIPS "take its remaining files for another filesystem, and skip them"

#define WALKER(p, l, w) { p, l, w, .walks = true, .harm = SKIPS }

/* The first row that matches counts. */
static const struct device_user users[] = {
	WALKER(NULL, NULL, "--one-file-system,--same-file-system,--xdev,--no-cross-mounts"),
	WALKER("tar,cp,du,rm", NULL, "--one-file-system"),
	WALKER("find,bfs", NULL, "-xdev,-mount"),
	WALKER("cp,du,rsync,tree,ncdu,restic,borg,rclone,dust", "x", NULL),
	{ "tail", "F", "--follow=name", .harm = "take its file for a new one, and print it again" },
	{ "xz,unxz,lzma,unlzma", "cktl", "--stdout,--to-stdout,--keep,--test,--list",
	  .is_inverse = true, .harm = "take its input for a new file, and not remove it" },
};

/* OPTIONS are short ones, without their dash. A value may follow them, as in -f/tmp/x. */
static bool has_letter(const struct device_user *u, const char *options)
{
	for (; u->letters && isalnum((unsigned char)*options); options++)
		if (strchr(u->letters, *options))
			return true;
	return false;
}

/* getopt_long(3) accepts the beginning of a long option. */
static bool abbreviates(const struct device_user *u, const char *arg)
{
	return u->programs && u->words && !strncmp(arg, "--", 2) && strstr(u->words, arg) &&
	       u->walks;
}

static bool has_option(const struct device_user *u, const char *cmdline, size_t len)
{
	const char *first = cmdline + strnlen(cmdline, len) + 1;

	for (const char *arg = first; arg < cmdline + len && strcmp(arg, "--") != 0;
	     arg += strlen(arg) + 1) {
		if (u->words && *arg && mounts_has_option(u->words, arg))
			return true;
		if (abbreviates(u, arg) || (*arg == '-' && has_letter(u, arg + 1)))
			return true;
	}
	return false;
}

const struct device_user *device_user_find(const char *program, const char *cmdline, size_t len)
{
	for (size_t i = 0; i < sizeof(users) / sizeof(users[0]); i++) {
		const struct device_user *u = &users[i];

		if (u->programs && !mounts_has_option(u->programs, program))
			continue;
		if (has_option(u, cmdline, len) != u->is_inverse)
			return u;
	}
	return NULL;
}
