/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The causes follow the rules by which the leader chooses a server (cluster/lease/lease.h). */
#include "cli/lib/outage.h"

#include <stdio.h>
#include <string.h>

#include "cli/lib/lookup.h"
#include "cluster/config/config_stripe.h"

#define SAY(text, ...) snprintf(text, sizeof(text), __VA_ARGS__)

/* Every release words it as "NODE serves", and may add a comma and more. */
enum serving serving_by_status(const char *status)
{
	const char *verb = strchr(status, ' ');

	if (!verb)
		return SERVING_NO;
	if (strstr(verb, " has lost its replica") == verb)
		return SERVING_EMPTY;
	return !strcmp(verb, " serves") || !strncmp(verb, " serves,", 8) ? SERVING_YES : SERVING_NO;
}

/* The name of the first member that is IN_SYNC and UP as asked, or NULL. */
static const char *find_member(const struct config *c, const struct config_fs *fs, bool in_sync,
			       bool up)
{
	for (const uint32_t *id = fs->members; id < fs->members + fs->nr_members; id++) {
		const struct config_node *n = config_node_by_id(c, *id);

		if (n && config_fs_in_sync(fs, *id) == in_sync && node_is_up(c, *id) == up)
			return n->name;
	}
	return NULL;
}

/* NR_EMPTY of the in-sync members that are up have lost their replicas. */
static void explain_away(const struct config *c, const struct config_fs *fs, const char *away,
			 size_t nr_empty, struct outage *o)
{
	const char *loss =
		"loses recent changes that were not synced, or all since a restored backup";
	size_t nr_up = 0;

	for (size_t i = 0; i < fs->nr_in_sync; i++)
		nr_up += node_is_up(c, fs->in_sync[i]);
	nr_up -= nr_empty;
	if (fs->stripe) {
		SAY(o->reason,
		    "it is on %s, which is down, and its stripe set has too few other slots", away);
		SAY(o->remedy,
		    "Start cfsd on %s, or on other nodes of the set: see cfs fs volumes.", away);
		return;
	}
	if (fs->nr_members == 1) {
		SAY(o->reason, "its only replica is on %s, which is down", away);
		SAY(o->remedy,
		    "Start cfsd on %s. If that node is gone for good, so are the files: "
		    "cfs fs destroy --force %s.",
		    away, fs->name);
		return;
	}
	if (nr_up) {
		SAY(o->reason,
		    "it waits for %s, which is down and whose replica may have changes "
		    "that the others lack",
		    away);
	} else {
		SAY(o->reason,
		    "it waits for %s, which is down, and no node that is up has a replica "
		    "in sync",
		    away);
		loss = "continues with an older replica, if there is one, and loses all later "
		       "changes";
	}
	SAY(o->remedy,
	    "Start cfsd on %s. %sIf that node is gone for good, cfs node remove --give-up %s %s.",
	    away,
	    2 * nr_up > fs->nr_in_sync ? "After a power loss the wait ends in a minute. " : "",
	    away, loss);
}

static void explain_empty(const struct config_fs *fs, const char *server, struct outage *o)
{
	const char *put_back = fs->nr_in_sync > 1 ? "If this lasts, stop" : "Stop";

	SAY(o->reason, "its %sreplica on %s is gone, as after a change of that node's disk",
	    fs->nr_members == 1 ? "only " :
	    fs->nr_in_sync == 1 ? "last in-sync " :
				  "",
	    server);
	if (fs->nr_members == 1)
		SAY(o->remedy,
		    "Stop cfsd on %s, and put the replica back. If it is gone for good, so are the "
		    "files: cfs fs destroy --force %s.",
		    server, fs->name);
	else
		SAY(o->remedy,
		    "%s cfsd on %s, and put the replica back. If it is lost, "
		    "cfs node remove --give-up %s then continues with an older one, and loses "
		    "later changes.",
		    put_back, server, server);
}

/* A member that is up and in sync, but that its corosync keeps from serving; or NULL. */
static const struct config_node *find_barred(const struct config *c, const struct config_fs *fs)
{
	for (size_t i = 0; i < fs->nr_in_sync; i++)
		if (node_is_up(c, fs->in_sync[i]) && site_quorum_bars(c, fs->in_sync[i]))
			return config_node_by_id(c, fs->in_sync[i]);
	return NULL;
}

bool outage_find(const struct config *c, const struct config_fs *fs, enum serving serving,
		 struct outage *ret_outage)
{
	const struct config_node *server = config_node_by_id(c, fs->server);
	const struct config_node *barred = find_barred(c, fs);
	const char *away = find_member(c, fs, true, false);
	const char *stale = find_member(c, fs, false, false);
	const bool is_empty = serving == SERVING_EMPTY && node_is_up(c, fs->server);
	struct outage *o = ret_outage;

	if (!fs->copies || (node_is_up(c, fs->server) && serving != SERVING_NO && !is_empty))
		return false;
	if (config_shard_is_spare(c, fs))
		return false;
	/* First, because giving up a node that is down would not help. */
	if (barred) {
		SAY(o->reason, "%s has a replica in sync, but %s", barred->name,
		    site_quorum_reason(barred->site_quorum));
		SAY(o->remedy, "%s", site_quorum_remedy(barred->site_quorum));
		return true;
	}
	if (away) {
		explain_away(c, fs, away, is_empty, o);
		return true;
	}
	if (is_empty && server && !fs->stripe) {
		explain_empty(fs, server->name, o);
		return true;
	}
	if (server)
		SAY(o->reason, "%s has not begun to serve it", server->name);
	else
		SAY(o->reason, "it has no server");
	if (stale)
		SAY(o->remedy,
		    "If this lasts, start cfsd on %s, whose replica may be needed, and see "
		    "the logs of cfsd on the server and on the leader.",
		    stale);
	else
		SAY(o->remedy, "If this lasts, see the logs of cfsd on the server and on the "
			       "leader.");
	return true;
}
