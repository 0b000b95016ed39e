/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Joins the two sides of dirs.h. */
#include "migrate/files/daemon/dirs.h"
#include "migrate/files/daemon/epoll_files.h"
#include "migrate/files/daemon/guest_home.h"
#include "migrate/files/daemon/watch_writers.h"
#include "migrate/move/source_state.h"
#include "migrate/move/supervisor.h"

static void check_files(struct source *s, struct reasons *reasons)
{
	source_private_check(s, reasons);
	epoll_files_check(s, reasons);
}

static void pack_files(struct source *s, struct reasons *reasons)
{
	epoll_files_drop(s, reasons);
	source_private_pack(s, reasons);
}

static void dumped(struct source *s)
{
	supervisor_save_files(s);
	watch_writers_ask(s);
}

static int dump_options(struct source *s, struct criu_options *o)
{
	o->has_large_ghosts = s->is_supervised;
	return 0;
}

const struct transfer dirs_transfer = {
	.skips = SKIP_VMS,
	.handlers = target_dirs_handlers,
	.depends = source_dirs_depends,
	.guest_progress = guest_awaits_home,
	.source_stage = { [SOURCE_STAGE_CHECK] = source_dirs_check,
			  [SOURCE_STAGE_PREPARE] = source_dirs_prepare,
			  [SOURCE_STAGE_PAUSE] = source_dirs_await_commit,
			  [SOURCE_STAGE_STOPPED] = source_dirs_thaw,
			  [SOURCE_STAGE_DUMPED] = dumped },
	.dump_options = dump_options,
	.check_files = check_files,
	.pack_files = pack_files,
	.stays = source_dirs_thaw,
	.source_release = source_dirs_release,
	.unpack_files = target_dirs_unpack,
	.target_stage = { [TARGET_STAGE_MOUNT] = target_dirs_check,
			  [TARGET_STAGE_RESUME] = target_dirs_resume,
			  [TARGET_STAGE_RUNNING] = target_dirs_settle },
	.target_release = target_dirs_release,
};
