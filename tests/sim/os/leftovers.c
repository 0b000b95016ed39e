/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When the programs have closed their files, the server keeps nothing for a mount that the mount will not give back. */
#include <inttypes.h>
#include <stdio.h>

#include "cfsd/volume/volume.h"
#include "fs/kv/meta_key.h"
#include "fs/ops/op.h"
#include "tests/sim/os/run.h"

/* It outlasts an idle hold, a lingering inode and an idle tenure, one after the other. */
enum { PATIENCE_MS = 10000, LOOK_MS = 250 };

struct search {
	struct run *run;
	char found[128];
};

/* NULL: the mount knows nothing of INO. */
static const struct vnode *vnode_at(const struct machine *m, uint64_t ino)
{
	const struct fstree *t = m->p.w->procs[m->daemon.proc].up ? fstree_find(&m->mount, SIM_FS) : NULL;

	return t ? vnode_find(t->vnodes, ino) : NULL;
}

static bool finds_hold(struct search *s, const struct sessions *sessions, uint64_t ino)
{
	for (unsigned i = 0; i < s->run->scenario.nr_machines; i++) {
		const struct machine *m = s->run->machines[i];
		const struct fstree *t = fstree_find(&m->mount, SIM_FS);
		const struct vnode *in = vnode_at(m, ino);
		uint64_t held = t ? session_holds(sessions, t->kept->session, ino) : 0;

		/* This is not waited out, since it would end when the mount gives its idle hold back. */
		if (in && held < in->nr_holds && client_is_open(t->client) && session_conn(sessions, t->kept->session) && !t->kept->tenure)
			sim_fail(&s->run->sim, "inode %" PRIu64 " is held less often than %s believes", ino, m->name);
		if (held > (in ? in->nr_holds : 0)) {
			snprintf(s->found, sizeof(s->found), "inode %" PRIu64 " is held more often than %s knows", ino, m->name);
			return true;
		}
	}
	return false;
}

static int finds_orphan(void *ctx, uint64_t ino)
{
	struct search *s = ctx;

	/* A daemon that is killed in the middle of an open or a close errs towards open (fuse/restart/kept.h). */
	for (unsigned i = 0; (s->run->scenario.crashes || s->run->has_doomed_mount) && i < s->run->scenario.nr_machines; i++) {
		const struct vnode *in = vnode_at(s->run->machines[i], ino);

		if (in && in->nr_opens)
			return 0;
	}
	snprintf(s->found, sizeof(s->found), "inode %" PRIu64 " stays without a name, and nobody has it open", ino);
	return 1;
}

static bool finds_any(struct search *s)
{
	const struct node *n = node_server(s->run);
	const struct volume *v = n->service ? volume_find(n->service, SIM_FS) : NULL;
	VIEW_SCAN(inodes, store_view(n->store), KEY_KIND(META_INODE), VIEW_SAME_KIND);

	while (v && v->serving && view_next(&inodes))
		if (finds_hold(s, v->serving->sessions, meta_key_inode(inodes.at.key, inodes.at.klen)))
			return true;
	return op_orphans(store_view(n->store), finds_orphan, s) > 0;
}

void leftovers_check(struct run *r)
{
	struct world *w = &r->sim.world;
	struct search s = { .run = r };

	for (uint64_t until = w->now + PATIENCE_MS * MS; !r->sim.failed && finds_any(&s); world_run(w, w->now + LOOK_MS * MS))
		if (w->now >= until)
			sim_fail(&r->sim, "%s", s.found);
}
