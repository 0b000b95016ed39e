/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Inside the simulated kernel: kernel.c (the device: requests, replies, notifications), kernel_cache.c (attributes, names
 * and pages), sys_*.c (what programs call). K1... are the rules of ../README.md that a line follows.
 */
#ifndef CFS_TESTS_SIM_OS_KERNEL_IMPL_H
#define CFS_TESTS_SIM_OS_KERNEL_IMPL_H

#include "tests/sim/os/kernel.h"
#include "tests/sim/os/os.h"

enum { PAGE = 4096, PAGES = 8, NAME_BYTES = 32, FDS = 64 };

/* ---- waiting: whoever is woken looks again ---- */

enum { WAITERS_MAX = 32 };

struct waiters {
	struct task *v[WAITERS_MAX];
	unsigned nr;
};

void waiters_wait(struct waiters *w);
void waiters_wake(struct waiters *w);

/* i_rwsem: who comes after one that wants it alone waits behind him (K4). */
struct rwsem {
	unsigned readers, wanted;
	bool writer;
	struct waiters waiters;
};

void rwsem_read(struct rwsem *s);
void rwsem_write(struct rwsem *s);
void rwsem_up(struct rwsem *s);

/* ---- what is cached ---- */

struct page {
	bool valid, locked; /* locked: a READ fills it (K7) */
	uint8_t bytes[PAGE];
};

struct inode {
	struct inode *prev, *next;
	struct kernel *k;
	uint64_t nodeid, nlookup;
	unsigned refs;	      /* names, open files, calls under way; FORGET follows the last */
	struct dentry *names; /* of a directory */
	/* No notice of growth may undo a truncation that began after the daemon had queued it. */
	bool was_truncated;
	uint64_t growth_limit;	/* the size after that truncation, or that of a later notice */
	uint64_t growth_due_us; /* since when the daemon has a notice of growth to give; 0: it has none */
	uint64_t recent_growth; /* the largest notice since the latest SETATTR began */
	bool resizing;	      /* a call here changes the size: attributes of other replies are ignored (K2) */
	struct fuse_attr attr;
	uint64_t attr_until; /* jiffies; 0: ask */
	bool old_times;	     /* stat(2) has to ask; reads and checks of permission need not */
	uint64_t version;    /* of the attributes (K2) */
	struct rwsem sem;
	struct page *pages[PAGES];
	struct waiters unlocked; /* pages */
};

struct dentry {
	struct dentry *prev, *next;
	char name[NAME_BYTES];
	struct inode *inode; /* NULL: known to be absent */
	uint64_t until;
	uint64_t number; /* stays when it is renamed */
};

struct open_file {
	struct inode *inode;
	uint64_t fh;
	int flags;
	uint32_t fopen; /* FOPEN_* */
};

struct request {
	struct request *prev, *next;
	struct task *task; /* NULL: nobody waits (FORGET, RELEASE, INTERRUPT) */
	uint64_t unique;
	uint32_t opcode;
	bool answered;
	int error;
	uint64_t asked;
	size_t len, out_len;
	uint8_t *out;
	uint8_t bytes[];
};

struct kernel {
	struct process *p; /* the machine's: outlives the daemon */
	uint32_t daemon;   /* its process number, for the trace */
	void (*mounted)(void *ctx);
	void *ctx;
	bool aborted, auto_inval;
	bool old;	   /* K5, K13 */
	bool slow_drops, late_sizes;
	uint32_t late_ppm; /* of threads that get to their reply late */
	uint64_t unique, version, last_name, longest_us;
	struct request *queue, *processing; /* not read yet; read, not answered */
	struct request *answered;	    /* and not taken by their threads yet */
	struct inode *inodes, *root;
	struct rwsem renames; /* between two directories */
	struct open_file fds[FDS];
	struct task *killed;
};

/* ---- kernel.c ---- */

struct part {
	const void *p;
	size_t len;
};
#define PART(x) { &(x), sizeof(x) }
#define PART_NAME(s) { s, strlen(s) + 1 }

/* Nobody waits when T is NULL. PARTS end with an empty one. */
struct request *kernel_queue(struct kernel *k, uint32_t opcode, uint64_t nodeid, const struct part *parts, struct task *t);
/* Waits for the answer; OUT (OUT_LEN at most) is what came. Bytes, or -errno. */
int kernel_ask(struct kernel *k, uint32_t opcode, uint64_t nodeid, const struct part *parts, void *out, size_t out_len);
#define ASK(k, opcode, nodeid, out, size, ...) \
	kernel_ask(k, opcode, nodeid, (struct part[]){ __VA_ARGS__, { 0 } }, out, size)

/* ---- kernel_cache.c ---- */

struct inode *cached_inode(struct kernel *k, uint64_t nodeid);
/* A reference to the inode of a reply that was asked for at ASKED (K2). */
struct inode *inode_of_entry(struct kernel *k, const struct fuse_entry_out *e, uint64_t asked);
struct inode *inode_ref(struct inode *in);
void inode_unref(struct inode *in);
static inline void inode_unrefp(struct inode **in)
{
	inode_unref(*in);
}
#define _cleanup_inode_ __attribute__((cleanup(inode_unrefp)))

void attr_set(struct kernel *k, struct inode *in, const struct fuse_attr *a, uint64_t until);
void attr_invalidate(struct kernel *k, struct inode *in);
void dir_changed(struct inode *dir);
/* Good attributes, asked for when they are not. */
int attr_refresh(struct kernel *k, struct inode *in);
/* The same for read(2), which names its file handle. */
int attr_refresh_open(struct kernel *k, const struct open_file *f);
/* The same for stat(2), which tells what the reply said even if the inode ignores it. */
int attr_get(struct kernel *k, struct inode *in, struct fuse_attr *ret_attr);
/* Drops the pages FIRST to LAST; waits for those that a request holds (K7). */
void cached_pages_drop(struct inode *in, uint64_t first, uint64_t last);
/* Until when what came with a timeout of S and NS is good (K1). */
uint64_t valid_until(const struct kernel *k, uint64_t s, uint32_t ns);

void name_set(struct inode *dir, const char *name, struct inode *in, uint64_t until);
/* K13 */
int name_expire(struct inode *dir, const char *name);
void name_drop(struct inode *dir, const char *name);
/* The name keeps its timeout. */
void name_move(struct inode *dir, const char *name, struct inode *to_dir, const char *to);
/* K3. FRESH: asked for even if it is known (O_EXCL, targets). DIR's semaphore is held, shared or not. Gives a reference. */
int name_look_up(struct kernel *k, struct inode *dir, const char *name, bool fresh, struct inode **ret_in);
/* A step of a path: the directory's attributes, then the name. */
int path_walk(struct kernel *k, struct inode *dir, const char *name, bool fresh, struct inode **ret_in);

/* ---- sys_files.c ---- */

/* Returns the new descriptor. */
int file_opened(struct kernel *k, struct inode *in, const struct fuse_open_out *o, int flags);
/* Borrowed. FD may be SYS_ROOT. */
struct inode *inode_of_fd(struct kernel *k, int fd);

#endif
