/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps a shell's job in the foreground of its terminal. CRIU does so only for a shell that leads
 * its session, which one under su or another shell does not.
 */
#include <errno.h>
#include <string.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "migrate/move/source_state.h"
#include "migrate/move/target_state.h"

#define FILE_NAME "foreground.img" /* the job's process group, le32 */

static void save(struct source *s)
{
	const pid_t group = getsid(s->p.root) == s->p.root ? 0 : tree_foreground_job(&s->tree);
	uint8_t bytes[4];
	int r;

	if (!group)
		return;
	put_le32(bytes, (uint32_t)group);
	r = file_replace(s->images_path, FILE_NAME, bytes, sizeof(bytes), 0600);
	if (r)
		source_fail(s, r, "cannot save the terminal's foreground job: %s", strerror(-r));
}

static void finish(struct target *t, int error)
{
	if (error)
		target_fail(t, "cannot restore the terminal's foreground job: %s",
			    strerror(-error));
}

static void answered(void *t, int status, const struct job_packet *rep, int fd)
{
	(void)rep;
	(void)fd;
	finish(t, status);
	target_stage_release(t);
}

static void restore(struct target *t)
{
	_cleanup_free_ char *bytes = NULL;
	size_t len;
	int r = file_load(t->images_path, FILE_NAME, 4, &bytes, &len);

	if (r == -ENOENT || !t->guest)
		return;
	if (!r)
		r = len == 4 ? jobctl_ask(t->guest->jc, JOB_FOREGROUND,
					  JOB_ARGS(.group = get_le32(bytes)), -1, answered, t) :
			       -EBADMSG;
	if (r)
		finish(t, r);
	else
		target_stage_hold(t);
}

const struct transfer foreground_transfer = {
	.skips = SKIP_VMS,
	.source_stage[SOURCE_STAGE_DUMPED] = save,
	.target_stage[TARGET_STAGE_RESTORED] = restore,
};
