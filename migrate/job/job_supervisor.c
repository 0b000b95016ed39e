/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs-job's link to the supervisor of a job that resumes (file_report.h). */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>

#include "common/unix.h"
#include "migrate/files/private.h"
#include "migrate/job/file_report.h"
#include "migrate/job/jobd.h"

int supervisor_attach(struct jobd *j, int *fd)
{
	struct job_written *w = &j->pair.written;

	if (*fd < 0 || j->supervisor >= 0)
		return -EBADF;
	j->supervisor = TAKE_FD(*fd);
	w->reports = &j->reports;
	return 0;
}

void supervisor_ask(struct jobd *j, int fd)
{
	_cleanup_free_ char *question = NULL;
	const ssize_t len = j->supervisor < 0 ? -ENOTCONN : private_load(fd, &question);

	if (len < 0) {
		reply_status(j, &j->in, (int)len);
		return;
	}
	job_written_drain(&j->pair.written);
	wire_put_bytes(&j->reports, question, (size_t)len);
	j->question_seq = j->in.seq;
	j->nr_questions++;
	j->awaits_answer = true;
}

short supervisor_events(const struct jobd *j)
{
	return j->reports.len ? POLLIN | POLLOUT : POLLIN;
}

bool supervisor_is_behind(const struct jobd *j)
{
	return j->supervisor >= 0 && (!j->has_last_reports || j->reports.len);
}

static void pass_answer(struct jobd *j, int status)
{
	if (!j->awaits_answer)
		return;
	j->awaits_answer = false;
	reply_begin(j);
	j->out.op = JOB_ASK_SUPERVISOR;
	j->out.seq = j->question_seq;
	reply_fd(j, &j->out, status, -1);
}

/* False if the byte is an answer. FILE came with it, or is -1. */
static bool take_order(struct jobd *j, uint8_t byte, int file)
{
	if (byte == FILE_REPORT_TERMINATE && j->group > 1)
		killpg(j->group, SIGTERM);
	else if (byte == FILE_REPORT_OUTPUT)
		job_written_hold_opens(&j->pair.written, file);
	else if (byte == FILE_REPORT_OUTPUT_COPIED)
		job_written_allow_open(&j->pair.written);
	return byte >= FILE_REPORT_OUTPUT_COPIED;
}

void supervisor_serve(struct jobd *j)
{
	struct wire_writer *queue = &j->reports;
	_cleanup_close_ int file = -1;
	uint8_t answer;
	ssize_t len;

	if (j->supervisor < 0)
		return;
	if (j->exited && !j->has_last_reports) {
		job_written_drain(&j->pair.written);
		j->has_last_reports = true;
	}
	len = queue->len ? send(j->supervisor, queue->buf, queue->len, MSG_DONTWAIT) : 0;
	if (len > 0)
		memmove(queue->buf, queue->buf + len, queue->len -= (size_t)len);
	len = queue->err ? 0 : unix_recv_fds(j->supervisor, &answer, 1, MSG_DONTWAIT, &file, 1);
	if (len > 0 && take_order(j, answer, file))
		return;
	/* An earlier answer is for a cfs-migrated that has died. */
	if (len > 0 && !--j->nr_questions)
		pass_answer(j, -answer);
	if (len > 0 || len == -EAGAIN)
		return;
	close(TAKE_FD(j->supervisor));
	job_written_release(&j->pair.written);
	pass_answer(j, -ENOTCONN);
}
