/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/daemon/output.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/escape.h"
#include "common/log.h"

/* A job that writes line by line would otherwise cost a write to the cluster for each line. */
enum { GATHER_MS = 50 };

struct output {
	struct output_conf conf;
	const struct guest *guest; /* NULL: not yet, or not any more */
	union job_args next; /* JOB_READ */
	uv_timer_t timer;
	unsigned refs;
	bool is_within_line, has_warned;
};

struct piece {
	struct output *output;
	struct worker *writer;
	struct log_file log;
	bool is_note;
	int error;
	size_t len;
	char bytes[];
};

static void unref(struct output *o)
{
	if (!--o->refs)
		free(o);
}

static void read_next(uv_timer_t *timer);

static void read_in(struct output *o, uint64_t ms)
{
	if (o->guest)
		uv_timer_start(&o->timer, read_next, ms, 0);
}

/* ---- writing ---- */

/* A log that cannot be written must not stop the job. */
static void written(void *arg)
{
	struct piece *p = arg;
	struct output *o = p->output;

	if (p->error && !o->has_warned)
		log_warn("job", "output of the job %s of user %u is lost: cannot write its log: %s",
			 p->log.job, p->log.owner,
			 p->error == -ENODEV ? "/cluster is not mounted" : strerror(-p->error));
	o->has_warned = p->error != 0;
	if (!p->is_note)
		read_in(o, p->len < JOB_STREAM_CHUNK / 2 ? GATHER_MS : 0);
	free(p);
	unref(o);
}

/* [writer] */
static void write_piece(void *arg)
{
	struct piece *p = arg;

	p->error = log_file_append(&p->log, p->bytes, p->len);
	if (worker_back(p->writer, written, p))
		abort();
}

static void append(struct output *o, const void *bytes, size_t len, bool is_note)
{
	struct piece *p = malloc(sizeof(*p) + len);

	if (p) {
		*p = (struct piece){ o, o->conf.writer, o->conf.log, is_note, .len = len };
		p->log.level = o->conf.svc->config->level;
		memcpy(p->bytes, bytes, len);
		o->is_within_line = p->bytes[len - 1] != '\n';
	}
	if (p && !worker_do(o->conf.writer, write_piece, p)) {
		o->refs++;
		return;
	}
	free(p);
	if (!is_note)
		read_in(o, GATHER_MS);
}

void output_note(struct output *o, const char *fmt, ...)
{
	char text[REASON_MAX], line[REASON_MAX + 160], date[32] = "";
	struct tm tm;
	va_list ap;

	if (!o)
		return;
	va_start(ap, fmt);
	vformat_line(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (gmtime_r(&(time_t){ time(NULL) }, &tm))
		strftime(date, sizeof(date), "%FT%TZ", &tm);
	snprintf(line, sizeof(line), "%scfs: %s %s: %s\n", o->is_within_line ? "\n" : "", date,
		 service_node_name(o->conf.svc, o->conf.svc->conf.node_id), text);
	append(o, line, strlen(line), true);
}

/* ---- reading ---- */

static void got_news(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct output *o = ctx;
	uint32_t again_ms;

	(void)fd;
	if (status) {
		read_in(o, GATHER_MS);
		return;
	}
	o->next.read.out_off = rep->args.news.out_off + rep->len[0];
	o->next.read.err_off = rep->args.news.err_off + rep->len[1];
	o->next.read.stopped_by = rep->args.news.stopped_by;
	o->next.read.tty_changes = rep->args.news.tty_changes;
	if (rep->len[0] + rep->len[1]) {
		append(o, rep->data, rep->len[0] + rep->len[1], false);
	} else if (rep->args.news.flags & JOB_EXITED) {
		again_ms = o->conf.exited(o->conf.ctx, (int)rep->args.news.wait_status,
					  rep->args.news.flags & JOB_EMPTIED);
		if (again_ms)
			read_in(o, again_ms);
	} else if (!(rep->args.news.flags & JOB_GONE)) {
		read_in(o, 0);
	}
}

static void read_next(uv_timer_t *timer)
{
	struct output *o = timer->data;

	guest_ask(o->guest, JOB_READ, &o->next, -1, got_news, o);
}

void output_follow(struct output *o, const struct guest *g)
{
	if (!o || o->guest == g)
		return;
	o->guest = g;
	uv_timer_stop(&o->timer);
	read_in(o, 0);
}

struct output *output_new(const struct output_conf *conf)
{
	struct output *o = malloc(sizeof(*o));

	if (!o)
		return NULL;
	*o = (struct output){ *conf, .next.read = { (int64_t)JOB_CONTINUE, (int64_t)JOB_CONTINUE },
			      .refs = 1 };
	uv_timer_init(conf->svc->loop, &o->timer);
	o->timer.data = o;
	return o;
}

static void timer_closed(uv_handle_t *timer)
{
	unref(timer->data);
}

void output_free(struct output *o)
{
	if (!o)
		return;
	o->guest = NULL;
	uv_close((uv_handle_t *)&o->timer, timer_closed);
}
