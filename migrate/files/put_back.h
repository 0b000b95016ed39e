/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A private file (private.h) comes home: home's half of the merge. The calling thread has the rights of the job's user, and no symbolic link is
 * followed. Nothing that somebody else has changed meanwhile is lost: then the one that comes is called NAME.cfs, or NAME.cfs.2 and so on. Done
 * again, it changes nothing.
 */
#ifndef CFS_MIGRATE_PUT_BACK_H
#define CFS_MIGRATE_PUT_BACK_H

#include "migrate/files/private.h"

enum put_back {
	PUT_NOTHING, /* home has it */
	PUT_NEW,
	PUT_APPEND,  /* home has its beginning */
	PUT_REPLACE, /* the one that it was made from */
	PUT_BESIDE,  /* somebody else's, or changed here, too */
	PUT_REMOVE,
};

/* What home's contents are to those that come. */
enum likeness { LIKE_OTHER, LIKE_BEGINNING, LIKE_EQUAL };

/* BASE: what the job knew of it; NOW: as the job left it; HOME: what is there. A mode of 0: none. Pure. */
enum put_back put_back_of(const struct wire_pfile *base, const struct wire_pfile *now, const struct wire_pfile *home, enum likeness like);

/* The file that is coming, under a name of ours in its directory. */
struct spool {
	int dir, fd; /* -1: none */
	char name[32]; /* "": it has none */
};

#define SPOOL_NONE ((struct spool){ .dir = -1, .fd = -1 })

void spool_release(struct spool *s);
/* Both return 0 or -errno; ROOT is the home's root directory. */
int put_back_write(int root, struct spool *s, const struct msg_home_write_req *req);
/* Ends S. RET_PUT gets the version that is there now. */
int put_back(int root, struct spool *s, const struct msg_home_put_req *req, struct wire_writer *ret_put);

#endif
