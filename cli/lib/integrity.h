/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What the nodes know about a filesystem's scrubs and damaged blocks (wire/scrub.h). cfs scrub,
 * cfs status and cfs metrics all read this one model.
 */
#ifndef CFS_CLI_INTEGRITY_H
#define CFS_CLI_INTEGRITY_H

#include "cli/lib/node.h"
#include "common/encoding/json.h"
#include "wire/scrub.h"

enum { INTEGRITY_INODES_MAX = 16, INTEGRITY_DATE_LEN = 32 };

/* A data volume does not know whose files its objects are. */
#define INTEGRITY_FIND_MISSING "cfs fs lost-files NAME lists the files that lack a part"
#define INTEGRITY_FIND_DAMAGED \
	"To name the files with damaged parts, read them: " \
	"find /cluster -type f -size +4k -exec cat {} + >/dev/null"

struct scrub_run {
	uint64_t started_s; /* 0: there is no such scrub */
	uint64_t ended_s, rate;
	bool is_automatic;
#define X(name) uint64_t name;
	SCRUB_COUNTERS(X)
#undef X
	uint64_t inodes[INTEGRITY_INODES_MAX]; /* the server's numbers, not st_ino */
	size_t nr_inodes;
};

/* In both structs `err` says why there is no answer. -EHOSTDOWN: the node is not up, or the
 * filesystem has no server; -ENOSYS: the node is too old. */
struct replica_damage {
	uint32_t node;
	char name[CONFIG_NAME_MAX];
	bool is_in_sync;
	int err;
	uint64_t repaired, damaged; /* blocks */
	uint64_t unsynced; /* blocks that other replicas gave it after lost writes */
};

/* Losses of synced data that nobody has acknowledged. */
struct integrity_loss {
	uint64_t number, found_s;
	unsigned causes; /* bits of enum loss_cause; 0: there is none */
};

struct integrity {
	uint32_t fs; /* 0: integrity_ask() passes this entry over */
	char name[CONFIG_NAME_MAX];
	bool is_data;
	uint32_t place; /* of a data volume's objects */
	bool has_damaged_volume,
		has_unchecked_volume; /* among those that it uses; set by cfs scrub */
	uint64_t missing; /* bytes; the caller copies them from the account (data_report.h) */
	/* For the server. Becomes SCRUB_QUERY when the server has carried it out. */
	enum scrub_action action;
	uint64_t value;

	char server[CONFIG_NAME_MAX]; /* "": none */
	int err; /* -ENOENT: the filesystem was destroyed */
	/* From the server's last answer, which an error does not erase. */
	uint64_t interval_s, bytes_total;
	struct scrub_run running, last;
	struct integrity_loss loss;
	struct {
		uint64_t count, newest_s;
		uint64_t mode; /* enum snapshot_mode */
		bool is_interrupted; /* a receive or a rollback */
		char problem[256]; /* why the schedule has stopped, with the remedy; "": it has not
				    */
	} snapshots;
	struct {
		uint64_t count;
		char paths[8192]; /* the first ones, escaped, each with a newline */
	} conflicts;
	struct {
		uint64_t time_s; /* 0: no snapshot was removed for space within a day */
		char name[64];
	} removed_for_space;
	struct {
		bool is_known;
		uint64_t used, available; /* as df shows them to an ordinary user */
	} space;
	bool is_checking_objects, has_checked_objects; /* for SCRUB_CHECK_OBJECTS */
	bool is_unreadable; /* a part of the server's replica */
	bool has_unchecked_shards; /* It may have returned from an old disk image. */
	bool has_failed_sync; /* so every fsync fails */
	struct replica_damage replicas[CONFIG_MEMBERS_MAX];
	size_t nr_replicas;
};

/*
 * Asks the servers and replicas of NR filesystems, over one connection to each node. NODE_ERRS is
 * NULL, or has for each node of C a reason not to ask it, or 0. Returns 0 or -errno.
 */
int integrity_ask(const struct cli_node *n, const struct config *c, const int *node_errs,
		  struct integrity *list, size_t nr);
/* Takes the reply to scrub_control. 0 or -EBADMSG. */
int integrity_parse(struct integrity *it, const char *text, size_t len);
/* Adds the fields "damaged", "loss", "conflicts", "scrub", "snapshots", "space" and "replicas". */
void integrity_add_json(const struct integrity *it, json_t *object);
/* Completes "NODE ...": "is down". */
const char *integrity_err_text(int err);
/* "2026-01-31 04:00 UTC". Fills BUF and returns it. */
const char *integrity_date(uint64_t s, char buf[INTEGRITY_DATE_LEN]);
/* Of the running scrub, from 0 to 99. */
unsigned integrity_percent(const struct integrity *it);

static inline bool scrub_run_left_damage(const struct scrub_run *run)
{
	return run->blocks_lost || run->blocks_in_conflict || run->blocks_unrepaired ||
	       run->metadata_differences;
}

/* True if it has read everything on every replica. */
static inline bool scrub_run_is_complete(const struct scrub_run *run)
{
	return run->ended_s && !run->incomplete_steps && !run->read_errors;
}

/* The blocks that wait for a repair, on the replicas that have answered. */
static inline uint64_t integrity_nr_waiting(const struct integrity *it)
{
	uint64_t nr = 0;

	for (size_t i = 0; i < it->nr_replicas; i++)
		nr += it->replicas[i].damaged;
	return nr;
}

/* What a scrub has left counts until the next scrub ends without it. */
static inline bool integrity_has_bad_blocks(const struct integrity *it)
{
	return scrub_run_left_damage(&it->last) || scrub_run_left_damage(&it->running) ||
	       integrity_nr_waiting(it) || it->is_unreadable || it->has_failed_sync;
}

static inline bool integrity_is_damaged(const struct integrity *it)
{
	return integrity_has_bad_blocks(it) || it->missing;
}

#endif
