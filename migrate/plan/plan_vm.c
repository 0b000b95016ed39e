/* SPDX-License-Identifier: GPL-2.0-or-later */
/* QEMU must be able to answer, and the target's QEMU must find the same disk images by name. */
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "migrate/plan/plan.h"

struct images_walk {
	struct plan_devs cfs;
	struct reasons *reasons;
};

/* Stops at the first reason, because QEMU has the disk open more than once. */
static int check_image(void *ctx, const struct held *h)
{
	struct images_walk *w = ctx;
	const char *name = h->link;
	struct stat st;

	if (h->fd <= STDERR_FILENO || *h->link != '/' || !(S_ISREG(h->mode) || S_ISBLK(h->mode)))
		return 0;
	if (!plan_devs_has(&w->cfs, h->dev))
		reasons_add(w->reasons, "vm-disk %s is local to this node: put it on /cluster",
			    name);
	else if (stat(name, &st) || st.st_ino != h->ino)
		reasons_add(w->reasons,
			    "vm-disk %.*s was removed or renamed: give it that name again",
			    (int)held_name_len(name), name);
	else
		return 0;
	return 1;
}

int plan_vm_check(const struct plan_conf *conf, const struct tree *tree, struct reasons *reasons)
{
	const struct tree_proc *qemu = &tree->procs[0];
	struct images_walk w = { .reasons = reasons };

	if (qemu->state == 'Z')
		return -ESRCH;
	if (!conf->relay || tree->nr > 1)
		reasons_add(reasons, "vm-process %d: only QEMU itself can move, without children",
			    qemu->pid);
	if (qemu->state == 'T' || qemu->state == 't')
		reasons_add(reasons, "vm-stopped %d: QEMU cannot answer, so send it SIGCONT",
			    qemu->pid);
	plan_devs_read(qemu->pid, conf->cfs_type, &w.cfs);
	held_fds(qemu->pid, check_image, &w);
	return reasons->err;
}
