/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/snapshot/link.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/ask.h"
#include "cli/lib/bar.h"
#include "cli/lib/data_report.h"
#include "cli/status/tiers.h"
#include "cluster/config/config_spread.h"
#include "common/escape.h"
#include "wire/errors.h"

enum { ASK_MS = 1000 };

/* ---- calls ---- */

static int refresh(void *link)
{
	return cli_refresh(((struct link *)link)->node, ASK_MS);
}

/* Reads wait through an outage of a data volume or a tier. False: there is none. */
static bool tell_outage(void *link)
{
	const struct link *l = link;
	const struct config *c = l->node->config;
	const struct config_fs *fs = config_fs_by_id(c, l->primary.fs);
	json_auto_t *tier_problems = NULL;
	DATA_REPORT(data);

	if (!fs || data_report_ask(l->node, fs, &data) < 0)
		return false;
	if (data.account.tiers.bytes)
		tier_problems = tiers_ask_problems(l->node, c, NULL);
	if (!data.account.unserved && !json_object_size(tier_problems))
		return false;
	bar_clear();
	print_error("cfs snapshot: filesystem %s: waiting for %s%s: see cfs status\n", l->name,
		    data.account.unserved ? "a data volume that is not served" : "its tier",
		    l->table.mode == SNAPSHOT_RESTORING ? ", and read-only meanwhile" : "");
	return true;
}

static int call_operation(void *link, enum msg_type type, void *req, struct wire_writer *reply)
{
	struct link *l = link;

	*(struct wire_ophdr *)req = (struct wire_ophdr){ .fs = l->primary.fs };
	return (op_is_change(type) ? primary_link_call_once : primary_link_call)(&l->primary, type,
										 req, reply);
}

int link_control(struct link *l, struct msg_snapshot_control_req req)
{
	struct msg_snapshot_control_rep rep;
	REPLY_SCOPE(reply);
	int r;

	req.fs = l->primary.fs;
	req.name = req.name ?: "";
	r = primary_link_call(&l->primary, MSG_snapshot_control, &req, &reply);
	if (!r)
		r = msg_info(MSG_snapshot_control)
			    ->decode_rep(&(struct wire_reader){ reply.buf, reply.buf + reply.len },
					 &rep);
	if (r)
		return r;
	l->flags = rep.flags;
	return snapshot_table_decode(rep.table, &l->table);
}

void link_remove_temporary(struct link *l)
{
	if (*l->temporary && l->primary.conn)
		link_control(l, (struct msg_snapshot_control_req){ .action = SNAPSHOT_REMOVE,
								   .name = l->temporary });
	l->temporary[0] = 0;
}

int link_create(struct link *l, struct msg_snapshot_control_req req, uint32_t *ret_id)
{
	const struct snapshot *made;
	int r;

	req.action = SNAPSHOT_CREATE;
	req.guid = req.guid ?: primary_link_random();
	if (req.flags & SNAPSHOT_TEMPORARY) {
		link_remove_temporary(l);
		snprintf(l->temporary, sizeof(l->temporary),
			 SNAPSHOT_TEMPORARY_PREFIX "%016" PRIx64, req.guid);
		req.name = l->temporary;
	}
	r = link_control(l, req);
	made = r < 0 ? NULL : snapshot_by_name(&l->table, req.name);
	if (made)
		*ret_id = made->id;
	return made ? 0 : r < 0 ? r : -ESTALE;
}

/* ---- beginning and end ---- */

static bool check_filesystem(const struct config *c, const struct config_fs *fs, const char *name)
{
	if (!fs)
		print_error(
			"cfs snapshot: there is no filesystem %s; cfs fs list shows the names\n",
			name);
	else if (!fs->copies)
		print_error(
			"cfs snapshot: %s is an external filesystem: use the tools of its source\n",
			name);
	else if (c->level < SNAPSHOT_LEVEL)
		print_error(
			"cfs snapshot: the cluster is at level %u, and snapshots need level %u: "
			"run cfs upgrade\n",
			c->level, SNAPSHOT_LEVEL);
	return fs && fs->copies && c->level >= SNAPSHOT_LEVEL;
}

int link_open(struct cli_node *node, const char *fs_name, struct link **ret_link)
{
	const struct config_fs *fs = config_visible_fs(node->config, fs_name);
	struct link *l;
	int r;

	if (!check_filesystem(node->config, fs, fs_name))
		return -ENOENT;
	l = *ret_link = calloc(1, sizeof(*l));
	if (!l)
		abort();
	l->node = node;
	l->primary = (struct primary_link){ fs->id, &node->config, refresh, tell_outage, l };
	l->calls = (struct fs_calls){ call_operation, l };
	snprintf(l->name, sizeof(l->name), "%s", fs->name);
	r = primary_link_open(&l->primary, &node->self, node->tls);
	if (!r)
		r = link_control(l, (struct msg_snapshot_control_req){ .action = SNAPSHOT_LIST });
	if (r < 0)
		link_explain(l, "", r);
	return r;
}

void link_close(struct link **link)
{
	struct link *l = *link;

	if (!l)
		return;
	link_remove_temporary(l);
	primary_link_close(&l->primary);
	free(l);
}

/* ---- messages ---- */

const struct snapshot *link_find(const struct link *l, const char *name)
{
	const struct snapshot *s = snapshot_by_name(&l->table, name);

	if (s && snapshot_is_listed(s))
		return s;
	link_explain(l, name, -ENOENT);
	return NULL;
}

static void describe(const struct link *l, const char *name, int err, char *text, size_t size)
{
	switch (-err) {
	case ENOENT:
		format_line(text, size,
			    "there is no snapshot %s; cfs snapshot list %s shows the names", name,
			    l->name);
		break;
	case EEXIST:
		format_line(text, size,
			    "there is a snapshot %s already: remove it, or choose another name",
			    name);
		break;
	case EMLINK:
		format_line(text, size, "it has %d snapshots, which is the limit: remove some",
			    SNAPSHOTS_MAX);
		break;
	case ETIME:
		format_line(
			text, size,
			"a mount has not sent its changes in time, so no snapshot was taken: see "
			"cfs status, and try again");
		break;
	case EAGAIN:
		format_line(text, size,
			    "the files of an older version are still being counted: try again when "
			    "cfs quota report no longer says so");
		break;
	case EBUSY:
		format_line(text, size,
			    "a receive or a rollback is running or unfinished: wait for it or "
			    "repeat it");
		break;
	case ESTALE:
		format_line(text, size, "a snapshot was removed meanwhile: hold it, and try again");
		break;
	case EHOSTUNREACH:
		format_line(text, size, "its server does not answer: see cfs status");
		break;
	case EIO:
		format_line(text, size, "some data cannot be read or written: run cfs scrub %s",
			    l->name);
		break;
	case ENOSPC:
		format_line(text, size, "its disk is full: free space, or remove snapshots");
		break;
	default:
		format_line(text, size, "%s", wire_error_text(err));
	}
}

int link_explain(const struct link *l, const char *name, int err)
{
	char text[512];

	describe(l, name, err, text, sizeof(text));
	bar_clear();
	print_error("cfs snapshot: filesystem %s: %s\n", l->name, text);
	return 1;
}
