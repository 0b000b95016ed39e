/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/plan/device_users.h"

#include <ctype.h>
#include <string.h>

#include "common/mounts.h"

#define SKIPS "take its remaining files for another filesystem, and skip them"
#define LINKS "treat two hard links to one file as different files"
#define DEEP "fail on its way up from a deep directory"

#define WALKER(p, l, w) { p, l, w, .is_certain = true, .walks = true, .harm = SKIPS }

/* The first row that matches counts. */
static const struct device_user users[] = {
	WALKER(NULL, NULL, "--one-file-system,--same-file-system,--xdev,--no-cross-mounts"),
	WALKER("find,bfs", NULL, "-xdev,-mount"),
	WALKER("cp,du,rsync,tree,ncdu,restic,borg,rclone,dust", "x", NULL),
	{ "tail", "F", "--follow=name", .is_certain = true,
	  .harm = "take its file for a new one, and print it again" },
	{ "xz,unxz,lzma,unlzma", "cktl", "--stdout,--to-stdout,--keep,--test,--list",
	  .is_inverse = true, .is_certain = true,
	  .harm = "take its input for a new file, and not remove it" },
	{ "tar,bsdtar", "cru", "--create,--append,--update", .walks = true, .harm = LINKS },
	{ "cp", "ad", "--archive,--preserve=all,--preserve=links", .walks = true, .harm = LINKS },
	{ "rsync", "H", "--hard-links", .walks = true, .harm = LINKS },
	{ "cpio", "op", "--create,--pass-through", .walks = true, .harm = LINKS },
	{ "du", NULL, NULL, .walks = true, .harm = "count a file with hard links twice, or " DEEP },
	{ "find", NULL, NULL, .walks = true, .harm = DEEP },
	{ "rm,grep", "rR", "--recursive", .walks = true, .harm = DEEP },
	{ "chmod,chown,chgrp", "R", "--recursive", .walks = true, .harm = DEEP },
	{ "nano", NULL, NULL, .walks = true, .harm = "report that its file was modified" },
	{ "sh,dash,bash,ksh,zsh,sleep,timeout,time,env,nohup,setsid,flock,xargs,cat,tee,head,tail,"
	  "dd,wc,cut,tr,sort,uniq,sed,awk,gawk,mawk,grep,bc,gzip,bzip2,xz,zstd,tar,make,screen,"
	  "tmux,inotifywait",
	  .harm = NULL },
};

/* OPTIONS are short ones, without their dash. A value may follow them, as in -f/tmp/x. */
static bool has_letter(const struct device_user *u, const char *options)
{
	for (; u->letters && isalnum((unsigned char)*options); options++)
		if (strchr(u->letters, *options))
			return true;
	return false;
}

static bool has_option(const struct device_user *u, const char *program, const char *cmdline,
		       size_t len)
{
	const char *first = cmdline + strnlen(cmdline, len) + 1;

	for (const char *arg = first; arg < cmdline + len && strcmp(arg, "--") != 0;
	     arg += strlen(arg) + 1) {
		if (u->words && *arg && mounts_has_option(u->words, arg))
			return true;
		/* tar takes its first argument for options even without a dash. */
		if (*arg == '-' ? has_letter(u, arg + 1) :
				  arg == first && strstr(program, "tar") && has_letter(u, arg))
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
		if ((!u->letters && !u->words) ||
		    has_option(u, program, cmdline, len) != u->is_inverse)
			return u;
	}
	return NULL;
}
