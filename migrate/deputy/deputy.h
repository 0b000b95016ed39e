/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The line between a process at home (stub_main.c) and the one on another node that it stands for: what the first one's signals, the pipes at
 * its standard streams and its parent are for it, they are for the second one; and that one's end, or that it was stopped, is the first one's.
 *
 * It begins when a process has moved (deputy_main.c), or when a user starts a command on another node (deputy_run.c).
 *
 * One thread: it is the stub's tracer. So SIGSTOP is seen, which a process cannot see itself, and no filter of system calls that the
 * process once took on is in the stub's way.
 */
#ifndef CFS_MIGRATE_DEPUTY_H
#define CFS_MIGRATE_DEPUTY_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/types.h>
#include <uv.h>

#include "cluster/client/node_client.h"
#include "migrate/deputy/deputy_signals.h"
#include "migrate/deputy/descendants.h"
#include "migrate/deputy/follow.h"
#include "migrate/deputy/terminal.h"

struct deputy {
	struct node_client client;
	pid_t root;	 /* the stub; 0: there is none (takeover.h) */
	int pidfd;	 /* of it */
	uint32_t user;	 /* who may signal the stub, and perhaps not what the process is by now */
	int sock;	 /* to the stub */
	int fd[3];	 /* its pipes, which are ours now; -1: none */
	unsigned tty;	 /* as plan_tty_streams() */
	bool plain;	 /* but the job has no terminal: what is typed comes through a pipe */
	void (*started)(struct deputy *d, int status, const struct msg_job_start_rep *rep); /* of follow_start() */
	void *ctx; /* of the code that set the deputy up */

	bool had_foreground; /* a job of the moved shell was in the terminal's foreground */
	bool traces;  /* the stub, with DEPUTY_TRACE_OPTIONS */
	bool stopped; /* the stub is */
	bool obeys;   /* was told to stop, and will be in a moment */
	bool mirrors; /* it is stopped because it was told to */
	bool job_is_stopped;
	bool told_to_end;
	bool has_standby; /* another node supervises the job when this one is gone */
	uint32_t nr_continued; /* SIGCONT reports read from the stub */
	bool gone;    /* it is no more */
	bool over;    /* nor is the process, nor its children */
	uv_loop_t loop;
	struct follow *follow;
	struct terminal *terminal; /* NULL: it has none */
	struct deputy_signals signals;
	struct descendants descendants;
	struct private_base *unclaimed; /* of a restart (migrate/files/unclaimed.h); or NULL */
	uv_poll_t from_stub, parent;
	uv_signal_t child;
};

/* Sends ORDER to the stub. */
static inline void deputy_tell(struct deputy *d, enum stub_order order, int value)
{
	struct stub_packet p = { order, value, d->nr_continued };

	send(d->sock, &p, sizeof(p), MSG_NOSIGNAL);
}

/* The program cfs-stub, which is installed beside us. 0 or -errno. */
int deputy_find_stub(char *ret_path, size_t size);
/* Files of the node: its identity and configuration. 0 or -errno. */
int deputy_load(struct deputy *d);
/* What is above STOPPED is known: makes the rest. Then the caller says whom to follow. 0 or -errno. */
int deputy_open(struct deputy *d);
/* The process's parent has stayed here, and may end. */
void deputy_watch_parent(struct deputy *d);
/* Until both ends are over. */
void deputy_serve(struct deputy *d);
/* Writes "PREFIX: TEXT" to the user's standard error. */
void deputy_say(struct deputy *d, const char *prefix, const char *text);
/* The deputy then counts as a process of USER, who may end it but cannot read its memory. INHERITED: see inherit.h. 0 or -errno. */
int deputy_become_user(const struct wire_cred *user, const struct wire_u32s *groups, const uint8_t *inherited);
/* The deputy of a user who asked is that user's process, but now and then it must do what he may not. Of others: nothing. */
void deputy_be_root(bool yes);
/* Is the stub still a process with that user's rights, and no program that sets its user? */
bool deputy_stub_is_his(const struct deputy *d);

/* For who asks at SOCK (deputy_run.c). The exit status of the process that is called, and waited for: when the order is known another one has it. */
int deputy_run(struct deputy *d, int sock);

#endif
