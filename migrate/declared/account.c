/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/account.h"

#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/worker.h"

enum { ENTRY_MAX = 4096, GROUPS_MAX = 4096 };

/* It has copies, because the configuration may be replaced meanwhile. */
struct lookup {
	struct worker *worker;
	uint32_t owner, uid;
	char name[LOGIN_NAME_MAX]; /* when the job was declared; empty: its user had no account */
	struct account account;
	account_found done;
	void *ctx;
};

static bool has(const gid_t *groups, int nr, gid_t gid)
{
	for (int i = 0; i < nr; i++)
		if (groups[i] == gid)
			return true;
	return false;
}

/* [worker] */
static void ask_name_service(struct lookup *l)
{
	const struct wire_u32s stored = l->account.groups;
	struct passwd entry, *user = NULL;
	char strings[ENTRY_MAX];
	gid_t groups[GROUPS_MAX];
	int nr = GROUPS_MAX;

	if (getpwuid_r(l->uid, &entry, strings, sizeof(strings), &user))
		return;
	/* Its number may be a new user's by now. */
	l->account.is_gone = *l->name && (!user || strcmp(user->pw_name, l->name) != 0);
	if (!user)
		return;
	if (getgrouplist(user->pw_name, user->pw_gid, groups, &nr) < 0)
		nr = GROUPS_MAX;
	/* Root may have chosen any group. */
	if (l->owner && !has(groups, nr, l->account.gid))
		l->account.gid = user->pw_gid;
	l->account.groups.n = 0;
	for (size_t i = 0; i < stored.n; i++)
		if (has(groups, nr, stored.v[i]))
			l->account.groups.v[l->account.groups.n++] = stored.v[i];
}

static void looked_up(void *arg)
{
	struct lookup *l = arg;

	l->done(l->ctx, &l->account);
	free(l);
}

/* [worker] */
static void look_up(void *arg)
{
	struct lookup *l = arg;

	ask_name_service(l);
	if (worker_back(l->worker, looked_up, l))
		abort();
}

static void take_name(struct lookup *l, struct wire_blob variables)
{
	static const char key[] = "\0USER=";
	const char *at = variables.len ? memmem(variables.p, variables.len, key, sizeof(key) - 1) :
					 NULL;

	if (!at)
		return;
	at += sizeof(key) - 1;
	snprintf(l->name, sizeof(l->name), "%.*s",
		 (int)((const char *)variables.p + variables.len - at), at);
}

void account_find(struct worker *worker, const struct config_job *job, account_found done,
		  void *ctx)
{
	struct lookup *l = malloc(sizeof(*l));

	if (!l)
		abort();
	*l = (struct lookup){ worker, job->owner, job->def->uid, "", account_as_stored(job),
			      done,   ctx };
	take_name(l, job->def->account);
	if (worker_do(worker, look_up, l))
		abort();
}
