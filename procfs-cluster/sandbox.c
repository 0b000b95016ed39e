/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/sandbox.h"

#include <linux/capability.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/local/jobs.h"
#include "common/cleanup.h"
#include "common/proc.h"
#include "procfs-cluster/procdir.h"
#include "procfs-cluster/voucher.h"

enum { RECENT_MS = 50, RECENT_PLACES = 16 };

struct verdict {
	uint32_t thread, uid;
	uint32_t cpid; /* of its process */
	enum sandbox_reach reach;
	uint64_t until_ms;
};

struct sandboxes {
	const struct subtree_host *host;
	int proc_fd;
	struct proc_status own;
	uint64_t user_ns;
	char *uid_map;
	struct jobs *jobs; /* from the first caller with another pid namespace on */
	struct verdict recent[RECENT_PLACES];
};

/* 0: the thread has gone. */
static uint64_t namespace_of(const struct sandboxes *s, pid_t thread, const char *kind)
{
	char path[PROC_PATH_SIZE];
	uint64_t ino = 0;

	procdir_inode(s->proc_fd, proc_path(path, "%d/ns/%s", thread, kind), &ino);
	return ino;
}

/* The caller frees the text. NULL: the thread has gone. */
static char *file_of(const struct sandboxes *s, pid_t thread, const char *name)
{
	char path[PROC_PATH_SIZE], *text = NULL;

	return proc_load(s->proc_fd, proc_path(path, "%d/%s", thread, name), &text) ? NULL : text;
}

struct sandboxes *sandboxes_new(const struct subtree_host *host, int proc_fd)
{
	struct sandboxes *s = calloc(1, sizeof(*s));

	if (!s)
		return NULL;
	s->host = host;
	s->proc_fd = proc_fd;
	s->user_ns = namespace_of(s, getpid(), "user");
	s->uid_map = file_of(s, getpid(), "uid_map");
	proc_status_read_at(proc_fd, getpid(), &s->own);
	return s;
}

void sandboxes_free(struct sandboxes *s)
{
	if (!s)
		return;
	if (s->jobs)
		jobs_free(s->jobs);
	free(s->uid_map);
	free(s);
}

static const struct job *job_of(struct sandboxes *s, pid_t thread)
{
	if (!s->host->state_dir || (!s->jobs && jobs_new(s->host->state_dir, &s->jobs) < 0))
		return NULL;
	jobs_refresh(s->jobs);
	return jobs_by_pidns(s->jobs, namespace_of(s, thread, "pid"));
}

/* Root can read the node's key, whatever its filter of system calls. */
static bool has_restricted_itself(const struct sandboxes *s, const struct proc_status *st,
				  uint32_t uid)
{
	return uid && st->no_new_privs && !s->own.no_new_privs;
}

/* Only the namespace of the mount's daemon maps the same users as that. */
static bool has_voucher(const struct sandboxes *s, const struct fuse_ctx *who, unsigned ns_depth,
			uint64_t user_ns)
{
	_cleanup_free_ char *map = file_of(s, who->pid, "projid_map"), *comm = NULL, *users = NULL;
	char name[VOUCHER_NAME_SIZE];
	struct proc_status st;
	pid_t pid = 0;

	if (!map || sscanf(map, "%*u %d", &pid) != 1 || proc_status_read_at(s->proc_fd, pid, &st))
		return false;
	if (st.uid[PROC_ID_EFFECTIVE] != who->uid || st.ns_depth > ns_depth ||
	    has_restricted_itself(s, &st, who->uid))
		return false;
	voucher_name(user_ns, name);
	comm = file_of(s, pid, "comm");
	users = file_of(s, pid, "uid_map");
	return comm && !strncmp(comm, name, strlen(name)) && users && s->uid_map &&
	       !strcmp(users, s->uid_map);
}

/*
 * A job has no record yet while CRIU opens its files again, or just after its start. Only the
 * node's administrator can give a PID 1 that capability, so its name is proof enough.
 */
static bool is_in_new_job(const struct sandboxes *s, struct proc_status st)
{
	_cleanup_free_ char *name = NULL;

	while (st.ns_depth == s->own.ns_depth + 1 && st.nspid != 1)
		if (proc_status_read_at(s->proc_fd, st.ppid, &st))
			return false;
	if (st.ns_depth != s->own.ns_depth + 1 || !(st.cap_effective >> CAP_SYS_ADMIN & 1) ||
	    namespace_of(s, st.tgid, "user") != s->user_ns)
		return false;
	name = file_of(s, st.tgid, "comm");
	return name && !strcmp(name, "cfs-job\n");
}

static struct verdict judge(struct sandboxes *s, const struct fuse_ctx *who)
{
	struct verdict v = { (uint32_t)who->pid, who->uid, 0, REACH_NOTHING };
	const struct subtree_host *h = s->host;
	const struct job *job;
	struct proc_status st;
	uint64_t user_ns;

	/* The caller is outside the mount's pid namespace, as root on the host of a container is.
	 */
	if (!who->pid && !who->uid)
		v.reach = REACH_ALL;
	if (!who->pid || proc_status_read_at(s->proc_fd, who->pid, &st))
		return v;
	if (st.ns_depth == s->own.ns_depth)
		v.cpid = cpid_make(h->pid_bits, h->node_id, (uint32_t)st.tgid);
	else if ((job = job_of(s, who->pid)))
		v.cpid = job_cpid(job, h->pid_bits, h->node_id, (uint32_t)st.nspid,
				  (uint32_t)st.tgid);
	else if (is_in_new_job(s, st))
		v.cpid = cpid_make(h->pid_bits, h->node_id, (uint32_t)st.tgid);
	else
		return v;
	user_ns = namespace_of(s, who->pid, "user");
	v.reach = REACH_PUBLIC;
	if (!has_restricted_itself(s, &st, who->uid) &&
	    (user_ns == s->user_ns || has_voucher(s, who, st.ns_depth, user_ns)))
		v.reach = REACH_ALL;
	return v;
}

static struct verdict *place_of(struct sandboxes *s, const struct fuse_ctx *who)
{
	return &s->recent[(uint32_t)who->pid % RECENT_PLACES];
}

static enum sandbox_reach reach_into(const struct verdict *v, uint32_t cpid)
{
	return cpid && cpid == v->cpid ? REACH_ALL : v->reach;
}

enum sandbox_reach sandbox_reach(struct sandboxes *s, const struct fuse_ctx *who, uint32_t cpid)
{
	struct verdict *v = place_of(s, who);

	*v = judge(s, who);
	v->until_ms = uv_now(s->host->loop) + RECENT_MS;
	return reach_into(v, cpid);
}

enum sandbox_reach sandbox_recent_reach(struct sandboxes *s, const struct fuse_ctx *who,
					uint32_t cpid)
{
	const struct verdict *v = place_of(s, who);

	if (v->thread != (uint32_t)who->pid || v->uid != who->uid ||
	    uv_now(s->host->loop) >= v->until_ms)
		return sandbox_reach(s, who, cpid);
	return reach_into(v, cpid);
}
