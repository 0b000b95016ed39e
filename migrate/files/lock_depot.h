/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The locks that change hands on a home node, by the number of their move. The threads that serve
 * jobs (homefs/file_server.h) and the move's own (daemon/locks_transfer.c) meet here. A process has
 * one depot, which any thread may use. Results are 0 or -errno unless they say more.
 */
#ifndef CFS_MIGRATE_LOCK_DEPOT_H
#define CFS_MIGRATE_LOCK_DEPOT_H

#include "migrate/files/lock_rivals.h"
#include "migrate/process/held_locks.h"

/* ---- open files that the old and the new holder share, and their locks with them ---- */

/* The descriptor is borrowed until it is withdrawn. UID is the job's user. */
int lock_depot_offer(uint64_t move, const struct locked_file *file, uint32_t uid);
void lock_depot_withdraw(int fd);
/* A duplicate of the descriptor that is offered for the file of FD, or -ENOENT. */
int lock_depot_claim(uint64_t move, int fd, bool is_flock);
/* Adds duplicates of those that do or do not need a gate to FILES, and sets its user. */
int lock_depot_claim_all(uint64_t move, bool needs_gate, struct locked_files *files);

/* ---- the open files that hold the locks of absent jobs, by the job's key (kept_locks.h) ---- */

/* A connection holds locks through FILE. The descriptor is borrowed until it is closed. */
int lock_depot_note(uint64_t job, const struct locked_file *file, uint32_t uid);
/* Withdraws FD, forgets its note, and closes it. */
void lock_depot_close(int fd);
/* Takes the descriptor over. The job can claim it, with its key in place of a move. */
int lock_depot_keep(uint64_t job, const struct locked_file *file, uint32_t uid);
/* Closes those that are kept for JOB, or with 0 for any job. Returns their number. */
unsigned lock_depot_release(uint64_t job);
bool lock_depot_keeps_any(void);
/* Calls FN once for each job, file and kind of lock, noted or kept. FN must not use the depot. */
typedef void (*lock_depot_fn)(void *ctx, uint64_t job, const struct locked_file *file,
			      uint32_t uid);
void lock_depot_each_of_jobs(lock_depot_fn fn, void *ctx);

/* ---- locks that are free for a moment, behind a gate (lock_gate.h) ---- */

/* Until the move is settled, jobs that run wait before they lock the file of FD. */
int lock_depot_reserve(uint64_t move, int fd);
/* Blocks while another move has reserved the file of FD. True: MOVE has; 0 is no move. */
bool lock_depot_await(uint64_t move, int fd);
/* The open file FD is to get this exclusive lock. */
int lock_depot_owe(uint64_t move, int fd, const struct held_lock *lock);
/* Ends the reservations. PAYS: first takes the owed locks, and waits for their holders to exit. */
int lock_depot_settle(uint64_t move, bool pays);

#endif
