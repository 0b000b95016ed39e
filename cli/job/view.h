/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The declared jobs that the caller may see and change, by way of cfs-deputy. Errors are printed.
 */
#ifndef CFS_CLI_JOB_VIEW_H
#define CFS_CLI_JOB_VIEW_H

#include "cli/lib/job_state.h"
#include "migrate/declared/unit.h"

struct view {
	const struct config *config; /* only nodes, filesystems, ranges and those jobs */
	bool has_quorum;
	bool may_retry; /* A change that has met another one is not reported, */
	bool is_outdated; /* and sets this. */
};

enum { JOB_LABEL_MAX = JOB_USER_MAX + CONFIG_NAME_MAX };

bool view_load(struct view *v);
/* Makes all of CHANGES, which are job_change, or none. Then loads the view. */
bool view_change(struct view *v, const struct wire_writer *changes);
/* WORD is NAME, or USER/NAME. *RET_NAME points into it. */
bool view_parse_name(const char *word, uint32_t *ret_owner, const char **ret_name);
const struct config_job *view_find(const struct view *v, const char *word);
/* What the caller calls JOB. Returns RET_LABEL. */
const char *view_label(const struct config_job *job, char ret_label[JOB_LABEL_MAX]);
#define JOB_LABEL(job) view_label(job, (char[JOB_LABEL_MAX]){ 0 })
/* U is empty before. Its nodes have their present names. */
bool view_unit(const struct view *v, const struct config_job *job, struct unit *u);

#endif
