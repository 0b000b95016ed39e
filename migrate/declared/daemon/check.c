/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/daemon/check.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/wait.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"
#include "migrate/net/guest/guest_net.h"
#include "migrate/start/start.h"

enum { QUIT_MS = 1000 };

struct check {
	struct service *svc;
	char id[JOB_ID_MAX];
	struct command command;
	int net; /* the namespace that it enters; negative: none */
	unsigned timeout_s;
	uv_timer_t timer;
	bool is_overdue;
	char said[100]; /* the start of its output */
	size_t said_len;
	char failure[COPY_REASON_MAX]; /* "": it has passed */
	check_done done;
	void *ctx;
};

const char *check_describe_end(int status, char ret_text[64])
{
	if (WIFSIGNALED(status))
		snprintf(ret_text, 64, "was killed by signal %d (%s)", WTERMSIG(status),
			 strsignal(WTERMSIG(status)));
	else
		snprintf(ret_text, 64, "exited with status %d", WEXITSTATUS(status));
	return ret_text;
}

static void timer_closed(uv_handle_t *timer)
{
	struct check *c = timer->data;

	c->done(c->ctx, *c->failure ? c->failure : NULL);
	command_release(&c->command);
	cleanup_close_p(&c->net);
	free(c);
}

/* SIGKILL would leave the check's processes to the job. */
static void end_check(const struct check *c)
{
	guest_ask(guest_by_id(c->svc, c->id), JOB_QUIT, NULL, -1, NULL, NULL);
}

/* CAUSE is NULL if it has passed. */
static void finish(struct check *c, const char *cause)
{
	const struct text said = input_trim(text_of(c->said, c->said_len));

	if (c->is_overdue)
		format_line(c->failure, sizeof(c->failure), "did not end within %u s",
			    c->timeout_s);
	else if (cause)
		format_line(c->failure, sizeof(c->failure), "%s%s%.*s", cause,
			    text_len(said) ? ": " : "", (int)text_len(said), said.p);
	end_check(c);
	uv_close((uv_handle_t *)&c->timer, timer_closed);
}

static void got_news(void *ctx, int status, const struct job_packet *rep, int fd)
{
	struct check *c = ctx;
	char text[64];

	(void)fd;
	if (status) {
		finish(c, "was killed");
		return;
	}
	for (uint32_t i = 0; i < rep->len[0] && c->said_len < sizeof(c->said); i++)
		c->said[c->said_len++] = (char)(rep->data[i] < ' ' ? ' ' : rep->data[i]);
	if (rep->args.news.flags & JOB_EXITED)
		finish(c, rep->args.news.wait_status ?
				  check_describe_end((int)rep->args.news.wait_status, text) :
				  NULL);
	else
		guest_ask(guest_by_id(c->svc, c->id), JOB_READ,
			  JOB_ARGS(.read = { rep->args.news.out_off + rep->len[0], 0,
					     rep->args.news.stopped_by }),
			  -1, got_news, c);
}

static void started(void *ctx, int error, const char *text, uint32_t cpid)
{
	struct check *c = ctx;
	char cause[COPY_REASON_MAX];

	(void)cpid;
	snprintf(cause, sizeof(cause), "did not start: %s", text);
	if (error)
		finish(c, cause);
	else
		guest_ask(guest_by_id(c->svc, c->id), JOB_READ, NULL, -1, got_news, c);
}

static void spawned(void *ctx, struct guest *g)
{
	const struct check *c = ctx;

	g->starting_since = 0; /* The check has a time limit of its own. */
	if (c->net >= 0)
		guest_ask(g, JOB_NETWORK, NULL, c->net, NULL, NULL);
}

static void time_is_up(uv_timer_t *timer)
{
	struct check *c = timer->data;
	struct guest *g = guest_by_id(c->svc, c->id);

	if (c->is_overdue && g)
		guest_kill(g);
	else
		end_check(c);
	c->is_overdue = true;
}

int check_run(const struct guest *g, const struct command_source *from, check_done done, void *ctx)
{
	struct check *c = malloc(sizeof(*c));
	int r;

	if (!c)
		return -ENOMEM;
	*c = (struct check){ g->svc, .done = done, .ctx = ctx };
	r = command_build(&c->command, from);
	if (r) {
		command_release(&c->command);
		free(c);
		return r;
	}
	snprintf(c->id, sizeof(c->id), "check-%016" PRIx64, service_random());
	/* A virtual machine's address cannot be reached from its QEMU's namespace. */
	c->net = g->is_vm && guest_has_address(g) ? -1 : guest_net_open(g);
	c->timeout_s = (unsigned)unit_number(from->unit, UNIT_CHECK_TIMEOUT, UNIT_CHECK_TIMEOUT_S);
	uv_timer_init(g->svc->loop, &c->timer);
	c->timer.data = c;
	uv_timer_start(&c->timer, time_is_up, c->timeout_s * UINT64_C(1000), QUIT_MS);
	start_job(g->svc, &(struct start_params){ c->id, c->command.start, .checked = g,
						  .spawned = spawned, .done = started, .ctx = c });
	return 0;
}
