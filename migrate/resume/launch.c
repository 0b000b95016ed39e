/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/job/file_report.h"
#include "migrate/resume/launch.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/file_tree.h"
#include "common/text_file.h"
#include "common/unix.h"
#include "migrate/client/order.h"
#include "migrate/client/run_spec.h"
#include "migrate/job/spec.h"

enum { INPUT_NOTICE_MS = 3000, SAVE_TRIES = 8, SAVE_AGAIN_US = 500000 };

/* As fork(2). The child gets no signal from our terminal, and dies with us. */
static pid_t fork_child(void)
{
	const pid_t parent = getpid(), pid = fork();

	if (!pid && (setsid() < 0 || prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent))
		_exit(EXIT_LOST);
	return pid < 0 ? -errno : pid;
}

/* ---- starting ---- */

/* A later run could not continue in the middle of a pipe. */
static int spool_input(const struct resume_dir *d)
{
	_cleanup_close_ int to =
		openat(d->fd, "stdin", O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
	static char bytes[1 << 20];
	int r = to < 0 ? -errno : 0, patience_ms = INPUT_NOTICE_MS;

	for (uint64_t at = 0; !r;) {
		ssize_t len;

		if (!poll(&(struct pollfd){ STDIN_FILENO, POLLIN }, 1, patience_ms)) {
			print_error("cfs run: --resume waits for the end of standard input: add "
				    "</dev/null if the job reads none\n");
			patience_ms = -1;
			continue;
		}
		len = read(STDIN_FILENO, bytes, sizeof(bytes));
		if (len <= 0)
			return len || fsync(to) ? -errno : 0;
		r = file_write_all(to, bytes, (size_t)len, at);
		at += (uint64_t)len;
	}
	return r;
}

bool launch_has_other_input(const struct resume_dir *d)
{
	_cleanup_close_ int spool = openat(d->fd, "stdin", O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	const off_t size = lseek(spool, 0, SEEK_END);
	char old[PATH_MAX], now[PATH_MAX];
	struct stat st;
	off_t at = 0;

	if (fstat(STDIN_FILENO, &st) || S_ISCHR(st.st_mode))
		return false;
	if (text_file_read_link(PATH_JOIN(d->path, "stdin.file"), old, sizeof(old)))
		return S_ISREG(st.st_mode) &&
		       text_file_read_link(FD_PATH(STDIN_FILENO), now, sizeof(now)) &&
		       strcmp(old, now) != 0;
	/* A caller that gives no input again may never close its pipe. */
	while (size > 0 &&
	       poll(&(struct pollfd){ STDIN_FILENO, POLLIN }, 1, at ? -1 : INPUT_NOTICE_MS) > 0) {
		const ssize_t len = read(STDIN_FILENO, now, sizeof(now));

		if (len <= 0)
			return at && at != size;
		if (pread(spool, old, (size_t)len, at) != len || memcmp(old, now, (size_t)len) != 0)
			return true;
		at += len;
	}
	return false;
}

static int use_spool(struct wire_stdfd *stream, const struct resume_dir *d, const char *name,
		     uint32_t flags)
{
	*stream = (struct wire_stdfd){ .kind = STDFD_FILE,
				       .path = file_join(d->path, name),
				       .flags = flags };
	return stream->path ? 0 : -ENOMEM;
}

static int redirect_output(struct wire_stdfd *stream, const struct resume_dir *d, const char *name)
{
	if (truncate(PATH_JOIN(d->path, name), 0))
		return -errno;
	if (stream->kind != STDFD_RELAY && stream->kind != STDFD_FILE)
		return 0;
	return use_spool(stream, d, name, O_WRONLY | O_APPEND);
}

/* Slurm empties its output file for each run, and only the spools fill it again. */
static int give_notice(const struct msg_job_start_req *start, const struct resume_dir *d)
{
	const struct wire_stdfd *stream = start->err.kind == STDFD_FILE ? &start->err : &start->out;
	const bool is_spooled = getenv("SLURM_JOB_ID") && stream->kind == STDFD_FILE &&
				start->err.kind != STDFD_NULL;
	_cleanup_close_ int spool = is_spooled ? open(stream->path, O_WRONLY | O_CLOEXEC) : -1;

	if (spool >= 0)
		return file_write_all(spool, d->notice, strlen(d->notice), 0);
	fputs(d->notice, stderr);
	return 0;
}

static int describe(struct run_spec *spec, char **command, const struct resume_dir *d)
{
	struct msg_job_start_req *start = &spec->start;
	int r = run_spec_init(spec, command, false, false);

	if (isatty(STDIN_FILENO))
		start->in.kind = STDFD_NULL;
	unlinkat(d->fd, "stdin.file", 0);
	if (!r && start->in.kind == STDFD_FILE && symlinkat(start->in.path, d->fd, "stdin.file"))
		r = -errno;
	if (!r && start->in.kind == STDFD_RELAY)
		r = spool_input(d) ?: use_spool(&start->in, d, "stdin", O_RDONLY);
	r = r						      ?:
		    redirect_output(&start->out, d, "stdout") ?:
		    redirect_output(&start->err, d, "stderr");
	return r || !d->notice ? r : give_notice(start, d);
}

static void tell_start(void *pipe_end, uint32_t cpid)
{
	if (write(*(int *)pipe_end, &cpid, sizeof(cpid)) < 0)
		_exit(EXIT_LOST);
}

/*
 * The next run must wait until this one's job is gone, also after a SIGKILL, so cfs-migrated shares
 * the lock. It gets the lock in the queue of a socket, because closing a file in CFS can block.
 */
static int offer_lock(const struct resume_dir *d)
{
	_cleanup_close_ int sender = -1, holder = -1;
	int ends[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
		return -errno;
	sender = ends[0];
	holder = ends[1];
	if (dup3(holder, FILE_REPORT_LOCK_FD, O_CLOEXEC) < 0)
		return -errno;
	return unix_send_fds(sender, "", 1, &d->lock, 1);
}

static int become_stub(const struct resume_options *o, const struct resume_dir *d, int started)
{
	static struct run_spec spec;
	const char *checkpoint = resume_dir_checkpoint(d);
	/* The lock shows that the saved process has ended, and another may have its pid. */
	struct msg_job_load_req load = { .dir = PATH_JOIN(d->path, checkpoint ?: ""),
					 .node = "",
					 .force = true };
	const struct order_conf conf = { .verb = "run",
					 .type = checkpoint ? MSG_job_load : MSG_job_start,
					 .request = checkpoint ? (const void *)&load : &spec.start,
					 .level = ORDER_BOUND_LEVEL,
					 .flags = ORDER_BOUND,
					 .show_pid = o->show_pid,
					 .started = tell_start,
					 .ctx = &started };
	int r = offer_lock(d);

	unlinkat(d->fd, "clean-end", 0);
	if (!r && !checkpoint)
		r = describe(&spec, o->command, d);
	if (r) {
		print_error("cfs run: cannot prepare the job's files in %s: %s\n", d->path,
			    strerror(-r));
		return EXIT_LOST;
	}
	load.kept = wire_blob_of(&d->open_files);
	return order_job(&conf);
}

pid_t launch_job(const struct resume_options *o, const struct resume_dir *d, int reports,
		 int *ret_started)
{
	int ends[2];
	pid_t pid;

	if (pipe2(ends, O_CLOEXEC | O_NONBLOCK))
		return -errno;
	pid = fork_child();
	if (!pid && dup3(reports, FILE_REPORT_FD, O_CLOEXEC) < 0)
		_exit(EXIT_LOST);
	if (!pid)
		exit(become_stub(o, d, ends[1]));
	close(ends[1]);
	*ret_started = ends[0];
	return pid;
}

/* ---- saving ---- */

/* A process that starts or ends at that moment, or a call of sbatch, can make an attempt fail. */
static int save(const struct resume_dir *d, const struct save_order *order)
{
	const struct msg_goto_req req = { .cpid = order->cpid,
					  .node = "",
					  .save = PATH_JOIN(d->path, "partial"),
					  .files = order->files,
					  .ends = order->is_last };
	const struct order_conf conf = { .verb = "run: warning: cannot save the job",
					 .type = MSG_goto,
					 .request = &req,
					 .level = ORDER_BOUND_LEVEL,
					 .is_quiet = true };
	struct run_answer answer;
	bool is_supervisors = false;

	for (int i = 0; i < SAVE_TRIES; i++) {
		resume_dir_discard_partial(d);
		if (order_ask(&conf, &answer) >= 0)
			return 0;
		is_supervisors = strstr(answer.reason, FILE_REPORT_REFUSAL);
		if (answer.error == -ESRCH || !*answer.reason ||
		    (is_supervisors && answer.error != -LAUNCH_STEP_RUNS))
			return 1;
		usleep(SAVE_AGAIN_US);
	}
	if (!order->is_quiet && is_supervisors)
		print_error("cfs run: warning: cannot save the job, because a step of srun has not "
			    "finished: only a step of one task is saved with the job\n");
	else if (!order->is_quiet)
		order_print_refusal(&conf, &answer);
	return 1;
}

pid_t launch_save(const struct resume_dir *d, const struct save_order *order)
{
	const pid_t pid = fork_child();

	if (!pid)
		exit(save(d, order));
	return pid;
}
