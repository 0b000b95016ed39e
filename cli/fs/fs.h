/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the verbs of `cfs fs`, and `cfs drain`, share. Each verb returns the exit status, and has said what went wrong. */
#ifndef CFS_CLI_FS_H
#define CFS_CLI_FS_H

#include "cli/lib/ask.h"
#include "cli/lib/data_report.h"
#include "cli/lib/integrity.h"
#include "cli/lib/json.h"
#include "cli/lib/lookup.h"
#include "cluster/lease/balance.h"
#include "cluster/lease/placement.h"

enum { FS_ASK_MS = 4000, FS_LOOK_MS = 50, FS_STAT_MS = 1000, FS_WANT_MS = 6000, FS_LINE_MAX = 600 };

struct fs_args {
	char **words; /* behind the verb */
	unsigned nr_words;
	const char *at, *server, *on;
	const char *type, *spread;
	struct cmd_fs_share share; /* its texts; source is NULL unless it is a shared one */
	unsigned copies; /* 0: not given */
	bool json, cancel, force, yes, no_wait, apply, undo;
};

/* ---- fs_ask.c ---- */
/* The configuration as it is now, into N; pointers into the one before become invalid. 0 or -errno. */
int fs_refresh(struct cli_node *n);
/* What NODE knows of the filesystem; NULL: it does not answer. free() it. */
struct msg_fs_stat_rep *fs_ask_stat(const struct cli_node *n, uint32_t node, uint32_t fs);
/* What the leader has heard within the last seconds. 0, or -errno and nothing. */
int fs_ask_usages(const struct cli_node *n, struct usages *ret_all);
const char *fs_node_name(const struct cli_node *n, uint32_t id);
/* NULL after saying that there is none. */
const struct config_fs *fs_find_any(const struct cli_node *n, const char *name);
/* The same, but not for a data volume. */
const struct config_fs *fs_find(const struct cli_node *n, const char *name);
/* The same for one that has a server and copies. */
const struct config_fs *fs_find_own(const struct cli_node *n, const char *name);
/* The same for a node that is to get a copy, which must be up and be one that stores. */
const struct config_node *fs_find_store(const struct cli_node *n, const char *name);
void fs_pause(void);

/* ---- fs_wait.c ---- */
/* What FS is waiting for, in words; "" if all is as it was asked for. */
void fs_describe(const struct cli_node *n, const struct usages *all, const struct config_fs *fs, char ret_text[FS_LINE_MAX]);

struct fs_wait {
	/* Is this filesystem still waited for? */
	bool (*is_pending)(const struct placement *p, const struct config_fs *fs, const void *ctx);
	const void *ctx;
	uint64_t limit_ms; /* 0: none */
};

/* Shows progress until none is pending: 0; or -ETIMEDOUT. */
int fs_wait(struct cli_node *n, const struct fs_wait *w);
/* Until the filesystem of this id is as it was asked for, or gone. */
int fs_wait_settled(struct cli_node *n, uint32_t id);

/* ---- fs_data.c ---- */
/* What is wrong with the data, or still has to happen to it, in words; "" if nothing. */
void fs_data_describe(const struct data_report *report, char ret_text[FS_LINE_MAX]);
/* Waits until all data of that filesystem is where its settings want it. Returns the exit status. */
int fs_data_wait(struct cli_node *n, uint32_t id, bool needs_replicas);
/* Prints how much each filesystem has on the data volume. */
void fs_data_print_users(const struct cli_node *n, const struct data_reports *all, const struct config_fs *volume);
/* Returns the number of snapshots or -errno. If there are any, RET_TEXT names them. */
int fs_data_name_snapshots(const struct cli_node *n, const struct config_fs *fs, char ret_text[FS_LINE_MAX]);

/* ---- fs_shared.c: others' filesystems (cluster/local/shared.h) ---- */
/* Puts it into the configuration, with a place in the open directory DIR of filesystem PARENT. Its id, or 0 after saying why not. */
uint32_t fs_shared_record(const struct cli_node *n, const struct fs_args *a, const char *parent, int dir);
/* Waits until each node has mounted it or has failed to. Returns the exit status. */
int fs_shared_report(struct cli_node *n, const struct fs_args *a);
/* What `show` says behind name and path. */
void fs_shared_show(const struct cli_node *n, const struct config_fs *fs);

/* ---- the verbs ---- */
int fs_list(struct cli_node *n, const struct fs_args *a); /* fs_list.c */
int fs_volumes(struct cli_node *n, const struct fs_args *a);
int fs_show(struct cli_node *n, const struct fs_args *a);
int fs_create(struct cli_node *n, const struct fs_args *a); /* fs_life.c */
int fs_rename(struct cli_node *n, const struct fs_args *a);
int fs_destroy(struct cli_node *n, const struct fs_args *a);
int fs_move(struct cli_node *n, const struct fs_args *a); /* fs_move.c */
int fs_copies(struct cli_node *n, const struct fs_args *a);
int fs_set(struct cli_node *n, const struct fs_args *a); /* fs_set.c */
int fs_balance(struct cli_node *n, const struct fs_args *a); /* fs_balance.c */
int fs_policy(struct cli_node *n, const struct fs_args *a);
int fs_rebuild_after(struct cli_node *n, const struct fs_args *a);
/* A time, never or default, as the command rebuild_after takes it. 0 or -EINVAL. */
int fs_rebuild_parse(const char *word, uint64_t *ret_s);
int fs_witness(struct cli_node *n, const struct fs_args *a); /* fs_nodes.c */
int fs_give_up(struct cli_node *n, const struct fs_args *a);
int fs_acknowledge_loss(struct cli_node *n, const struct fs_args *a); /* fs_loss.c */
int fs_lost_files(struct cli_node *n, const struct fs_args *a); /* fs_lost_files.c */

/* Adds the list, without paths, to the REPORT of cli/lib/published.h. SHARED is of drift_ask(). */
void fs_list_publish(const struct cli_node *n, const struct usages *all, const struct data_reports *data, const json_t *shared,
		     json_t *report);
/* cfs fs list for a user who cannot read the node's key. */
int fs_list_published(const struct fs_args *a);

/* fs_loss.c. Has the primary of it->fs look for missing objects, unless it is too old for that, and waits. 0 or -errno. */
int fs_check_objects(struct cli_node *n, struct integrity *it);
/* Is TEXT, as in "copies=2", something that fs_set() takes? */
bool fs_setting_is_good(const char *text);
/* NODE gets that USE, and is emptied unless NO_WAIT; or stores again. LIMIT_S 0: however long it takes. */
int fs_use_node(const char *verb, struct cli_node *n, const char *node, enum node_use use, bool no_wait, uint64_t limit_s);
/* The wait that fs_use_node() of cfs drain has left out for NO_WAIT. NODE must not point into the configuration. */
int fs_wait_drained(struct cli_node *n, const struct config_node *node, uint64_t limit_s);
/* Would fs_use_node() refuse to drain NODE? */
bool fs_refuses_drain(const struct cli_node *n, const struct config_node *node, char ret_why[FS_LINE_MAX]);

#endif
