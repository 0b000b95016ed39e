/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/backup/site.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/backup/catalog.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/process/spawn.h"

enum { WORDS_MAX = 16, STATUS_SIGNALLED = 128 };

/* One run of cfs. */
struct command {
	const struct site_address *address; /* NULL: on this machine */
	const char *verb;
	const char *const *words;
	int in, out;
};

static void note_exit(void *ret_status, int status, int signo)
{
	*(int *)ret_status = signo ? STATUS_SIGNALLED + signo : status;
}

static const char *rsh_of(const struct site_address *address)
{
	return address->rsh ?: "ssh";
}

/* RET_STATUS is final when LOOP has run. */
static void start(uv_loop_t *loop, const struct command *c, int *ret_status)
{
	_cleanup_free_ char *script = NULL;
	const char *args[WORDS_MAX] = { 0 }, **end = args;
	pid_t pid;

	if (c->address) {
		if (asprintf(&script, "%s \"$@\"", rsh_of(c->address)) < 0)
			abort();
		*end++ = "sh";
		*end++ = "-c";
		*end++ = script;
		*end++ = "sh";
		*end++ = c->address->host;
	}
	*end++ = "cfs";
	*end++ = c->verb;
	for (const char *const *word = c->words; *word; word++) {
		assert(end < args + WORDS_MAX - 1);
		*end++ = *word;
	}
	*ret_status = 1;
	fflush(stdout);
	pid = spawn_program(loop, &(struct spawn_options){ .path = c->address ? "/bin/sh" :
										"/proc/self/exe",
							   .args = args,
							   SPAWN_FDS(c->in, c->out, STDERR_FILENO),
							   .exited = note_exit,
							   .ctx = ret_status });
	if (pid < 0)
		print_error("cfs backup: cannot start %s: %s\n", args[0], strerror(-pid));
}

static void finish(uv_loop_t *loop)
{
	uv_run(loop, UV_RUN_DEFAULT);
	uv_loop_close(loop);
}

static bool fail_to_start(int err)
{
	print_error("cfs backup: cannot start the remote shell: %s\n", strerror(-err));
	return false;
}

/* ---- the session ---- */

static bool open_session(struct site *s)
{
	int requests[2] = { -1, -1 }, replies[2] = { -1, -1 };
	const int r = pipe2(requests, O_CLOEXEC) || pipe2(replies, O_CLOEXEC) ?
			      -errno :
			      uv_loop_init(&s->loop);
	_cleanup_close_ int far_in = requests[0], far_out = replies[1];
	_cleanup_close_ int own_out = requests[1], own_in = replies[0];

	if (r < 0)
		return fail_to_start(r);
	s->requests = fdopen(TAKE_FD(own_out), "w");
	s->replies = fdopen(TAKE_FD(own_in), "r");
	if (!s->requests || !s->replies)
		abort();
	start(&s->loop,
	      &(struct command){ &s->address, "backup", SITE_WORDS("serve"), far_in, far_out },
	      &s->status);
	return true;
}

void site_close(struct site *s)
{
	if (!s->requests)
		return;
	fclose(TAKE_PTR(s->requests));
	fclose(TAKE_PTR(s->replies));
	finish(&s->loop);
}

json_t *site_ask(struct site *s, json_t *request)
{
	json_auto_t *taken = request;
	json_t *reply;
	bool is_garbled;

	if (!s->requests && !open_session(s))
		return NULL;
	json_object_set_new(taken, "format", json_integer(CATALOG_FORMAT));
	/* A write fails if the other side has ended, which the read finds too. */
	json_dumpf(taken, s->requests, JSON_COMPACT);
	fflush(s->requests);
	reply = json_loadf(s->replies, JSON_DISABLE_EOF_CHECK, NULL);
	if (reply)
		return reply;
	is_garbled = !feof(s->replies);
	site_close(s);
	if (is_garbled)
		print_error("cfs backup: %s prints something else than the answers of CFS: keep "
			    "its login scripts silent\n",
			    s->address.host);
	else if (s->status != 1)
		print_error("cfs backup: cannot run cfs backup at %s: check that root can log in "
			    "with %s %s, and that CFS there is not older than here\n",
			    s->address.host, rsh_of(&s->address), s->address.host);
	else
		print_error("cfs backup: the request to %s has failed\n", s->address.host);
	return NULL;
}

/* ---- streams ---- */

bool site_transfer(const struct site_address *address, enum site_direction direction,
		   const char *const *send, const char *const *receive)
{
	const bool is_outward = direction == SITE_OUTWARD;
	int ends[2], sent, received;
	uv_loop_t loop;
	int r = uv_loop_init(&loop);

	if (r < 0)
		return fail_to_start(r);
	if (pipe2(ends, O_CLOEXEC)) {
		r = -errno;
		finish(&loop);
		return fail_to_start(r);
	}
	start(&loop,
	      &(struct command){ is_outward ? NULL : address, "snapshot", send, -1, ends[1] },
	      &sent);
	start(&loop,
	      &(struct command){ is_outward ? address : NULL, "snapshot", receive, ends[0], -1 },
	      &received);
	close(ends[0]);
	close(ends[1]);
	finish(&loop);
	return !sent && !received;
}
