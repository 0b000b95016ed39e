/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A node's store, compared with the model. Each difference fails the run. */
#ifndef CFS_TESTS_SIM_ORACLE_SURVEY_H
#define CFS_TESTS_SIM_ORACLE_SURVEY_H

#include "cfsd/store/store.h"
#include "tests/sim/oracle/history.h"

/* The store of NODE holds what M says, and its quotas say what its inodes say. */
void survey_whole(struct sim *sim, uint32_t node, struct store *s, const struct model *m);
/* The same but for the contents of files. Returns M with the contents that were found. */
const struct model *survey_recovered(struct sim *sim, uint32_t node, struct store *s, const struct model *m, bool may_rot);
/* Returns what is wrong with the inode *RET_INO in the VIEW of a snapshot, or NULL. MAY_FAIL: a block may give EIO. */
const char *survey_snapshot(const struct fs_view *view, const struct model *m, bool with_contents, bool may_fail, uint64_t *ret_ino);

#endif
