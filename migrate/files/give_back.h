/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a job has changed in its private directories (private.h) goes home: the job's half of the merge. Blocking. */
#ifndef CFS_MIGRATE_GIVE_BACK_H
#define CFS_MIGRATE_GIVE_BACK_H

#include <stdio.h>

#include "migrate/files/home.h"

enum removal {
	REMOVED_NOT,
	REMOVED_FIRST, /* it is in the way of a file of another type */
	REMOVED_LAST,  /* when all else is at home: it may have got another name */
};

/* Has the job, whose layers have NOW, removed the file that it knew as BASE? Pure. */
enum removal removal_of(struct private_file *now, const struct wire_pfile *base);

struct give_back_conf {
	int layers;
	struct private_base *base; /* learns what went home, so the next time only sends what has changed since */
	home_call call;
	void *ctx;
	/* The directory in which is kept what cannot go home. NULL: the job goes on, and such files and conflicts wait for its end. */
	const char *keep;
	bool is_reunion; /* it goes on with home's files, so conflicts cannot wait; its /dev/shm stays */
	bool *ret_is_incomplete; /* may be NULL; set if a file did not go home */
	const char *node; /* this one's name */
	FILE *say;	  /* gets a line for each thing that its user should know */
};

/* 0, also when single files did not go home; or -errno. */
int give_back(const struct give_back_conf *conf);

#endif
