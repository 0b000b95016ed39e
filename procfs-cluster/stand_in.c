/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/stand_in.h"

#include <errno.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* FUSE refuses an inode without a type, as an eventfd has it. */
static bool has_type(uint32_t mode)
{
	return S_ISREG(mode) || S_ISDIR(mode) || S_ISCHR(mode) || S_ISBLK(mode) || S_ISFIFO(mode) ||
	       S_ISSOCK(mode);
}

void stand_in_format(const struct stand_in *s, char ret_name[STAND_IN_NAME_MAX])
{
	uint32_t type = has_type(s->mode) ? s->mode & S_IFMT : S_IFREG;

	snprintf(ret_name, STAND_IN_NAME_MAX,
		 "%x,%x,%x,%x,%" PRIx64 ",%" PRIx64 ",%" PRIx64 ",%" PRIx64 ",%.*s",
		 type | (s->mode & ALLPERMS), s->nlink, s->uid, s->gid, s->ino, s->size & INT64_MAX,
		 s->rdev, s->mtime, (int)strcspn(s->protocol, "/"), s->protocol);
}

static uint64_t take_number(const char **p)
{
	char *end;
	uint64_t v = strtoull(*p, &end, 16);

	*p = end + (*end == ',');
	return v;
}

int stand_in_parse(const char *name, struct stand_in *ret)
{
	char again[STAND_IN_NAME_MAX];
	const char *p = name;
	struct stand_in s;

	s.mode = (uint32_t)take_number(&p);
	s.nlink = (uint32_t)take_number(&p);
	s.uid = (uint32_t)take_number(&p);
	s.gid = (uint32_t)take_number(&p);
	s.ino = take_number(&p);
	s.size = take_number(&p);
	s.rdev = take_number(&p);
	s.mtime = take_number(&p);
	snprintf(s.protocol, sizeof(s.protocol), "%s", p);
	stand_in_format(&s, again);
	if (strcmp(name, again) != 0)
		return -ENOENT;
	*ret = s;
	return 0;
}

void stand_in_stat(const struct stand_in *s, struct stat *ret)
{
	*ret = (struct stat){ .st_mode = s->mode,
			      .st_nlink = s->nlink,
			      .st_uid = s->uid,
			      .st_gid = s->gid,
			      .st_ino = s->ino,
			      .st_size = (off_t)s->size,
			      .st_rdev = s->rdev,
			      .st_blksize = 4096 };
	ret->st_atime = ret->st_mtime = ret->st_ctime = (time_t)s->mtime;
}
