/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The processes that cfs drain deals with. Each is an object of migrate/inventory.h, with the
 * further members `state`, `node`, `reasons`, `depends` and `at_risk` that cfs-node(1) describes.
 */
#ifndef CFS_CLI_DRAIN_H
#define CFS_CLI_DRAIN_H

#include <string.h>

#include "cli/lib/json.h"
#include "cli/lib/node.h"

#define DRAIN_RUNS_COMMAND "it runs this command"

enum { DRAIN_CLAUSE_MAX = 400, DRAIN_VERDICT_MAX = 2048 };

struct drain {
	struct cli_node *cli;
	struct config_node node;
	bool takes_processes, takes_detached, is_dry;
	uint64_t deadline_ms; /* of monotonic_ms(); 0: none */
	json_t *processes;
	json_t *unchecked; /* the names of the nodes that could not list their processes */
	json_t *warned; /* the pids of the processes that have been shown with a warning */
	json_t *declared; /* the copies of declared jobs that the node had */
	size_t nr_declared_left; /* those that it still has */
	bool lacks_list; /* the drained node is among them */
	bool lacks_dependents; /* so is another node that is up */
	char verdict[DRAIN_VERDICT_MAX]; /* of a dry run */
};

static inline uint32_t drain_number(const json_t *object, const char *key)
{
	return (uint32_t)field_integer(object, key);
}

/* ---- drain_survey.c ---- */

/* Adds or updates the jobs on other nodes that depend on the drained node. */
void drain_survey_others(struct drain *d);
/* Adds or updates the processes on the drained node. Returns how many of them can move. */
size_t drain_survey_node(struct drain *d);
/* After the moves: a job may have opened more since its dry run, which can be minutes old. */
void drain_survey_moved(struct drain *d);
/* REASONS has one on each line. */
void drain_set_state(json_t *process, const char *state, const char *node, const char *reasons);
bool drain_depends_on(const json_t *process, const char *kind);
bool drain_is_overdue(const struct drain *d);

/* ---- drain_declared.c ---- */

/* WAITS: until each has left, or is known to stay. */
void drain_declared_jobs(struct drain *d, bool waits);

/* ---- drain_move.c ---- */

/* Moves the processes whose state is "movable", first those that may wait for others. */
void drain_move(struct drain *d);

/* ---- drain_show.c ---- */

/* Begins a line with the pid, the command and the user. */
void drain_show_name(const json_t *process);
/* Of the processes that are about to move, and WITH_AWAY of those that run elsewhere. */
void drain_show_dependents(const struct drain *d, bool with_away);
/* Of the processes elsewhere that need a warning, and have not had one. */
void drain_show_new_risks(const struct drain *d);
void drain_show_result(const struct drain *d);
/* Sets `at_risk` of each process, and `effect` and `remedy` of each dependency. Returns the number
 * at risk. */
size_t drain_assess(struct drain *d);
size_t drain_count(const struct drain *d, const char *state);
/* Names the data that has fewer replicas without NODE; TENSE is "will" or "would". False: none. */
bool drain_describe_fewer(const struct config *c, const struct config_node *node, const char *tense,
			  char ret_text[DRAIN_CLAUSE_MAX]);
/* Sets the verdict, after drain_assess(). FAILS: the jobs would make the drain fail. */
void drain_judge(struct drain *d, bool fails);

#endif
