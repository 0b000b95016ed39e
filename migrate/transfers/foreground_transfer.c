/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps a shell's job in the foreground of its terminal. CRIU does so only for a shell that leads
 * its session, which one under su or another shell does not.
 *
 * It also warns of what a tree could notice of its new terminal.
 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"

#define FILE_NAME "foreground.img" /* the job's process group, le32 */

static void save(struct source *s)
{
	const pid_t group = getsid(s->p.root) == s->p.root ? 0 : tree_foreground_job(&s->tree);
	uint8_t bytes[4];
	int r;

	if (!group)
		return;
	if (!transfer_is_understood(s, TRANSFER_foreground)) {
		source_fail(s, -EOPNOTSUPP,
			    "%s: tty would be lost to the shell's foreground job with that version "
			    "of CFS: upgrade the node, or wait until that job has ended",
			    service_node_name(s->svc, s->p.target));
		return;
	}
	put_le32(bytes, (uint32_t)group);
	r = file_replace(s->images_path, FILE_NAME, bytes, sizeof(bytes), 0600);
	if (r)
		source_fail(s, r, "cannot save the terminal's foreground job: %s", strerror(-r));
}

static void finish(struct target *t, int error)
{
	if (error)
		target_fail(t, "cannot restore the terminal's foreground job: %s",
			    strerror(-error));
}

static void answered(void *t, int status, const struct job_packet *rep, int fd)
{
	(void)rep;
	(void)fd;
	finish(t, status);
	target_stage_release(t);
}

static void restore(struct target *t)
{
	_cleanup_free_ char *bytes = NULL;
	size_t len;
	int r = file_load(t->images_path, FILE_NAME, 4, &bytes, &len);

	if (r == -ENOENT || !t->guest)
		return;
	if (!r)
		r = len == 4 ? jobctl_ask(t->guest->jc, JOB_FOREGROUND,
					  JOB_ARGS(.group = get_le32(bytes)), -1, answered, t) :
			       -EBADMSG;
	if (r)
		finish(t, r);
	else
		target_stage_hold(t);
}

/* ---- warnings ---- */

/* FIELD is a mask in /proc/PID/status. */
static bool has_signal(pid_t pid, const char *field, int signo)
{
	return text_file_number(PROC_PATH("%d/status", pid), field, 16) >> (signo - 1) & 1;
}

/* A reader that SIGTTIN would stop waits instead, and gets the same input after fg. */
static pid_t find_background_reader(const struct tree *tree)
{
	struct proc_stat root;

	if (proc_stat_read(tree->procs[0].pid, &root) || root.tpgid <= 0 ||
	    root.tpgid == root.pgrp || tree_foreground_job(tree))
		return 0;
	for (const struct tree_proc *p = tree->procs; p < tree->procs + tree->nr; p++)
		if (plan_tty_streams(p->pid) & 1u << STDIN_FILENO &&
		    tree_terminal(p->pid) == root.tty &&
		    (has_signal(p->pid, "\nSigCgt:", SIGTTIN) ||
		     has_signal(p->pid, "\nSigIgn:", SIGTTIN) ||
		     has_signal(p->pid, "\nSigBlk:", SIGTTIN)))
			return p->nspid;
	return 0;
}

/* The restore stops it anew, which its parent hears of. */
static pid_t find_stopped_job(const struct source *s)
{
	for (size_t i = 1; i < s->tree.nr; i++) {
		const struct tree_proc *p = &s->tree.procs[i];
		const pid_t parent = p->state == 'T' ? tree_parent(p->pid) : 0;

		if (parent && !(s->whole && parent == s->p.root) &&
		    getpgid(p->pid) != getpgid(parent))
			return p->nspid;
	}
	return 0;
}

static void warn_of_relay(struct source *s)
{
	const struct tree_proc *root = &s->tree.procs[0];
	const unsigned streams = tree_terminal(root->pid) ? plan_tty_streams(root->pid) : 0;
	const pid_t reader = streams ? find_background_reader(&s->tree) : 0;

	if (streams == 1u << STDIN_FILENO)
		source_warn(s, "what it writes to /dev/tty is lost, because standard output and "
			       "error are different pipes: use 2>&1, or send one to a file");
	if (reader)
		source_warn(s,
			    "process %d will wait if it reads its terminal in the background, and "
			    "get no SIGTTIN or EIO: redirect its input",
			    reader);
	if (streams && getsid(root->pid) == root->pid && has_signal(root->pid, "\nSigCgt:", SIGHUP))
		source_warn(s,
			    "process %d can get SIGHUP twice when its terminal closes: end it "
			    "first if its handler must run only once",
			    root->nspid);
}

static void check(struct source *s)
{
	const pid_t stopped = s->p.kind == SOURCE_MOVE ? find_stopped_job(s) : 0;

	if (s->p.kind == SOURCE_MOVE && !s->whole)
		warn_of_relay(s);
	if (stopped)
		source_warn(s,
			    "the stop of process %d is reported to its shell again: continue it "
			    "before a move",
			    stopped);
}

/* [worker] The plan of a move has refused a stop that it could see. */
static void warn_of_stopped_output(struct source *s, struct reasons *reasons)
{
	const int pty = plan_pty_without_output(&s->tree, s->p.kind == SOURCE_MOVE);
	char text[160] = "";

	(void)reasons;
	if (pty >= 0)
		snprintf(text, sizeof(text),
			 "the output of /dev/pts/%d flows again if Ctrl-S has stopped it: press "
			 "Ctrl-Q and let it be read first",
			 pty);
	source_keep_warning(s, TRANSFER_foreground, text);
}

const struct transfer foreground_transfer = {
	.skips = SKIP_VMS,
	.source_stage[SOURCE_STAGE_CHECK] = check,
	.source_stage[SOURCE_STAGE_DUMPED] = save,
	.check_files = warn_of_stopped_output,
	.target_stage[TARGET_STAGE_RESTORED] = restore,
};
