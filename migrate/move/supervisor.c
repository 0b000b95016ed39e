/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/move/supervisor.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "migrate/job/file_report.h"
#include "migrate/move/source_internal.h"
#include "migrate/move/written.h"

void supervisor_watch(const struct guest *g)
{
	_cleanup_close_ int sock = guest_caller_socket(g, FILE_REPORT_FD);

	if (sock < 0)
		return;
	guest_ask(g, JOB_SUPERVISOR, NULL, sock, NULL, NULL);
	written_watch(g);
}

/* Releases REPORTS. */
static void ask(struct source *s, struct wire_writer *reports, jobctl_done done)
{
	_cleanup_close_ int file = memfd_create("reports", MFD_CLOEXEC);
	const int r = file < 0	   ? -errno :
		      reports->err ?:
				     file_write_all(file, reports->buf, reports->len, 0);

	wire_writer_release(reports);
	if (r)
		done(s, r, NULL, -1);
	else
		guest_ask(s->p.guest, JOB_ASK_SUPERVISOR, NULL, file, done, s);
}

void supervisor_ask_is_own(struct source *s, jobctl_done done)
{
	struct wire_writer question = { 0 };

	file_report_put(&question, (struct file_report){ REPORT_SAVE_BEGINS, 0, s->p.save });
	ask(s, &question, done);
}

/* A process whose parent has ended belongs to the job, but not to the tree that CRIU saves. */
static void refuse_orphans(struct source *s)
{
	_cleanup_tree_ struct tree job = { 0 };

	if (s->p.guest)
		tree_read(&job, s->p.guest->job.root);
	for (size_t i = 1; i < job.nr; i++)
		if (!tree_has(&s->tree, job.procs[i].pid) && !plan_is_helper(job.procs[i].pid))
			source_fail(s, -EOPNOTSUPP,
				    "process %d has outlived its parent, and would be missing: "
				    "start it with & "
				    "from the script itself, and not as a daemon",
				    job.procs[i].pid);
}

static void files_saved(void *source, int status, const struct job_packet *rep, int fd)
{
	(void)rep, (void)fd;
	if (status)
		source_fail(source, status, FILE_REPORT_REFUSAL ": %s", strerror(-status));
	source_stage_release(source);
}

void supervisor_save_files(struct source *s)
{
	const struct wire_blob held = source_files_held(s);
	struct wire_writer reports = { 0 };
	int r;

	if (s->is_supervised)
		refuse_orphans(s);
	if (!s->is_supervised || s->error)
		return;
	r = file_replace(s->images_path, FILE_REPORT_HELD, held.p, held.len, 0600);
	if (!r)
		r = file_replace(s->images_path, FILE_REPORT_LOCAL, "", 0, 0600);
	if (r) {
		source_fail(s, r, "cannot list its open files: %s", strerror(-r));
		return;
	}
	wire_put_bytes(&reports, held.p, held.len);
	file_report_put(&reports, (struct file_report){ REPORT_SAVE_FILES, 1, "" });
	source_stage_hold(s);
	ask(s, &reports, files_saved);
}
