/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-home's side of the filesystem (homefs.h): what its files share. One thread serves the
 * kernel, and waits for each answer of the home node, unless that is away (waiting.c). A second one
 * makes the calls that wait for the first (notify.c). Two more serve inotify (watching.h).
 */
#ifndef CFS_MIGRATE_HOMEFS_FS_H
#define CFS_MIGRATE_HOMEFS_FS_H

#define FUSE_USE_VERSION 314
#include <errno.h>
#include <fuse_lowlevel.h>
#include <stdatomic.h>

#include "cluster/local/clean.h"
#include "common/boot.h"
#include "common/clock.h"
#include "migrate/files/homefs/data_dirs.h"
#include "migrate/files/homefs/file_server.h"
#include "migrate/files/homefs/homefs.h"
#include "migrate/files/lock_table.h"
#include "migrate/files/home.h"
#include "migrate/files/stores.h"

struct inode_key {
	uint64_t dev, ino, btime, type;
};

/* The job's own copy of a regular file, in case the home node loses it or is removed. */
struct copy {
	int fd; /* -1: none */
	uint64_t filled; /* while it is fetched, up to here */
	uint64_t cost; /* its part of the limit */
	bool is_complete;
	struct wire_hattr of; /* the version at home that it equals */
	uint64_t due_ms; /* it is not fetched before */
};

/* A file that the kernel knows, or that has a copy. A directory is known by its path only. */
struct node {
	char *path; /* the last name that led to it; NULL: none */
	char *old_path; /* of an open file that has lost it, until its directory is searched */
	char *target; /* of a symbolic link that is wanted; NULL: not known */
	struct inode_key key; /* type 0: not in the table by inode */
	struct wire_hattr attr; /* as last seen */
	struct wire_hattr cached; /* the version whose pages the kernel may have */
	bool is_doubtful; /* those may miss a change that has left the times alone (ticks.h) */
	uint16_t nr_doubts;
	uint64_t ino; /* what stat(2) shows */
	uint64_t lookups;
	struct open_file *files;
	bool is_fixed; /* something is mounted on it or below it, so its name must stay */
	bool is_wanted; /* keeps its copy when it is closed, or is a directory for such files */
	bool is_whole; /* a directory of the job's own making: the copies are all that is in it */
	bool is_made; /* a directory that the job has made after its move */
	bool is_bound; /* a socket of the job */
	uint64_t bound_ino; /* of that socket, if a relay listens for it at home; else 0 */
	bool is_database; /* SQLite's, so a copy would fork its history */
	bool is_lost; /* its locks were lost: operations fail until it is closed */
	bool is_unsynced; /* the job has written to it at home since its last fsync(2) */
	uint64_t written_ms; /* when it last did */
	bool may_lack_writes; /* home has rebooted since such a write: the next fsync(2) fails */
	bool has_lost_page, has_lost_privileges; /* the user has been told */
	bool is_sole; /* a database in WAL mode that no process at home uses */
	bool is_lmdb; /* the lock file of an LMDB environment */
	bool is_masked; /* see lmdb.c */
	bool is_offered; /* the copy of a move may share the lock handles */
	bool has_news; /* it has changed at home, and the job's inotify watches do not know */
	uint64_t uncached_until_ms; /* a directory that the job may be about to watch */
	struct copy copy;
	struct clean_file clean; /* see mappings.c */
	uint64_t written_serial; /* of the clean copies, after the last write(2) */
	struct lock_table locks;
	uint64_t impatient_until_ms; /* requests do not wait for the users at home until then */
	uint64_t lock_handles[2]; /* hold the record locks and the flock(2) at home; 0: not open */
	bool is_claimed[2]; /* they came with their locks, from the job's original or from home */
	UT_hash_handle by_path, by_inode;
	struct node *prev, *next;
};

struct open_file {
	uint64_t handle;
	struct node *node;
	int flags;
	enum homefs_opened opened;
	bool has_other_locks; /* it was locked before its file was known as a database */
	uint64_t ofd_owner; /* of its OFD locks; 0: not known */
	enum { OPEN_AT_HOME, OPEN_ON_COPY, OPEN_NOWHERE } where;
	struct open_file *prev, *next;
};

/* The kernel's request that is being handled; zeros for the work of cfs-home itself. */
struct request {
	pid_t pid;
	uid_t uid;
	bool is_write_back; /* of a mapping's pages */
	bool must_wait;
	bool is_again; /* home may have executed it before the connection broke */
	uint64_t append_at; /* the file's size before the first attempt */
};

/* Dirty pages that the second thread has the kernel write. Initialise with zeros. */
struct write_back {
	atomic_bool is_done;
	unsigned rounds;
};

struct homefs;

/* What backend.c runs when it has lost the connection. These functions use backend.c in turn. */
struct recovery_ops {
	int (*retake_locks)(struct homefs *fs, struct node *n, bool has_changed);
	void (*enter_offline)(struct homefs *fs);
	void (*try_leave_offline)(struct homefs *fs);
};

struct homefs {
	const struct recovery_ops *recovery;
	struct fuse_session *session;
	const struct wire_origin *origin;
	struct home_link *link;
	const char *node_name;
	pid_t job;
	int layers;
	struct data_dirs dirs;
	bool is_restoring;
	uint64_t move; /* that restores the job; 0: not known */
	uint64_t key; /* names the job to a home that keeps its locks; 0: not known */
	bool is_retaking; /* the locks of a node, on a new connection */
	bool is_away; /* home does not answer */
	bool is_offline; /* the copies have names, and the open files are on them */
	bool is_abandoned; /* home is removed, or of a version that cannot serve the job */
	bool may_have_lost; /* home was away, and the copies are yet to be compared with it */
	bool has_rebooted, was_shut_down; /* home, since the files were last opened there */
	uint64_t sockets_due_ms; /* the job's sockets are back from that reboot by then */
	uint64_t heard_ms; /* home's last answer */
	struct request request;
	struct waiting *waiting;
	size_t write_behind; /* bytes of the waiting requests that the kernel takes for done */
	bool is_greeted; /* the current connection has the job's open files and locks */
	char boot[BOOT_ID_LEN]; /* home's, at the last connection; zeros: not known */
	uint64_t last_handle;
	struct node root, *nodes, *paths, *inodes;
	struct file_server local; /* serves the copies */
	struct wire_writer local_answer;
	struct wire_writer caller; /* the data of callers_attach() */
	struct known_author {
		pid_t thread;
		uint32_t author;
		uint64_t dir_ns; /* the mtime of AUTHORS_DIR at that time */
	} authors[16];
	uint64_t copy_bytes, copy_max;
	unsigned nr_copies;
	struct node *fetching;
	struct copy previous; /* of that node, until the new one is complete */
	bool may_fetch; /* a file may lack its copy */
	char *wanted; /* HOMEFS_WANTED; NULL: worked off */
	size_t wanted_len, wanted_at;
	fuse_req_t copied_req; /* waits for HOMEFS_IOCTL_COPIED */
	uint64_t merge_due_ms;
	bool has_failed_merge; /* the user has been told */
	bool has_missed_pid, has_published_pid; /* the same */
	unsigned ticks;
	unsigned poll_from; /* the open file that is polled next */
	struct lock_waiter *waiters;
	struct dir_open *dir_opens;
	struct seek *seeks; /* see holes.c */
	struct clean_pages clean;
	struct write_back trim;
	uint64_t trim_serial; /* the kernel is dropping the pages up to this one; 0: it is not */
	int notices; /* the pipe to the second thread */
	pthread_t notify_thread;
	struct watching *watching;
	uint64_t feed; /* the key of the job's feed at home (watch_feed.h); 0: none */
};

/* Valid until the next call. */
struct answer {
	struct wire_hattr attr;
	struct wire_reader data;
};

static inline struct homefs *homefs_of(fuse_req_t req)
{
	return fuse_req_userdata(req);
}

static inline struct open_file *open_file_of(const struct fuse_file_info *fi)
{
	return (struct open_file *)(uintptr_t)fi->fh; /* NOLINT(performance-no-int-to-ptr) */
}

/* Does this result of backend_ask_home() say that the connection was lost? */
static inline bool is_disconnected(int status)
{
	return status == -EHOSTUNREACH || status == -ENOTCONN;
}

/* The job's requests then end with -ERESTART, and wait. */
static inline bool home_is_awaited(const struct homefs *fs)
{
	return (fs->is_away || fs->is_offline) && !fs->is_abandoned && !fs->is_restoring;
}

/* As fuse_reply_err(). ERESTART leaves the request unanswered, for waiting.c. */
static inline void reply_error(fuse_req_t req, int error)
{
	homefs_of(req)->request.must_wait = error == ERESTART;
	if (error == ERESTART)
		fuse_reply_none(req);
	else
		fuse_reply_err(req, error);
}

/* ---- callers.c: 0 or -errno, where the result is a number ---- */

/* WANT: R_OK, W_OK or both. */
int callers_may_open(fuse_req_t req, const struct node *n, unsigned want);
/* Names and attributes. */
int callers_may_change(fuse_req_t req);
/* A regular file. It would belong to the job's user, which root's programs do not expect. */
int callers_may_create(fuse_req_t req);
/* Makes home execute CALL with the rights of the caller, if the job is root's. */
int callers_attach(fuse_req_t req, struct msg_home_file_req *call);
/* Does CRIU make the request, to restore the job? */
bool callers_is_restore(fuse_req_t req);
/* Does the current request come from CRIU, CFS or another process that is not the job's? */
bool callers_is_outsider(const struct homefs *fs);
/* The author of the current request (cluster/local/authors.h). */
uint32_t callers_author(struct homefs *fs);
/* Has this thread got a fatal signal, or is it gone? */
bool callers_is_killed(pid_t thread);

/* ---- nodes.c ---- */

void copy_drop(struct homefs *fs, struct node *n);
/* Discards the earlier copy of the file that is being fetched. */
void copies_drop_previous(struct homefs *fs);
/* The same, and no file is being fetched afterwards. */
void copies_end_fetch(struct homefs *fs);
struct node *node_of(fuse_req_t req, fuse_ino_t ino);
struct node *node_at(const struct homefs *fs, const char *path);
/* 0 or -errno. */
int node_join(const struct node *dir, const char *name, char ret_path[PATH_MAX]);
struct stat node_stat(const struct node *n);
/* Must the kernel drop its pages even if the times are the same? A is of FILE_STAT or FILE_OPEN. */
bool node_take_doubt(struct node *n, struct answer *a);
/* The node of the file that was found at PATH. NULL: no memory. */
struct node *node_enter(struct homefs *fs, const char *path, const struct wire_hattr *attr);
/* Do these attributes, which come from home, belong to N? */
bool node_is(const struct node *n, const struct wire_hattr *attr);
/* N is the file with these attributes from here on. */
void node_rekey(struct homefs *fs, struct node *n, const struct wire_hattr *attr);
/* The same, if home has rebooted and FOUND, at N's path, is N put back. */
void node_follow_reboot(struct homefs *fs, struct node *n, const struct wire_hattr *found);
/* The inode number that the job sees for a file of home. */
uint64_t node_ino_to_show(const struct wire_hattr *a);
/* PATH is gone, with all below it. */
void nodes_remove(struct homefs *fs, const char *path);
void nodes_rename(struct homefs *fs, const char *from, const char *to, bool is_exchange);
/* Is N /var/run or /var/lock, a known link to a directory of the running node? */
bool node_leads_to_run(const struct node *n);
/* Should N's copy go home if home lacks the file? Else somebody has removed it there. */
bool node_may_be_lost(const struct homefs *fs, const struct node *n);
/* Is the file FOUND at N's path an older copy of N, which another job has put back? */
bool node_is_newer_than(const struct node *n, const struct wire_hattr *found);
/* Is N open for writing? */
bool node_is_written(const struct node *n);
/* Frees N if nothing needs it. */
void node_put(struct homefs *fs, struct node *n);
/* The node whose path is N's without its last CUT bytes, and with SUFFIX; or NULL. */
struct node *node_beside(const struct homefs *fs, const struct node *n, size_t cut,
			 const char *suffix);
bool attr_is_same_version(const struct wire_hattr *a, const struct wire_hattr *b);
int nodes_init(struct homefs *fs);
void nodes_release(struct homefs *fs);

/* ---- backend.c: all return 0 or -errno ---- */

/* One attempt at home: see is_disconnected(). */
int backend_ask_home(struct homefs *fs, struct msg_home_file_req req, struct answer *ret);
int backend_ask_copies(struct homefs *fs, struct msg_home_file_req req, struct answer *ret);
/* On the paths in REQ: at home, or offline on the copies. -ERESTART: see home_is_awaited(). */
int backend_call(struct homefs *fs, struct msg_home_file_req req, struct answer *ret);
/* The same on N, through F or another of its open files if there is one. Updates N. */
int backend_call_on(struct homefs *fs, struct node *n, struct open_file *f,
		    struct msg_home_file_req req, struct answer *ret);
/* Asks for PATH and enters it into the table of nodes. */
int backend_find(struct homefs *fs, const char *path, struct node **ret_node);
/* Begins a connection, on which no file is open yet. */
int backend_greet(struct homefs *fs);
/* Restores the connection, and the files that home has lost. True: home answers. */
bool backend_recover(struct homefs *fs);
/* Opens all open files again: at home, or offline on their copies. -EUCLEAN: home lacks one. */
int backend_reopen(struct homefs *fs);
/* The request that opens F on N. IS_AGAIN: the job had it open before. */
struct msg_home_file_req backend_opening(const struct homefs *fs, const struct node *n,
					 const struct open_file *f, bool is_again);
void backend_close(struct homefs *fs, struct open_file *f);

/* ---- copies.c ---- */

/* The job has created N, which is empty; or has emptied it. */
void copy_begin(struct homefs *fs, struct node *n);
/* Repeats on the copy a change that turned the version BEFORE into N's. */
void copy_write(struct homefs *fs, struct node *n, const struct wire_hattr *before, uint64_t off,
		const void *data, size_t len);
/* The same for stores into a mapping. */
void copy_store(struct homefs *fs, struct node *n, const struct wire_hattr *before,
		const struct stores *s);
/* Sets the limit for all copies, which is higher while home is drained. */
void copies_set_limit(struct homefs *fs, bool is_drained);
/* Stops fetching, and goes back to the earlier copy of that file. */
void copies_abort_fetch(struct homefs *fs);
/* Marks N and the directories above it as wanted. */
void copy_want(struct homefs *fs, struct node *n);
/* Does a bounded piece of work. False: there is none. */
bool copies_step(struct homefs *fs);
/* Reads and writes HOMEFS_WANTED. */
void copies_load_wanted(struct homefs *fs);
int copies_store_wanted(struct homefs *fs);

/* ---- offline.c ---- */

void offline_enter(struct homefs *fs);
/* Merges the job's changes and goes online, if home answers. */
void offline_try_leave(struct homefs *fs);
/* Copies /dev/shm home. 0, -EEXIST if a file stays behind, or -errno. */
int offline_return_shm(struct homefs *fs);

/* ---- holes.c ---- */

void holes_add_ops(struct fuse_lowlevel_ops *ops);
/* Answers the requests whose files have been written back. */
void holes_resume(struct homefs *fs);
void holes_end_killed(struct homefs *fs);

/* ---- locks.c ---- */

void locks_add_ops(struct fuse_lowlevel_ops *ops);
/* Releases the record locks of OWNER on F's file, as close(2) does. */
void locks_flush(struct homefs *fs, const struct open_file *f, uint64_t owner);
void locks_close(struct homefs *fs, const struct open_file *f);
/* Takes N's locks on a new connection. HAS_CHANGED: somebody wrote to it meanwhile. */
int locks_retake(struct homefs *fs, struct node *n, bool has_changed);
/* Retries the requests that wait. True: one of them waits only for a write-back. */
bool locks_retry(struct homefs *fs);
/* Keeps the processes at home out of the mapped databases that the job came with. */
void locks_guard_databases(struct homefs *fs);
int locks_query(const struct open_file *f, struct homefs_lock_query *q);
/* Answers HOMEFS_IOCTL_OFFER. */
int locks_offer(struct homefs *fs, struct node *n, const struct homefs_offer *offer);
/* Answers HOMEFS_IOCTL_KEPT. */
int locks_are_kept(struct homefs *fs, const struct open_file *f);
/* Answers HOMEFS_IOCTL_OPENED. */
int locks_database_opened(struct homefs *fs, struct open_file *f);

/* ---- notify.c ---- */

int notify_start(struct homefs *fs);
void notify_stop(struct homefs *fs);
/* Drops N's cached pages, and then answers REQ with success. Either may be NULL. */
void notify_invalidate(struct homefs *fs, const struct node *n, fuse_req_t req);
void notify_invalidate_range(struct homefs *fs, const struct node *n, uint64_t off, size_t len);
/* Has N's dirty pages written, and then sets *DONE. False: it never will. */
bool notify_write_back(struct homefs *fs, const struct node *n, atomic_bool *done);
/* A line for the node's log, which the user is shown when the job ends. */
void notify_user(const struct homefs *fs, const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));

/* ---- pid_files.c: DATA is at the start of N ---- */

/* Returns when the job finds the process at home that DATA names, if any. */
void pid_files_read(struct homefs *fs, const struct node *n, const void *data, size_t len);
/* Warns if DATA is a pid that only the job knows. */
void pid_files_written(struct homefs *fs, const struct node *n, const void *data, size_t len);

/* ---- waiting.c ---- */

/* Handles the kernel's request in BUF, or keeps it until home is back. */
void waiting_handle(struct homefs *fs, const struct fuse_buf *buf);
/* Handles the kept requests in their order, if home is back. */
void waiting_resume(struct homefs *fs);
void waiting_end_killed(struct homefs *fs);

/* ---- ops_names.c, ops_files.c ---- */

void names_add_ops(struct fuse_lowlevel_ops *ops);
void files_add_ops(struct fuse_lowlevel_ops *ops);
/* Looks for another name of N beside its old one, as a log has after a rotation. */
void names_recover(struct homefs *fs, struct node *n);
/* Answers the opens of directories that the lock mirror has let go on. */
void names_resume_opens(struct homefs *fs);
/* Counts a lookup of N. */
struct fuse_entry_param names_entry(struct node *n);
/* The fields of a request that creates PATH for the caller of REQ. */
struct msg_home_file_req names_creation(fuse_req_t req, const char *path, mode_t mode);

#endif
