/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/lib/fs_model_rights.h"

#include <errno.h>
#include <linux/capability.h>
#include <string.h>
#include <sys/stat.h>

#include "wire/fileop.h"

/* The only shape of proof that fs_random.c makes. */
struct proof {
	uint32_t caps, one, group, two_u, first_uid, nr_uids, two_g, first_gid, nr_gids;
};

static struct proof proof_of(const struct wire_cred *c)
{
	struct proof p = { .group = c->gid };

	if (c->proof.len == sizeof(p))
		memcpy(&p, c->proof.p, sizeof(p));
	return p;
}

bool model_capable(const struct wire_cred *c, int cap, const struct wire_attr *a)
{
	struct proof p = proof_of(c);

	return !c->uid || (p.caps >> cap & 1 && a->uid >= p.first_uid && a->uid < p.first_uid + p.nr_uids &&
			   a->gid >= p.first_gid && a->gid < p.first_gid + p.nr_gids);
}

static bool in_group(const struct wire_cred *c, const struct wire_attr *a)
{
	return a->gid == c->gid || a->gid == proof_of(c).group;
}

int model_may_setattr(const struct msg_setattr_req *q, const struct wire_attr *a)
{
	bool owner = q->cred.uid == a->uid || model_capable(&q->cred, CAP_FOWNER, a);
	bool giver = model_capable(&q->cred, CAP_CHOWN, a);
	uint32_t v = q->valid;

	if (v == SETATTR_KILL_PRIV && !owner && !S_ISDIR(a->mode))
		return a->mode & (a->mode & S_IXGRP || !model_in_group(&q->cred, a) ? 06000 : 04000) ? -EPERM : 0;
	if (v & SETATTR_UID && !giver && (!owner || q->uid != a->uid))
		return -EPERM;
	if (v & SETATTR_GID && !giver && !owner)
		return -EPERM;
	if ((v & SETATTR_ATIME && !(v & SETATTR_ATIME_NOW)) || (v & SETATTR_MTIME && !(v & SETATTR_MTIME_NOW)) ||
	    v & SETATTR_MODE)
		return owner ? 0 : -EPERM;
	return 0;
}

bool model_in_group(const struct wire_cred *c, const struct wire_attr *a)
{
	return in_group(c, a) || model_capable(c, CAP_FSETID, a);
}

int model_new_mode(const struct wire_cred *c, uint32_t mode, const struct wire_attr *a, uint32_t *ret_mode)
{
	*ret_mode = mode;
	if (!(mode & S_ISGID) || model_in_group(c, a))
		return 0;
	*ret_mode &= ~(uint32_t)S_ISGID;
	return c->proof.len ? 0 : -EPERM;
}

bool model_may_write(const struct wire_cred *c, const struct wire_attr *a)
{
	if (model_capable(c, CAP_DAC_OVERRIDE, a))
		return true;
	if (c->uid == a->uid)
		return a->mode & 0200;
	if (in_group(c, a))
		return a->mode & 0020;
	/* Who proves nothing may be in the group. */
	return a->mode & 0002 && (c->proof.len || a->mode & 0020);
}

bool model_may_change_names(const struct wire_cred *c, const struct wire_attr *a)
{
	return model_may_write(c, a) || (c->uid != a->uid && !c->proof.len && a->mode & 0022);
}

bool model_may_remove(const struct wire_cred *c, const struct wire_attr *dir, const struct wire_attr *a)
{
	return !(dir->mode & S_ISVTX) || c->uid == a->uid || c->uid == dir->uid || model_capable(c, CAP_FOWNER, a);
}
