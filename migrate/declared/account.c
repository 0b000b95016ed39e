/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/declared/account.h"

#include <grp.h>
#include <pwd.h>

enum { ENTRY_MAX = 4096, GROUPS_MAX = 4096 };

static bool has(const gid_t *groups, int nr, gid_t gid)
{
	for (int i = 0; i < nr; i++)
		if (groups[i] == gid)
			return true;
	return false;
}

void account_find(const struct config_job *job, struct account *ret_account)
{
	const struct wire_job_definition *def = job->def;
	struct passwd entry, *user = NULL;
	char strings[ENTRY_MAX];
	gid_t groups[GROUPS_MAX];
	int nr = GROUPS_MAX;

	*ret_account = (struct account){ def->gid, def->groups };
	if (!def->uid || getpwuid_r(def->uid, &entry, strings, sizeof(strings), &user) || !user)
		return;
	if (getgrouplist(user->pw_name, user->pw_gid, groups, &nr) < 0)
		nr = GROUPS_MAX;
	/* Root may have chosen any group. */
	if (job->owner && !has(groups, nr, def->gid))
		ret_account->gid = user->pw_gid;
	ret_account->groups.n = 0;
	for (size_t i = 0; i < def->groups.n; i++)
		if (has(groups, nr, def->groups.v[i]))
			ret_account->groups.v[ret_account->groups.n++] = def->groups.v[i];
}
