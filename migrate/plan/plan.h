/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Can it move? Every reason why not is listed before anything is stopped: one "reason detail: what to do" per line.
 *
 * What is looked at is the process tree as it is now; CRIU has the last word, and the target when it restores. Nothing
 * here changes anything. The reasons' names are part of the interface (cantmove in /cluster/proc).
 */
#ifndef CFS_MIGRATE_PLAN_H
#define CFS_MIGRATE_PLAN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/mounts.h"
#include "migrate/files/homefs/data_dirs.h"
#include "migrate/plan/depends.h"
#include "migrate/process/held.h"
#include "migrate/files/private.h"
#include "migrate/process/tree.h"
#include "migrate/process/unix_diag.h"

/* Lines of reasons; init to zero, release with free(text). */
struct reasons {
	char *text; /* NULL: none */
	size_t len;
	int err; /* sticky -ENOMEM */
};

void reasons_add(struct reasons *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Makes one line of those that differ in pids and descriptors only; of others with one name the first three are shown. */
void reasons_fold(struct reasons *r);
/* Ends each line with what to do, by its first word, unless it says so itself. */
void reasons_advise(struct reasons *r);
/* Cuts TEXT to whole lines that fit into SIZE, and says so. */
void reasons_clip(char *text, size_t size);

/*
 * Standard output and standard error that go into one file of the cluster with those of processes that stay, as everything does that a script
 * says into its log. Each writes where the last one ended, which is what O_APPEND does on all nodes: plan_append() before it is stopped.
 */
struct plan_logs {
	struct {
		pid_t pid;
		int fd;
	} v[64];
	size_t nr;
};

struct plan_conf {
	const char *cfs_type; /* "fuse.cfs": what is on a filesystem of this type is there on every node */
	uint64_t pidns, mntns, ipcns, netns; /* of the job the tree belongs to, or of the node */
	bool has_address; /* that job has an address of its own */
	bool is_vm; /* that job is a virtual machine */
	pid_t relay; /* cfs-job when the tree is a whole job: it may hold the other ends of pipes; 0: nobody may */
	/*
	 * Filled in: of the pipes at descriptors 0 to 2 of the first process those that are shared with who stays, their inode numbers. Who
	 * follows it can carry that on: it is only read at 0 and only written at 1 and 2, and nobody else reads what is at 0. If 1 or
	 * 2 is no such pipe, another one that the process only writes to takes its place. NULL: none may be shared.
	 */
	uint64_t *pipes;
	struct plan_logs *logs; /* filled in; NULL: there may be none */
	struct depends *depends; /* for depends_add(); NULL: not wanted */
	uint32_t node; /* this one */
	bool as_copies; /* the tree's local files travel as copies (migrate/files/daemon/dirs.h) */
	const struct plan_devs *devs; /* of the stopped tree; NULL: plan_check() reads them */
	bool is_move; /* not a checkpoint or an epoch */
	bool is_checkpoint; /* Its private files count only by their sum. */
	pid_t tracer; /* CRIU, when it holds the tree stopped: no reason, and what it has open is the tree's; 0: it runs */
};

/* 0, or -ENOMEM, -ESRCH when the root is gone. No reason: it can move, as far as can be seen. */
int plan_check(const struct plan_conf *conf, const struct tree *tree, struct reasons *reasons);

/* Also for those that stay. When the process stays after all, nobody sees a difference. 0 or -errno. */
int plan_append(const struct plan_logs *logs);

/* ---- parts, for plan*.c and the tests ---- */

enum fd_kind {
	FD_FINE,
	FD_REFUSED, /* a reason was added */
	FD_PIPE,    /* the others that hold it decide */
	FD_SOCKET,
	FD_FILE,   /* has an offset */
	FD_MEMORY, /* without a name: memfd */
	FD_EVENTS, /* eventfd and its like: a counter or a queue */
	FD_PIDFD,  /* its process must move, too */
	FD_FIFO,   /* with a name: all who have it open must move */
};

/* A descriptor by itself. TRAVELS: its file is on the cluster's filesystem, or private; TTY: the device number of the terminal that comes along, 0:
   none does. */
enum fd_kind plan_fd_check(const struct held *fd, bool travels, uint64_t tty, struct reasons *reasons);
/* Is PATH in /proc, /sys or /dev, where a user cannot choose another place for a file? */
bool plan_is_kernel_path(const char *path);
/* The name of the reason for a file of the system at PATH that cannot move. */
const char *plan_local_reason(const char *path);
/* Which of the streams 0 to 2 of the tree's first process carry its terminal's input and output, as bits; 0: it has none there. A pipe
   has a stream of its own. */
unsigned plan_tty_streams(pid_t root);
/* ROOT's descriptor of the pipe INO, which is STREAM of plan_conf.pipes. Does not block. */
int plan_pipe_fd(pid_t root, int stream, uint64_t ino);
/* "anon_inode:[eventfd]" -> "eventfd" */
void plan_anon_name(const char *link, char *ret_name, size_t size);

/* The mounts that a process sees. M starts zeroed, and stays empty if they are not known. 0 or -ENOMEM. */
int plan_mounts_read(struct mounts *m, pid_t pid);
/* Adds a reason when the file was not opened through one of them. */
void plan_mounts_check(const struct mounts *m, const struct held *fd, struct reasons *reasons);
/* Adds a reason if PID uses the mount of a snapshot. 0 or -errno. */
int plan_snapshots_check(const struct mounts *m, pid_t pid, struct reasons *reasons);

/*
 * What others may use, too: objects of the kernel that the tree holds on to, and how a process that stays would share them.
 */
enum object_by {
	BY_INODE = 1 << 0, /* any descriptor of it will do */
	BY_OPEN = 1 << 1,  /* a descriptor from the same open(2): it has the offset, the counter, the queue in common */
	BY_MAP = 1 << 2,   /* a shared mapping */
	BY_SESSION = 1 << 3, /* it is their controlling terminal */
	BY_LOCK = 1 << 4,    /* a descriptor of it that holds a lock which the tree may wait for */
};

struct object {
	char reason[24]; /* its first word */
	unsigned by;	 /* 0: no matter any more */
	bool is_peer;	 /* not ours: the other end of our socket */
	bool is_relayed; /* a socket of plan_relay.h */
	struct held h;	 /* whoever of the tree has it */
	pid_t session;	 /* of BY_SESSION */
	pid_t other;	 /* stays, and uses it; 0: none */
	unsigned nr_others;
};

struct objects {
	struct object **v;
	size_t nr;
};

/* NULL: -ENOMEM. Valid until objects_release(). */
struct object *objects_add(struct objects *o, const char *reason, unsigned by, const struct held *h);
void objects_release(struct objects *o);
/* Does the tree itself hold the socket INO? */
bool objects_have_socket(const struct objects *o, uint32_t ino);
/* Reads the Unix sockets of the node and of the tree, unless no object is a socket. 0 or -errno. */
int objects_read_sockets(const struct objects *o, struct unix_socks *u);
/* Looks at all processes that stay, and adds a reason for each object in use by one. 0 or -errno. */
int objects_check(struct objects *o, const struct plan_conf *conf, const struct tree *tree, struct reasons *reasons);
/* Sockets among them: adds reasons for those that cannot move, and the other ends of those that can. 0 or -errno. */
struct plan_devs;
int objects_check_sockets(struct objects *o, const struct plan_devs *devs, struct reasons *reasons);
/* Is it one for objects_check_ptys()? TTY is as of plan_fd_check(). */
bool plan_is_pty(const struct held *fd, uint64_t tty);
/* Adds a reason when FD writes to the session's terminal TTY, and pipes take both output streams of ROOT. */
void plan_tty_check_output(const struct held *fd, pid_t root, uint64_t tty, struct reasons *reasons);
/* Pseudo-terminals among them, added with `by` 0: sets it where the tree of ROOT has both ends, and adds reasons for the others. */
void objects_check_ptys(struct objects *o, pid_t root, uint64_t tty, struct reasons *reasons);
/* After that: adds a reason for each of them whose output is stopped. CRIU would let it flow. */
void objects_check_stopped_ptys(const struct objects *o, struct reasons *reasons);
/* The number of a pseudo-terminal of TREE that has unread lines, or -1. A zero byte in them would become an end of file. Blocking. */
int plan_pty_with_lines(const struct tree *tree);

#define PLAN_MOUNTS_MAX 64

/* Device numbers by which a process's files are told apart: mount points of a filesystem type, from /proc/PID/mountinfo; the private
   directories. */
struct plan_devs {
	uint64_t dev[PLAN_MOUNTS_MAX];
	size_t nr;
	uint64_t own[PRIVATE_DIRS]; /* 0: this one is not private */
	struct data_dirs data; /* the directories that it goes on using at home; none if its files travel as copies */
	struct data_dirs saved; /* where a supervisor saves the local files that it writes, or that `user` owns; else none */
	uint32_t user;
	uint64_t homefs; /* the device through which it uses them now; 0: they are this node's */
	struct plan_foreign {
		uint64_t dev;
		char dir[256];
	} places[64]; /* of shared filesystems (cluster/local/shared.h) */
	size_t nr_places;
};
void plan_devs_read(pid_t pid, const char *type, struct plan_devs *ret_devs);
/* The same with those directories that a tree has only when it works in them. AS_COPIES: as in struct plan_conf. */
void plan_devs_of_tree(const struct tree *tree, const char *type, bool as_copies, struct plan_devs *ret_devs);
/* Sets `saved` and `user`. */
void plan_devs_add_saved(const struct tree *tree, struct plan_devs *devs);
bool plan_devs_has(const struct plan_devs *devs, uint64_t dev);
/* The data directories of a tree that is on the node of its files. Waits for no network filesystem. */
void plan_data_dirs(const struct tree *tree, struct data_dirs *ret_dirs);
/* Is the open file FD on a disk of this node alone, or in its memory? */
bool plan_is_on_local_disk(int fd);
/* Is E a mount of the cluster's files, which have the filesystem type TYPE? */
bool plan_is_cluster_mount(const struct mounts_entry *e, const char *type);
/* Is it in a data directory, so that the tree goes on using the very file? */
bool plan_stays_at_home(const struct plan_devs *devs, const struct held *h);
/* Is CWD, the caller's working directory, in a data directory and on one node's own disk? DEVS are the caller's; CWD may be added to them. */
bool plan_is_local_cwd(struct plan_devs *devs, const char *cwd);
/* Does it stay at home, or does the tree take it along? (private.h) */
bool plan_is_private(const struct plan_devs *devs, const struct held *h);
/* If the tree's job waits for its home node: adds the reason. Nothing may then look at its files, whose locks the kernel may hold. */
bool plan_awaits_home(const struct plan_devs *devs, const struct tree *tree, struct reasons *reasons);
/* Is it one of those that cannot be read from home instead? */
bool plan_must_travel(const struct held *h);

/* plan_address.c: adds reasons unless a job with an address moves as a whole. 0 or -errno. */
int plan_address_check(const struct plan_conf *conf, const struct tree *tree, struct reasons *reasons);
/* Is PID CRIU or a program of CFS, or has it ended? */
bool plan_is_helper(pid_t pid);

/* plan_vm.c: all of plan_check() for a virtual machine. */
int plan_vm_check(const struct plan_conf *conf, const struct tree *tree, struct reasons *reasons);

/* plan_ipc.c: adds reasons for System V objects and POSIX message queues (ipc.h). 0 or -errno. */
int plan_ipc_check(const struct plan_conf *conf, const struct tree *tree, struct reasons *reasons);
bool plan_is_posix_queue(const struct held *fd);

/* plan_locks.c: locks that the node's kernel keeps. Adds a reason, or an object. 0 or -ENOMEM. */
int plan_locks_check_fd(const struct plan_conf *conf, const struct plan_devs *devs,
			const struct held *fd, struct objects *objects, struct reasons *reasons);
/* Does a process of TREE hold a write lock of SQLite on a file in a data directory? */
bool plan_locks_in_transaction(const struct plan_devs *devs, const struct tree *tree);
/* Another process has locked the file of FD. Does this one wait for the lock, or poll for it? */
bool plan_locks_may_wait(const struct held *fd);
/* A mapping keeps the locks of a closed descriptor. *LOCKS caches /proc/locks: NULL, then free. */
void plan_locks_check_map(const struct plan_conf *conf, const struct plan_devs *devs,
			  const struct tree *tree, const struct held *map, char **locks,
			  struct reasons *reasons);

/* plan_foreign.c: files on shared filesystems, which every node has mounted by itself. */
void plan_places_read(pid_t pid, struct plan_devs *devs);
/* The place that H is below, or NULL. */
const struct plan_foreign *plan_place_of(const struct plan_devs *devs, const struct held *h);
/* Adds a reason when the file of that descriptor is locked: only the cluster's own filesystems can hand a lock over. */
void plan_foreign_check(const struct held *fd, struct reasons *reasons);
/* What the stopped TREE has written goes to the servers, where the next node will read it. Adds a reason when it does not. */
void plan_foreign_sync(const struct tree *tree, const struct plan_devs *devs, struct reasons *reasons);

#endif
