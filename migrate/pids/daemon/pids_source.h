/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The stages of the transfer `pids` on the source. */
#ifndef CFS_MIGRATE_PIDS_SOURCE_H
#define CFS_MIGRATE_PIDS_SOURCE_H

struct service;
struct source;
struct source_params;
struct tree;

void pids_source_depends(struct service *svc, const struct source_params *p,
			 const struct tree *tree);
void pids_source_check(struct source *s);
/* Has the target start the placeholders while the tree still runs. */
void pids_source_prepare(struct source *s);
/* Leaves little to the scan in the pause. */
void pids_source_quiesce(struct source *s);
void pids_source_save(struct source *s);
void pids_source_release(struct source *s);

#endif
