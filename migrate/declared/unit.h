/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The settings of a declared job, and their text, a unit file as systemd has them (cfs-job(5)).
 * The options of cfs job set the same keys. The text of an ordinary user is not trusted. Pure.
 */
#ifndef CFS_MIGRATE_DECLARED_UNIT_H
#define CFS_MIGRATE_DECLARED_UNIT_H

#include <sys/resource.h>

#include "cluster/config/config_job.h"
#include "migrate/declared/words.h"

enum unit_key {
#define KEY(id, ...) UNIT_##id,
#include "migrate/declared/unit.def"
#undef KEY
	UNIT_KEYS,
};

enum { UNIT_FILE_MAX = 64 << 10, UNIT_ERROR_MAX = 400 };

/* What holds unless a key says otherwise. */
enum {
	UNIT_START_TIMEOUT_S = 90,
	UNIT_PULL_TIMEOUT_S = 900, /* the same for a container */
	UNIT_STOP_TIMEOUT_S = 30,
	UNIT_CHECK_INTERVAL_S = 5,
	UNIT_CHECK_TIMEOUT_S = 5,
	UNIT_CHECK_FAILURES_MAX = 3,
};

/* Starts zeroed. */
struct unit {
	struct wire_writer values[UNIT_KEYS]; /* lists of words (words.h); most have one at most */
	unsigned lines[UNIT_KEYS]; /* in the file; 0: the key was set in another way */
};

struct unit_error {
	enum unit_key key; /* UNIT_KEYS: it is about no key */
	unsigned line; /* 0: about no line */
	char text[UNIT_ERROR_MAX]; /* the cause and the remedy, without the key */
};

/* Is told of each mistake. */
typedef void (*unit_report)(void *ctx, const struct unit_error *error);

void unit_release(struct unit *u);
#define _cleanup_unit_ __attribute__((cleanup(unit_release)))

/* Each function that returns bool fills in ERROR if it fails. This one always does. */
bool unit_fail(const struct unit *u, enum unit_key key, struct unit_error *error, const char *fmt,
	       ...) __attribute__((format(printf, 4, 5)));
/* VALUE is as a program gets it, without quotes. A list gets it as a further word. "" clears. */
bool unit_set(struct unit *u, enum unit_key key, const char *value, struct unit_error *error);
/* Do the keys fit together? */
bool unit_check(const struct unit *u, struct unit_error *error);
/* As unit_check(), but goes on after a mistake. */
bool unit_check_all(const struct unit *u, unit_report report, void *ctx);
bool unit_is_list(enum unit_key key);
/* Is it a list whose items commas separate? */
bool unit_takes_commas(enum unit_key key);
const char *unit_key_name(enum unit_key key);
/* NAME is KEY or SECTION.KEY, in any case. UNIT_KEYS: there is none. */
enum unit_key unit_key_called(struct text name);
/* A key that nodes may be unable to read at this cluster level, or UNIT_KEYS. */
enum unit_key unit_key_beyond(const struct unit *u, uint32_t level);
/* Must a job whose settings change from A to B begin a new run? */
bool unit_needs_restart(const struct unit *a, const struct unit *b);

/* The first word, or NULL. */
const char *unit_text(const struct unit *u, enum unit_key key);
/* Of a number, size, time, mode, signal, flag or choice. */
uint64_t unit_number(const struct unit *u, enum unit_key key, uint64_t fallback);
/* Such a job is never ready, so the jobs after it wait until it has finished. */
bool unit_is_oneshot(const struct unit *u);
/* Its command says when it is ready (sd_notify(3)). */
bool unit_notifies(const struct unit *u);
/* It has an image or a Compose file. */
bool unit_is_container(const struct unit *u);
/* Is cfs-unit(8) the first process of a run? It may then stay, or execute the command. */
bool unit_has_runner(const struct unit *u);
bool unit_keeps_runner(const struct unit *u);
/* How long a run may take to become ready, and to end. */
uint64_t unit_start_seconds(const struct unit *u);
uint64_t unit_stop_seconds(const struct unit *u);
/* False if the key is not set. */
bool unit_limit(const struct unit *u, enum unit_key key, struct rlimit *ret_limit);
/* The words with blanks between them, and a NUL. Returns the text of W. */
const char *unit_join(const struct unit *u, enum unit_key key, struct wire_writer *w);

/* ---- unit_file.c ---- */

/* Sets the keys that TEXT has, and ends with unit_check(). */
bool unit_parse(struct unit *u, struct text text, struct unit_error *error);
/* The same for the stored definition of JOB. ERROR may be NULL. */
bool unit_parse_job(struct unit *u, const struct config_job *job, struct unit_error *error);
/*
 * As unit_parse(), but goes on after a mistake. It checks whether the keys fit together only if all
 * lines are good, because a faulty line leaves its key unset.
 */
bool unit_parse_all(struct unit *u, struct text text, unit_report report, void *ctx);
/* The same without unit_check_all(), for a file that has a part of the settings. */
bool unit_parse_lines(struct unit *u, struct text text, unit_report report, void *ctx);
/* Sets a key as the line KEY=VALUE would, but without specifiers. */
bool unit_set_line(struct unit *u, enum unit_key key, const char *value, struct unit_error *error);
/* Appends the file. The same settings always give the same text. */
void unit_format(const struct unit *u, struct wire_writer *w);

#endif
