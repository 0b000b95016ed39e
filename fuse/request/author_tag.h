/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Tags the changes of saved processes with their author (cluster/local/authors.h). */
#ifndef CFS_FUSE_AUTHOR_TAG_H
#define CFS_FUSE_AUTHOR_TAG_H

#include "fuse/state/request.h"

/* Looks whether this node has authors. Until it has, changes cost nothing more. */
void author_tag_look(struct mount *m);
/* For each change before it is submitted. */
void author_tag_change(struct request *rq);
/* RQ opens IN for reading and writing, and is not counted in nr_mappable yet. */
void author_tag_note_open(const struct request *rq, struct vnode *in);
/* False: NAME does not begin with AUTHORS_XATTR_PREFIX. Else RQ is to be answered with ENODATA. */
bool author_tag_command(const struct request *rq, const char *name);

#endif
