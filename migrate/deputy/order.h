/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the cfs command says to cfs-migrated's cfs-deputy: packets over a SOCK_SEQPACKET socket at which anybody may ask. Who asks is
 * known by the socket. The order comes with descriptors: a file with the request, then those of STREAMS.
 *
 * When a job has been started he closes these and becomes its stub (stub.h), with this very socket.
 */
#ifndef CFS_MIGRATE_ORDER_H
#define CFS_MIGRATE_ORDER_H

#include <stdint.h>

#define ORDER_SOCKET "deputy" /* in the run directory */
#define ORDER_RUN_DIR "/run/cfs"
#define EXIT_LOST 125 /* of cfs run, when it is not the job's that could be told */
#define ORDER_SIZE_MAX (4u << 20) /* of the request: arguments and environment */

/* Of the message goto_flags: wire format. */
enum goto_flags {
	GOTO_DRY = 1 << 0, /* check on both nodes, and move nothing */
	GOTO_LAZY = 1 << 1, /* resume at once, and fetch the memory afterwards */
	GOTO_WAITER_LEAVES = 1 << 2, /* with GOTO_DRY, to a node of 0.4.0: if only one process waits, it moves first */
	GOTO_KNOWN = GOTO_DRY | GOTO_LAZY | GOTO_WAITER_LEAVES,
	GOTO_CANCEL = 1 << 30, /* only in an order: cancel the move that is under way */
};

/* In a refusal of 0.4.0, between the pids of a process that waits and of the child that it waits for. */
#define WAITER_STAYS " stays and has the job's child "

enum { PAIR_EPOCH_MIN_MS = 100, PAIR_EPOCH_DEFAULT_MS = 500, PAIR_EPOCH_MAX_MS = 2000 };
enum { PAIR_START_LEVEL = 9 }; /* of job_start.epoch_ms */
#define PAIR_NEEDS_UPGRADE "pairs need cluster level 8: root must run cfs upgrade"
/*
 * A flag of a job, for cfs run --resume: it runs in the caller's cgroups, and ends with the caller. The caller's parent
 * handles SIGHUP, SIGINT and SIGTERM, so the job does not get them.
 */
enum { ORDER_BOUND = 1 << 1, ORDER_BOUND_LEVEL = 9 };
/* From this bit on, the flags of a job are the milliseconds of an epoch of cfs run --pair. */
#define ORDER_EPOCH_SHIFT 16

/*
 * In place of the type of a message, for cfs job: the file has a byte 0, and then any number of job_change. After a good answer comes a packet
 * of one byte, 1 if the node has a quorum, with a file that holds the encoded configuration as the caller may see it.
 */
#define ORDER_JOBS 0x10000u

struct run_order {
	uint32_t type;	  /* of the request: job_start, job_start_ip, job_load or goto */
	uint32_t streams; /* bits of the standard streams that come along */
	uint32_t tty;	  /* of those that carry our terminal's input and output, as of plan_tty_streams() */
	uint32_t flags;	  /* of a goto: enum goto_flags; of a job: 1 if it has no terminal, and what is typed comes through a pipe */
	char node[64];	  /* where the job starts, or whose cfs-migrated is asked to move; "": this one */
};

struct run_answer {
	int32_t error; /* 0 or -errno; -EAGAIN: nothing was done, for he asks too much at once */
	uint32_t cpid;
	char stub[896]; /* cfs-stub */
	char drained_node[64]; /* where the job has started or moved, if that node is drained */
	char other_node[64]; /* where the job has started, unless that node has the caller's local files */
	char reason[4096];
};

/* The command and the deputy may be of different releases, so a new field takes its bytes from `stub`. */
_Static_assert(sizeof(struct run_answer) == 8 + 1024 + 4096, "the size is fixed");

/* Follows the name of a drained node that gets a job. */
#define DRAINED_WARNING "is drained, and may be turned off soon: choose another node, or best"

/* While it waits for the answer to a goto, the command may send these, a byte each. */
enum goto_request {
	GOTO_REQUEST_PROGRESS = 1,
	GOTO_REQUEST_CANCEL,
};

enum goto_news_kind {
	GOTO_NEWS_PROGRESS, /* in answer to GOTO_REQUEST_PROGRESS, unless a node cannot tell */
	GOTO_NEWS_DEPENDENCY = 2, /* with GOTO_DRY: `line` is a line of the message depends */
};

/* Precedes the run_answer. The command tells the two apart by their sizes. */
struct goto_news {
	uint32_t kind, round;
	uint64_t sent, left;
	char phase[16];
	char line[4608];
};

_Static_assert(sizeof(struct goto_news) < sizeof(struct run_answer), "the sizes must differ");

#endif
