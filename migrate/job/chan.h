/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The channel between cfs-migrated and cfs-job: packets over an AF_UNIX SOCK_SEQPACKET socket, same machine, same root.
 *
 * One packet is one request or its reply: op and seq say which. A cfs-job outlives cfs-migrated, so a newer
 * cfs-migrated may meet an older cfs-job: it adopts every version from JOB_VERSION_OLDEST on. It leaves a job of a newer
 * version alone, which it meets after a downgrade.
 */
#ifndef CFS_MIGRATE_CHAN_H
#define CFS_MIGRATE_CHAN_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define JOB_VERSION 3
#define JOB_VERSION_OLDEST 3 /* never raised: that would kill the jobs that run during an upgrade */
#define JOB_STREAM_CHUNK 65536u /* most bytes of one stream in a packet */
#define JOB_DATA_MAX (2u * JOB_STREAM_CHUNK)
/* In place of the wanted offset of an output, in JOB_READ and in job_read: nobody reads it any more. */
#define JOB_UNREAD UINT64_MAX
/* Likewise: from the first byte that is not acknowledged. Only for a supervised job. */
#define JOB_CONTINUE (UINT64_MAX - 1)

enum job_op {
	/* arg[0] version. -> arg: version, enum job_state, root pid, wait status; data: what JOB_KEEP left; while a restore
	   is held, CRIU's RPC socket as descriptor. */
	JOB_HELLO = 1,
	/* data: kept for the next JOB_HELLO (the job's identity, opaque to cfs-job). */
	JOB_KEEP,
	/* Starts `criu swrk` in the job's namespaces. arg: CRIU_FOR_*, pid after which new pids are taken (0: any), of a restore the
	   root's pid: it may end as soon as it runs; and its parent's, 0: any; data: path
	   of a file that it shall inherit open. -> its RPC socket as descriptor; arg[0]: that file's number in its
	   table, -1: none. */
	JOB_CRIU,
	/* Makes stdio pipes for a restore. Layout of the request: see JOB_LEAVE. -> arg[0..2]: numbers of the job's ends of
	   the pipes in the table of a CRIU started after this, -1 where there is none. */
	JOB_PIPES,
	/* Starts a command. data: an encoded job_start request; arg[0]: the pid to try first. -> root pid. When it fails, data: the path
	   that this is about, if any, and arg[1] 1 when that is the command. */
	JOB_EXEC,
	/* The restore is told to go on. arg: root pid, 1 when somebody waits for the exit status. */
	JOB_RESUMED,
	/* arg: wanted offsets of stdout, stderr (all before is acknowledged), or JOB_UNREAD; the signal by which the root is stopped, and
	   how often the settings of its terminal changed, as far as is known there. Answered when there is news: arg: offsets of the
	   data, flags, wait status, that signal, that number; tty; data: stdout, stderr. */
	JOB_READ,
	/* arg: offset, 1 at the end of the input, enum job_input; data. Answered when it is in the pipe: arg: offset reached, flags. */
	JOB_WRITE,
	/* The root is stopped for a move. -> arg[0..2] inode numbers of stdin, stdout, stderr pipe (0: none), arg[3..5] their
	   offsets, arg[6] that of what was typed, arg[7] bits of the streams that are its terminal's, and JOB_IN_ENDED; data: what the job has
	   not read of its stdin, and of what was typed. */
	JOB_LEAVE,
	JOB_STAY,   /* the move was called off */
	JOB_LEFT,   /* the move is decided: serve what is left of the output, then end */
	/* arg: signal, enum job_whom; for JOB_TO_ROOT as from arg[2] (pid), arg[3] (uid), with arg[4]. arg[5]: the user with whose rights.
	   -EBUSY while it moves. */
	JOB_SIGNAL,
	JOB_COLLECTED, /* the exit status was fetched: nobody waits any more */
	JOB_QUIT,   /* kill everything and end */
	JOB_LINKS,  /* arg: 0: no symbolic link is followed in the job's mounts, but for those of proc, dev and sys; 1: as before, for all is restored */
	/* Who followed it is gone for good: SIGHUP, as when a terminal is closed (arg 1: none), and nobody is at the other ends of its
	   pipes. -EBUSY while it moves. */
	JOB_HANGUP,
	JOB_TTY, /* arg: rows and columns of its terminal; 0 rows hang it up, or give -EBUSY before the job runs */
	JOB_LAYERS, /* -> as descriptor its layers (job_private.h); none when it has not moved */
	JOB_SHOW,   /* They are filled: it gets to see them, above the mount that comes as descriptor. */
	JOB_GUARD_PAGES = 32, /* The descriptor is the receiving end of migrate/memory/guard.h. */
	JOB_NETWORK = 40, /* Enters the network namespace that comes as descriptor. arg: JOB_NET_* (job_net.h). -EBUSY unless it is empty. */
	JOB_LEASE = 56, /* arg: boot_time_ms() at which the job is killed, unless another one gives it longer. */
	JOB_DIRS = 64, /* In place of JOB_SHOW: mounts home's data directories, which come as descriptor; without one the job is at home (job_dirs.h). */
	JOB_CRIU_FILE = 72, /* The next CRIU inherits the descriptor. -> arg[0]: its number there. */
	JOB_FOREGROUND = 88, /* arg: the process group that gets the job's terminal, if there is one */
	/* Answered when the root has exited on this node. -> arg[0]: its wait status. -EALREADY: it was answered before. */
	JOB_AWAIT_EXIT = 90,
	/* For process pairs (job_pair.h). arg: the length of an epoch in ms; 0: not paired. data: a warning for its standard error. */
	JOB_PAIR_SET = 91,
	JOB_PAIR_GET = 92, /* -> arg: that length, the term, its standby */
	/* Holds the output back, and freezes the job while it has no lease. arg: term, standby, boot_time_ms() at which the lease ends; the
	   descriptor is its cgroup.freeze, and is left out in a renewal. Term 0 ends both. */
	JOB_PAIR_HOLD = 93,
	/* The job is stopped for an epoch. Writes its unread output to the descriptor. -> as JOB_LEAVE, with the offsets of that output. */
	JOB_PAIR_SAVE = 94,
	JOB_PAIR_COMMIT = 95, /* The standby has the last epoch that was saved. */
	JOB_PAIR_RESTORE = 96, /* After JOB_PIPES: the descriptor has what JOB_PAIR_SAVE wrote. */
	/* The job is a virtual machine, as arg[7] of JOB_HELLO says from now on. Its command inherits the descriptor as number arg[0]. */
	JOB_VM_FILE = 100,
	/* As JOB_EXEC, but the job is held. arg[0]: the root's pid in the job. */
	JOB_VM_RECEIVE = 101,
	/* Continues the streams of that root. Layout of the request: see JOB_LEAVE. */
	JOB_VM_STREAMS = 102,
};

/* Whom a signal is for. Numbers are wire format. */
enum job_whom {
	JOB_TO_GROUP = 0, /* the root's; the signal of a key goes to its terminal's foreground group */
	JOB_TO_ROOT = 1,
	JOB_TO_PARENT = 2, /* to who has the number of the root's parent: when that one has ended, so does he */
	/* An older cfs-job answers the following with -EINVAL; follow.c then does what it can. */
	JOB_TO_MEMBERS = 3, /* all of the root's group, also after the root has ended */
	JOB_TO_OTHERS = 4, /* the same without the root */
	JOB_TO_ROOT_OR_GROUP = 5, /* the root; its group where JOB_TO_OTHERS is not known */
	JOB_TO_ALL = 6, /* every process of the job, whatever its user */
};

enum job_input { JOB_STDIN = 0, JOB_TYPED = 1 /* at its terminal, when that is not its stdin */, JOB_INPUTS };

enum { JOB_TTY_STREAMS = 7, JOB_IN_ENDED = 1 << 3 };
/* From this bit on, arg[7] of JOB_PIPES is the number that the terminal shall have in /dev/pts. */
#define JOB_TTY_NUMBER_SHIFT 8

enum job_state { JOB_EMPTY, JOB_HELD, JOB_RUNNING, JOB_LEAVING, JOB_AWAY, JOB_ENDED };

enum { CRIU_FOR_DUMP = 0, CRIU_FOR_RESTORE = 1 };

/* flags of a JOB_READ reply */
enum {
	JOB_OUT_EOF = 1 << 0,
	JOB_ERR_EOF = 1 << 1,
	JOB_EXITED = 1 << 2, /* arg[3] is the wait status */
	JOB_GONE = 1 << 3,   /* the job moved away; nothing more comes from here */
	JOB_BROKEN = 1 << 4, /* of a JOB_WRITE reply: nobody will read it */
	JOB_EMPTIED = 1 << 5, /* with JOB_EXITED: nor does any other of its processes run */
	JOB_GROUP_ENDED = 1 << 6, /* with JOB_EXITED: the root's process group has no members */
	JOB_PAIRED = 1 << 7, /* another node may continue it without a word from this one */
};

struct job_packet {
	uint32_t op, seq;
	int32_t status; /* of a reply: 0 or -errno */
	uint32_t reply;
	int64_t arg[8];
	uint8_t tty[40]; /* settings of its terminal (job_tty.h); 0: it has none */
	uint32_t len[2]; /* bytes of data[]: two parts, one after the other */
	uint8_t data[JOB_DATA_MAX];
};

/* Sends PKT with FD (-1: none) attached. 0 or -errno (-EAGAIN: the socket is full). */
int chan_send(int sock, const struct job_packet *pkt, int fd);
/* Receives one packet and up to one descriptor (-1: none). 0, -ECONNRESET at the end, -EAGAIN, -EBADMSG, -errno. */
int chan_recv(int sock, struct job_packet *ret_pkt, int *ret_fd);

#endif
