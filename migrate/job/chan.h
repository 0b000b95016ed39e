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

/* A name in backquotes is the member of union job_args that the operation uses. */
enum job_op {
	/* `hello`, both ways. -> data: what JOB_KEEP left; while a restore
	   is held, CRIU's RPC socket as descriptor. */
	JOB_HELLO = 1,
	/* data: kept for the next JOB_HELLO (the job's identity, opaque to cfs-job). */
	JOB_KEEP,
	/* Starts `criu swrk` in the job's namespaces. `criu`; data: path of a file that it shall inherit open. -> its RPC socket as descriptor;
	   `criu_fd`: that file's number in its table, -1: none. */
	JOB_CRIU,
	/* Makes stdio pipes for a restore. The request is the answer to JOB_LEAVE. -> `pipe_fds`: numbers of the job's ends of
	   the pipes in the table of a CRIU started after this, -1 where there is none. */
	JOB_PIPES,
	/* Starts a command. data: an encoded job_start request; `exec`, both ways. When it fails, data: the path
	   that this is about, if any. */
	JOB_EXEC,
	/* The restore is told to go on. `resumed`. */
	JOB_RESUMED,
	/* `read`. Answered when there is news: `news`; tty; data: stdout, stderr. */
	JOB_READ,
	/* `write`; data. Answered when it is in the pipe: `written`. */
	JOB_WRITE,
	/* The root is stopped for a move. -> `streams`; data: what the job has not read of its stdin, and of what was typed. */
	JOB_LEAVE,
	JOB_STAY,   /* the move was called off */
	JOB_LEFT,   /* the move is decided: serve what is left of the output, then end */
	/* `signal`. -EBUSY while it moves. */
	JOB_SIGNAL,
	JOB_COLLECTED, /* the exit status was fetched: nobody waits any more */
	JOB_QUIT,   /* kill everything and end */
	JOB_LINKS,  /* `follows_links` 0: no symbolic link is followed in the job's mounts, but for those of proc, dev and sys; 1: as before, for all is restored */
	/* Who followed it is gone for good: SIGHUP, as when a terminal is closed (none if `goes_on`), and nobody is at the other ends of its
	   pipes. -EBUSY while it moves. */
	JOB_HANGUP,
	JOB_TTY, /* `window`: the size of its terminal; 0 rows hang it up, or give -EBUSY before the job runs */
	JOB_LAYERS, /* -> as descriptor its layers (migrate/files/private.h); none when it has not moved */
	JOB_GUARD_PAGES = 32, /* The descriptor is the receiving end of migrate/memory/guard.h. */
	JOB_NETWORK = 40, /* Enters the network namespace that comes as descriptor. `net_flags`: JOB_NET_* (job_net.h). -EBUSY unless it is empty. */
	JOB_LEASE = 56, /* `lease_until`: boot_time_ms() at which the job is killed, unless another one gives it longer. */
	JOB_DIRS = 64, /* Mounts home's data directories, which come as descriptor; without one the job is at home (job_dirs.h). */
	JOB_CRIU_FILE = 72, /* The next CRIU inherits the descriptor. -> `criu_fd`: its number there. */
	JOB_FOREGROUND = 88, /* `group`: the process group that gets the job's terminal, if there is one */
	/* Answered when the root has exited on this node. -> `wait_status`. -EALREADY: it was answered before. */
	JOB_AWAIT_EXIT = 90,
	/* For process pairs (job_pair.h). `pair.epoch_ms`: the length of an epoch; 0: not paired. data: a warning for its standard error. */
	JOB_PAIR_SET = 91,
	JOB_PAIR_GET = 92, /* -> `pair` */
	/* Holds the output back, and freezes the job while it has no lease. `hold`; the
	   descriptor is its cgroup.freeze, and is left out in a renewal. Term 0 ends both. */
	JOB_PAIR_HOLD = 93,
	/* The job is stopped for an epoch. Writes its unread output to the descriptor. -> as JOB_LEAVE, with the offsets of that output. */
	JOB_PAIR_SAVE = 94,
	JOB_PAIR_COMMIT = 95, /* The standby has the last epoch that was saved. */
	JOB_PAIR_RESTORE = 96, /* After JOB_PIPES: the descriptor has what JOB_PAIR_SAVE wrote. */
	/* Watches the job's writes outside CFS, as long as it is paired (job_written.h). data: a directory to ignore, with a NUL; and as
	   the second part, paths that count as written. */
	JOB_PAIR_WATCH = 97,
	JOB_PAIR_WRITTEN = 98, /* -> data: the paths, each with a NUL. An error: they are not known. */
	/* During a term. `pause`: lets the job run for run_us, and then freezes it for for_ms; 0 thaws it. */
	JOB_PAIR_PAUSE = 99,
	/* The job is a virtual machine, as JOB_HELLO says from now on. Its command inherits the descriptor as number `vm_fd`. */
	JOB_VM_FILE = 100,
	/* As JOB_EXEC, but the job is held. `exec.pid` is the root's pid in the job. */
	JOB_VM_RECEIVE = 101,
	/* Continues the streams of that root. The request is the answer to JOB_LEAVE. */
	JOB_VM_STREAMS = 102,
	JOB_PIDS = 112, /* The descriptor is a socket to the job's cfs-pids. */
	JOB_NODE_LEASE = 113, /* The descriptor is a pidfd of cfs-lease. The job is killed when that ends. */
	/* Before JOB_PAIR_WATCH. The descriptor is the socket of file_report.h. JOB_PAIR_WRITTEN then lists nothing. */
	JOB_SUPERVISOR = 114,
	/* The descriptor is a file of reports, of which the last is a question. -> its answer. -ENOTCONN: there is no supervisor. */
	JOB_ASK_SUPERVISOR = 115,
	JOB_LEASE_ALARM = 116, /* The descriptor is from job_lease_open_alarm(). */
	JOB_STAT = 120, /* While a restore is held. The descriptor is the file of job_stat_cover(). */
};

/* What cfs-job writes to that socket, one byte each. */
enum {
	JOB_PIDS_PARENT_ENDS = 'p', /* the SIGKILL that the parent's placeholder gets next is not from the job */
	JOB_PIDS_JOB_ENDS = 'e', /* cfs-pids closes the socket when it has the job's last signals */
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
/* From this bit on, streams.flags of JOB_PIPES is the number that the terminal shall have in /dev/pts. */
#define JOB_TTY_NUMBER_SHIFT 8

enum job_state { JOB_EMPTY, JOB_HELD, JOB_RUNNING, JOB_LEAVING, JOB_AWAY, JOB_ENDED };

enum { CRIU_FOR_DUMP = 0, CRIU_FOR_RESTORE = 1 };

/* flags of a JOB_READ reply */
enum {
	JOB_OUT_EOF = 1 << 0,
	JOB_ERR_EOF = 1 << 1,
	JOB_EXITED = 1 << 2, /* news.wait_status is valid */
	JOB_GONE = 1 << 3,   /* the job moved away; nothing more comes from here */
	JOB_BROKEN = 1 << 4, /* of a JOB_WRITE reply: nobody will read it */
	JOB_EMPTIED = 1 << 5, /* with JOB_EXITED: nor does any other of its processes run */
	JOB_GROUP_ENDED = 1 << 6, /* with JOB_EXITED: the root's process group has no members */
	JOB_PAIRED = 1 << 7, /* another node may continue it without a word from this one */
	JOB_ERR_IS_TTY = 1 << 8, /* The job has written this part of stderr to its terminal. */
};

/* Older and newer programs read these bytes: only append to a member. */
union job_args {
	int64_t raw[8];
	struct { int64_t version, state /* enum job_state */, root, wait_status, waited, unused[2], is_vm; } hello;
	/* New pids follow last_pid; 0: any. A restore names its root, which may end as soon as it runs, and that one's parent and session; 0: any. */
	struct { int64_t purpose /* CRIU_FOR_* */, last_pid, root, parent, session; } criu;
	/* The pid to try first; in the answer, the root's. After a failure: whether the path in data is the command. */
	struct { int64_t pid, is_command; } exec;
	struct { int64_t root, waited /* somebody wants the exit status */; } resumed;
	/* All before the offsets is acknowledged. As far as the reader knows: the signal that has stopped the root, and how often its terminal's settings changed. */
	struct { int64_t out_off, err_off, stopped_by, tty_changes; } read;
	struct { int64_t out_off, err_off, flags, wait_status, stopped_by, tty_changes, out_cuts, err_cuts /* stream_cut.h */; } news;
	struct { int64_t off, is_end, input /* enum job_input */; } write;
	struct { int64_t off, flags; } written;
	/* By stdin, stdout and stderr; inode 0: no pipe. flags: a bit for each stream that is the terminal, and JOB_IN_ENDED. */
	struct { int64_t ino[3], off[3], typed_off, flags; } streams;
	/* For JOB_TO_ROOT it is sent as from pid and uid, with value. by: the user with whose rights. */
	struct job_signal { int64_t signo, whom /* enum job_whom */, pid, uid, value, by; } signal;
	struct { int64_t rows, cols; } window;
	struct { int64_t epoch_ms, term, standby; } pair;
	struct { int64_t term, standby, lease_until /* boot_time_ms() */; } hold;
	struct { int64_t run_us, for_ms; } pause;
	int64_t pipe_fds[3], criu_fd, follows_links, goes_on, net_flags, lease_until, group, wait_status, vm_fd;
};

struct job_packet {
	uint32_t op, seq;
	int32_t status; /* of a reply: 0 or -errno */
	uint32_t reply;
	union job_args args;
	uint8_t tty[40]; /* settings of its terminal (job_tty.h); 0: it has none */
	uint32_t len[2]; /* bytes of data[]: two parts, one after the other */
	uint8_t data[JOB_DATA_MAX];
};

/* Sends PKT with FD (-1: none) attached. 0 or -errno (-EAGAIN: the socket is full). */
int chan_send(int sock, const struct job_packet *pkt, int fd);
/* Receives one packet and up to one descriptor (-1: none). 0, -ECONNRESET at the end, -EAGAIN, -EBADMSG, -errno. */
int chan_recv(int sock, struct job_packet *ret_pkt, int *ret_fd);

#endif
