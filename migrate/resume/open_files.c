/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/open_files.h"

#include "cluster/local/authors.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/nsec.h"
#include "common/text_file.h"
#include "migrate/dump/reset.h"
#include "migrate/dump/saved.h"

enum { LIST_MAX = 32 << 20 };

/* Without an author, only the date tells that the job was at rest when the file changed. */
static uint8_t describe(const struct resume_dir *d, const struct file_restore_conf *conf,
			bool has_author, const char *path)
{
	uint8_t hint = RESET_BY_RULE | (conf->ended_cleanly ? RESET_JOB_RESTED : 0) |
		       (conf->accepts_changes ? RESET_ACCEPTS_CHANGES : 0);
	struct private_version v;

	if (path_is_within(path, d->path))
		return conf->ended_cleanly ? hint | RESET_BY_SCRIPT : RESET_PUT_BACK;
	if (job_file_stat(path, &v))
		return hint | (job_file_may_be_removed_by_script(path, conf->script_began_ns) ?
				       RESET_BY_SCRIPT :
				       0);
	if (job_file_is_from_script(&v.f, conf->script_began_ns))
		hint |= RESET_BY_SCRIPT;
	if (has_author || conf->ended_cleanly ||
	    nsec_to_timespec(v.f.mtime).tv_sec <= d->last_write)
		return hint;
	print_error("cfs run: warning: other programs write to %s, so it may get some lines of "
		    "this job twice: raise the cluster's level with cfs upgrade\n",
		    path);
	return hint | RESET_JOB_RESTED;
}

int open_files_describe(const struct resume_dir *d, const char *checkpoint,
			const struct file_restore_conf *conf, struct wire_writer *kept)
{
	const char *dir = PATH_JOIN(d->path, checkpoint);
	const bool has_author = reset_load_author(dir) != AUTHOR_NONE;
	_cleanup_free_ char *copies = NULL;
	struct msg_move_file_req f;
	struct wire_reader list;
	size_t len;
	const int r = file_load(dir, "copies", LIST_MAX, &copies, &len);

	if (r)
		return r;
	list = wire_reader_of(&(struct wire_blob){ copies, (uint32_t)len });
	while (saved_next_message(&list, MSG_move_file, &f) > 0)
		wire_put_u8(kept, &(uint8_t){ describe(d, conf, has_author, f.path) });
	return kept->err;
}
