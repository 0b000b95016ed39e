/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a process holds on to: its program and directories, its descriptors, the files it has mapped; as /proc shows them. */
#ifndef CFS_MIGRATE_HELD_H
#define CFS_MIGRATE_HELD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

enum held_kind { HELD_FD, HELD_MAP, HELD_EXE, HELD_CWD, HELD_ROOT };

struct held {
	pid_t pid;
	enum held_kind kind;
	int fd;		     /* of HELD_FD */
	uint64_t start, end; /* addresses of HELD_MAP */
	bool shared;	     /* HELD_MAP: what is stored there is seen by others */
	int flags;	     /* of open(2); of a mapping: O_RDWR when it may be stored into now, else O_RDONLY */
	pid_t target;	     /* of a pidfd: whose it is, -1: a dead one's */
	int mount;	     /* of HELD_FD: the id of the mount that it was opened through; 0: not known */
	uint64_t pos;	     /* of HELD_FD */
	bool has_lock;	     /* of HELD_FD, as far as the kernel keeps it */
	bool has_advisory_lock; /* one of these locks is no lease */
	unsigned pty;	     /* of a pseudo-terminal's master: its number */
	uint32_t mode;	     /* st_mode; 0 when stat failed */
	uint32_t uid, gid;
	uint64_t rdev, nlink, dev, ino, size;
	char link[4096]; /* where it leads to: a path, or "pipe:[4711]", "anon_inode:[eventfd]", ... */
};

/* The length of LINK without the " (deleted)" that the kernel appends. */
size_t held_name_len(const char *link);
/* Leads to it, too: of /proc, and without following a name. */
const char *held_path(const struct held *h, char *ret_path, size_t size);
/* The same, valid until the enclosing block ends. */
#define HELD_PATH(h) held_path(h, (char[128]){ 0 }, 128)
/* Opens the file anew, for reading. As open(2), returns -1 and sets errno on failure. */
int held_open(const struct held *h);
/* The f_type of statfs(2); 0 on failure. */
long held_fs_type(const struct held *h);
/* A descriptor of our own for the same open file, or -errno. */
int held_dup(const struct held *fd);

bool held_is_socket(const struct held *h);
/* The two ends of a pseudo-terminal. */
bool held_is_master(const struct held *h);
bool held_is_slave(const struct held *h);
/* A slave whose master was closed. It has no name any more, but keeps its number. */
bool held_is_hung_up(const struct held *h);
/* The `dev` of the slaves that PID finds in /dev/pts; 0: it is gone. */
uint64_t held_devpts(pid_t pid);

/* One descriptor. False: it is gone. */
bool held_fd(pid_t pid, int fd, struct held *ret_held);

/* Not 0 ends the walk, and is what it returns. */
typedef int (*held_fn)(void *ctx, const struct held *h);

/* Calls FN for each. What goes away meanwhile is left out, the whole process too. */
int held_fds(pid_t pid, held_fn fn, void *ctx);
/* The same without asking a file server, which may hang: sizes and owners can be old. */
int held_fds_cached(pid_t pid, held_fn fn, void *ctx);
/* The same walk with the inodes only. It is cheaper, and asks no file server, so it suits all processes of a node. */
typedef int (*held_inode_fn)(void *ctx, pid_t pid, int fd, uint64_t dev, uint64_t ino);
int held_fd_inodes(pid_t pid, held_inode_fn fn, void *ctx);
/* Only mappings that have something behind them: a file, shared memory. */
int held_maps(pid_t pid, held_fn fn, void *ctx);
/* Program, working directory, root. */
int held_paths(pid_t pid, held_fn fn, void *ctx);
/* All three. */
int held_all(pid_t pid, held_fn fn, void *ctx);

#endif
