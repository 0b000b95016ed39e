/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/deputy/takeover.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/log.h"
#include "migrate/deputy/supervisor.h"
#include "migrate/job/spec.h"
#include "migrate/process/inherit.h"

#define SUFFIX ".out"

static int read_record(int file, struct msg_job_standby_req *ret_record,
		       struct msg_job_start_req *ret_start)
{
	struct wire_reader rd;
	const uint8_t *p;
	struct stat st;

	p = fstat(file, &st) ? MAP_FAILED :
			       mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, file, 0);
	if (p == MAP_FAILED)
		return -ENOMEM;
	rd = (struct wire_reader){ p, p + st.st_size };
	if (msg_info(MSG_job_standby)->decode_req(&rd, ret_record))
		return -EBADMSG;
	rd = wire_reader_of(&ret_record->start);
	if (msg_info(MSG_job_start)->decode_req(&rd, ret_start))
		return -EBADMSG;
	return ret_start->inherited.len == INHERITED_LEN ? 0 : -EBADMSG;
}

/* Each takeover makes a file. The time in their names puts them in order. */
static int create_output(const struct deputy *d, const char *dir)
{
	const time_t now = time(NULL);
	char path[PATH_MAX], date[32] = "";
	struct tm tm;
	int fd;

	if (gmtime_r(&now, &tm))
		strftime(date, sizeof(date), "%Y%m%dT%H%M%SZ", &tm);
	snprintf(path, sizeof(path), "%s/cfs-run-%s-XXXXXX" SUFFIX, dir, date);
	fd = mkostemps(path, strlen(SUFFIX), O_APPEND | O_CLOEXEC);
	if (fd >= 0)
		log_info("deputy", "the output of a job of user %u continues in %s", d->user, path);
	return fd;
}

/* The streams that cfs run relayed go to a new file, as with nohup(1). Runs as the job's user. */
static void open_streams(struct deputy *d, const struct msg_job_start_req *start)
{
	const struct wire_stdfd *err = start->err.kind == STDFD_STDOUT ? &start->out : &start->err;

	d->fd[0] = open("/dev/null", O_RDONLY | O_CLOEXEC);
	if (err->kind == STDFD_FILE)
		d->fd[2] = open(err->path, O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	if (!supervisor_relays_output(start))
		return;
	d->fd[1] = create_output(d, start->cwd);
	if (d->fd[1] < 0)
		d->fd[1] = create_output(d, "/var/tmp");
	if (d->fd[1] < 0)
		log_error("deputy", "cannot create a file in /var/tmp for the output of a job: %s",
			  strerror(errno));
	else if (d->fd[2] < 0)
		d->fd[2] = dup(d->fd[1]);
}

int takeover_run(struct deputy *d, uint32_t from, int file)
{
	struct msg_job_standby_req record;
	struct msg_job_start_req start;
	int r = read_record(file, &record, &start);

	if (!r)
		r = deputy_load(d);
	if (!r)
		r = deputy_become_user(&start.cred, &start.groups, start.inherited.p);
	if (!r) {
		d->user = start.cred.uid;
		d->sock = d->pidfd = -1;
		d->gone = true;
		open_streams(d, &start);
		r = deputy_open(d);
	}
	if (!r)
		r = supervisor_take_over(d, from, &record);
	if (r) {
		log_error("deputy", "cannot take over a job of cfs run --restart: %s",
			  strerror(-r));
		return 1;
	}
	deputy_serve(d);
	return 0;
}
