/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/export_tiers.h"

#include <errno.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cfsd/tier/reader.h"
#include "common/escape.h"
#include "common/process/child.h"
#include "common/process/spawn.h"

#define READER "cfs-tier-read"

/* Then the tier is given up, or an outage would cost a timeout for each object. */
enum { FAILURES_MAX = 5 };

static pid_t start_reader(int *ret_sock)
{
	char path[PATH_MAX];
	int ends[2];
	pid_t pid;

	if (child_find(READER, "sbin", path, sizeof(path)) < 0 &&
	    child_find(READER, "cfsd", path, sizeof(path)) < 0)
		return -ENOENT;
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
		return -errno;
	pid = spawn_without_loop(path, (const char *[]){ READER, PACKAGE_VERSION, NULL }, ends[1],
				 false);
	close(ends[1]);
	if (pid < 0)
		close(ends[0]);
	else
		*ret_sock = ends[0];
	return pid;
}

void export_tiers_release(struct export_tiers *x)
{
	if (x->reader <= 0)
		return;
	close(x->sock);
	waitpid(x->reader, NULL, 0);
	x->reader = -EPIPE;
}

static struct reader_reply ask(struct export_tiers *x, const struct reader_request *rq, void *buf)
{
	struct reader_reply reply;

	x->reader = x->reader ?: start_reader(&x->sock);
	if (x->reader > 0 && reader_send(x->sock, rq, sizeof(*rq)) &&
	    reader_receive(x->sock, &reply, sizeof(reply)) && reply.len <= OBJECT_SIZE_MAX &&
	    reader_receive(x->sock, buf, reply.len))
		return reply;
	export_tiers_release(x);
	reply = (struct reader_reply){ -EPIPE };
	format_line(reply.problem, sizeof(reply.problem), READER " fails: %s",
		    strerror(-x->reader));
	return reply;
}

/* A replica does not record the id of its filesystem, which is part of the object's name. */
static struct reader_reply find(struct export_tiers *x, const struct config *c,
				const struct config_tier *t, const struct wire_object *o, void *buf)
{
	struct reader_reply reply = { -ENOENT };
	struct reader_request rq = { *t };

	/* A wrong guess is no loss, so it needs no look at the label. */
	rq.tier.generation = 0;
	for (size_t i = 0; i < c->nr_fs; i++, x->fs = (x->fs + 1) % c->nr_fs) {
		const struct config_fs *fs = &c->fs[x->fs];

		rq.name = object_name(fs->id, o);
		if (config_fs_takes_tier(fs))
			reply = ask(x, &rq, buf);
		if (reply.status != -ENOENT)
			break;
	}
	return reply;
}

bool export_tiers_read(struct export_tiers *x, const struct config *c, const struct wire_object *o,
		       void *buf)
{
	const struct config_tier *t = c ? config_tier_by_id(c, o->place & ~PLACE_TIER) : NULL;
	unsigned *nr_failures = t ? &x->nr_failures[t - c->tiers] : NULL;

	while (t && *nr_failures < FAILURES_MAX) {
		const struct reader_reply reply = find(x, c, t, o, buf);

		if (*reply.problem && !*nr_failures)
			print_error("cfs export: tier %s: %s\n", t->name, reply.problem);
		/* An archived object says nothing about the others. */
		*nr_failures = *reply.problem && reply.status != -ENOMEDIUM ? *nr_failures + 1 : 0;
		if (!*nr_failures)
			return !reply.status && reply.len == o->size &&
			       object_hash(buf, o->size) == o->hash;
	}
	return false;
}

void export_tiers_report(const struct config *c, uint32_t id)
{
	const struct config_tier *t = c ? config_tier_by_id(c, id) : NULL;

	if (t)
		print_error("cfs export: objects in the tier %s cannot be read\n", t->name);
	else
		print_error("cfs export: the key of tier %u is unknown: give the filesystem's "
			    "name, and its cluster's --state-dir\n",
			    id);
}
