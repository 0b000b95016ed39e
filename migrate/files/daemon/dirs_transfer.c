/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Joins the two sides of dirs.h. They are in move/, because the source and the target call them. */
#include "migrate/move/dirs.h"
#include "migrate/move/transfer.h"

const struct transfer dirs_transfer = {
	.skips = SKIP_VMS,
	.handlers = target_dirs_handlers,
	.depends = source_dirs_depends,
	.source_stage = { [SOURCE_STAGE_CHECK] = source_dirs_check,
			  [SOURCE_STAGE_PREPARE] = source_dirs_prepare,
			  [SOURCE_STAGE_STOPPED] = source_dirs_thaw },
	.stays = source_dirs_thaw,
	.source_release = source_dirs_release,
	.target_stage = { [TARGET_STAGE_RESUME] = target_dirs_resume },
	.target_release = target_dirs_release,
};
