/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs snapshot receive. An incremental stream is read to its end and checked before anything
 * changes. A whole one from a pipe goes directly into the empty filesystem, because it may be as
 * large as that. After any failure the filesystem is rolled back to the base.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/lib/bar.h"
#include "cli/lib/units.h"
#include "cli/snapshot/progress.h"
#include "cli/snapshot/restore.h"
#include "cli/snapshot/retention.h"
#include "cli/snapshot/snapshot.h"
#include "common/escape.h"
#include "fs/inode/inode.h"
#include "fs/stream/apply.h"
#include "fs/stream/delta.h"
#include "fs/stream/send.h"
#include "fs/stream/space.h"
#include "wire/errors.h"

struct reception {
	struct restore rs;
	struct stream in;
	off_t start; /* of the stream in in.file; -1: it cannot be read again */
	FILE *spool;
	char *former; /* a stream of the empty filesystem, for the attributes of its top */
	size_t former_len;
	struct snapshot wanted;
	bool is_empty; /* the filesystem, and the stream has everything */
	bool force;
	bool is_refused; /* the filesystem came into use while the stream was checked */
	bool was_read; /* beyond its `begin` */
	int apply_error; /* of a record that was read well */
};

static int refuse(const struct reception *rc, const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));

static int refuse(const struct reception *rc, const char *fmt, ...)
{
	char text[1024];
	va_list ap;

	va_start(ap, fmt);
	vformat_line(text, sizeof(text), fmt, ap);
	va_end(ap);
	bar_clear();
	print_error("cfs snapshot: filesystem %s: %s\n", rc->rs.link->name, text);
	return 1;
}

static int refuse_stream(const struct reception *rc, int err)
{
	if (err == -EBADMSG)
		return refuse(
			rc, "the stream %s (at byte %llu), so nothing was received: send it again",
			rc->in.fault, (unsigned long long)rc->in.nr_bytes);
	if (err == -EPROTONOSUPPORT)
		return refuse(rc, "the stream is of a newer version of CFS: upgrade this cluster");
	return refuse(rc, "cannot read the stream: %s", strerror(-err));
}

/* Up to the `end`. */
static int read_records(struct reception *rc, const char *title, struct stream_sink sink,
			int *ret_sink_error)
{
	struct progress p = { .title = title, .next = sink };
	struct stream_record rec = { 0 };
	int r = 0;

	rc->was_read = true;
	*ret_sink_error = 0;
	while (!r && rec.kind != STREAM_end) {
		r = stream_read(&rc->in, &rec);
		if (!r)
			r = *ret_sink_error = progress_put(&p, &rec);
	}
	return r;
}

/* ---- before anything changes ---- */

static int stop_listing(void *ctx, uint64_t dir, const char *name, const struct wire_attr *attr)
{
	(void)ctx, (void)dir, (void)name, (void)attr;
	return 1;
}

static const struct snapshot *find_guid(const struct snapshot_table *t, uint64_t guid)
{
	for (const struct snapshot *s = t->all; s < t->all + t->nr; s++)
		if (s->guid == guid && s->state == SNAPSHOT_READY)
			return s;
	return NULL;
}

static int check_base(struct reception *rc, const struct stream_record *begin)
{
	struct link *l = rc->rs.link;
	const struct snapshot_table *t = &l->table;
	const struct snapshot *base = find_guid(t, begin->base_guid),
			      *at = snapshot_by_id(t, t->base);
	int r = 0;

	if (begin->base_guid && !base)
		return refuse(rc, "the stream is for the snapshot %s, which is not here: %s%s",
			      begin->base_name,
			      at ? "send it with --since " : "send it without --since",
			      at ? at->name : "");
	if (base && base->flags & SNAPSHOT_IN_DOUBT)
		return refuse(rc, "a repair may have lost a part of %s: send without --since",
			      base->name);
	snprintf(rc->rs.base, sizeof(rc->rs.base), "%s", base ? base->name : "");
	if (!base)
		r = fs_call_list(&l->calls, SNAPSHOT_LIVE, INODE_ROOT, stop_listing, NULL);
	if (r < 0)
		return link_explain(l, "", r);
	/* What a killed receive of a whole stream has left needs no protection. */
	rc->is_empty = !base && (!r || (t->mode == SNAPSHOT_RESTORING && !at));
	if (rc->is_empty || (t->mode != SNAPSHOT_WRITABLE && at == base))
		return 0;
	rc->rs.keeps_files = t->mode == SNAPSHOT_WRITABLE;
	if (rc->force)
		return 0;
	if (!base)
		return refuse(rc,
			      "it is not empty, and the stream has everything: send with --since, "
			      "receive into a new filesystem, or give --force");
	if (t->mode == SNAPSHOT_WRITABLE)
		return refuse(
			rc,
			"it is writable, and may have changed since %s: give --force to roll it "
			"back first",
			base->name);
	return refuse(rc,
		      "the stream is for the snapshot %s, but the files are at %s: send with that "
		      "for --since, or give --force",
		      base->name, at ? at->name : "none");
}

static int check_begin(struct reception *rc, const struct stream_record *begin)
{
	const struct link *l = rc->rs.link;
	const struct snapshot *same = find_guid(&l->table, begin->guid);

	if (!snapshot_name_is_valid(begin->name) || !begin->guid || begin->guid == begin->base_guid)
		return refuse(rc, "the stream names no valid snapshot: send it again");
	if (same && same->id == l->table.base)
		return refuse(rc, "it has received %s already", same->name);
	if (same)
		return refuse(rc, "it has that snapshot already: run cfs snapshot rollback %s %s",
			      l->name, same->name);
	if (snapshot_by_name(&l->table, begin->name))
		return refuse(rc, "it has another snapshot named %s: remove that one first",
			      begin->name);
	/* A rollback needs a place too. */
	if (l->table.nr + 2 > SNAPSHOTS_MAX && !snapshot_first_removed(&l->table))
		return refuse(rc, "it has too many snapshots to receive one more: remove some");
	rc->wanted = (struct snapshot){ .guid = begin->guid, .time_s = begin->time_s };
	snprintf(rc->wanted.name, sizeof(rc->wanted.name), "%s", begin->name);
	return check_base(rc, begin);
}

struct checking {
	struct stream spool; /* without a file if the input can be read again */
	struct stream_space needed;
	uint64_t free_bytes;
	int lookup_error;
};

static int check_record(void *ctx, const struct stream_record *rec)
{
	struct checking *c = ctx;

	c->lookup_error = stream_space_put(&c->needed, rec);
	if (c->lookup_error < 0)
		return c->lookup_error;
	if (c->needed.bytes > c->free_bytes)
		return -EFBIG;
	return c->spool.file ? stream_write(&c->spool, rec) : 0;
}

static FILE *open_spool(const char *dir)
{
	int fd = open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

	return fd < 0 ? NULL : fdopen(fd, "w+");
}

static int check_whole_stream(struct reception *rc, const struct stream_record *begin)
{
	const char *dir = getenv("TMPDIR") ?: "/var/tmp";
	struct msg_statfs_req ask = { .ino = INODE_ROOT };
	const struct snapshot *base = snapshot_by_name(&rc->rs.link->table, rc->rs.base);
	struct checking c = { .needed = { .calls = &rc->rs.link->calls,
					  .base = base ? base->id : SNAPSHOT_LIVE } };
	struct msg_statfs_rep space;
	char size[UNITS_LEN];
	int own = 0,
	    r = fs_call_plain(&rc->rs.link->calls, SNAPSHOT_LIVE, MSG_statfs, &ask, &space);

	if (r < 0)
		return link_explain(rc->rs.link, "", r);
	c.free_bytes = space.bfree * space.bsize;
	if (rc->start < 0) {
		c.spool.file = rc->spool = open_spool(dir);
		r = own = rc->spool ? stream_write(&c.spool, begin) : -errno;
	}
	if (!r)
		r = read_records(rc, "checking", (struct stream_sink){ check_record, &c }, &own);
	stream_release(&c.spool);
	stream_space_release(&c.needed);
	if (c.lookup_error < 0)
		return link_explain(rc->rs.link, rc->rs.base, c.lookup_error);
	if (own == -EFBIG)
		return refuse(rc,
			      "the stream needs more than the %s that are free: free space first",
			      units_size(space.bfree * space.bsize, size));
	if (own < 0)
		return refuse(rc,
			      "cannot keep the stream in %s until it is checked: %s; set TMPDIR",
			      dir, strerror(-own));
	if (rc->spool) {
		rc->in.file = rc->spool;
		rc->start = 0;
	}
	return r < 0 ? refuse_stream(rc, r) : 0;
}

/* ---- changing the files ---- */

static int write_former(struct reception *rc, uint32_t id)
{
	const struct stream_record begin = { .kind = STREAM_begin, .name = "", .base_name = "" };
	struct stream out = { .file = open_memstream(&rc->former, &rc->former_len) };
	int r;

	if (!out.file)
		return -errno;
	r = stream_write(&out, &begin);
	if (!r)
		r = stream_send(&rc->rs.link->calls, SNAPSHOT_EMPTY, id, 0,
				&(struct stream_sink){ stream_write, &out });
	stream_release(&out);
	return fclose(out.file) ? -ENOMEM : r;
}

/* Files that have appeared during the check must not fill the memory. reach_base() handles them. */
static int save_former(struct reception *rc)
{
	struct link *l = rc->rs.link;
	uint32_t id;
	int r;

	r = link_create(l, (struct msg_snapshot_control_req){ .flags = SNAPSHOT_TEMPORARY }, &id);
	if (!r)
		r = fs_call_list(&l->calls, id, INODE_ROOT, stop_listing, NULL) ?:
			    write_former(rc, id);
	link_remove_temporary(l);
	return r;
}

static int apply_former(struct reception *rc)
{
	struct applier a = { .calls = &rc->rs.calls, .nonce = primary_link_random() };
	struct stream in = { .file = fmemopen(rc->former, rc->former_len, "r") };
	struct stream_record rec = { 0 };
	int r;

	if (!in.file)
		return -errno;
	r = stream_read(&in, &rec);
	while (!r && rec.kind != STREAM_end)
		r = stream_read(&in, &rec) ?: applier_put(&a, &rec);
	applier_release(&a);
	stream_release(&in);
	fclose(in.file);
	return r;
}

static int read_again(struct reception *rc)
{
	struct stream_record begin;

	if (rc->start < 0)
		return -ENOTCONN;
	rc->in.nr_bytes = rc->in.checksum = 0;
	return fseeko(rc->in.file, rc->start, SEEK_SET) ? -errno : stream_read(&rc->in, &begin);
}

static int apply(struct reception *rc)
{
	struct applier a = { .calls = &rc->rs.calls, .nonce = primary_link_random() };
	int r = rc->was_read ? read_again(rc) : 0;

	if (!r)
		r = read_records(rc, "receiving", (struct stream_sink){ applier_put, &a },
				 &rc->apply_error);
	applier_release(&a);
	return r;
}

/* Programs may have written files since check_base(), which only --force may roll back. */
static int reach_base(struct reception *rc)
{
	struct restore *rs = &rc->rs;
	struct link *l = rs->link;

	if (l->flags & SNAPSHOT_WAS_AT_BASE)
		return 0;
	if (!*rs->base) {
		int r = fs_call_list(&l->calls, SNAPSHOT_LIVE, INODE_ROOT, stop_listing, NULL);

		if (!r)
			rs->keeps_files = false;
		if (r <= 0)
			return r;
	}
	rc->is_refused = rs->keeps_files && !rc->force;
	if (!rc->is_refused)
		return restore_roll_back(rs);
	rs->has_changed = false;
	return -EBUSY;
}

/* The snapshot may have been taken just before a failover. */
static int attempt(struct restore *rs, void *ctx)
{
	struct reception *rc = ctx;
	uint32_t id;
	int r = link_control(rs->link,
			     (struct msg_snapshot_control_req){ .action = SNAPSHOT_LIST });

	rc->apply_error = 0;
	if (!r && find_guid(&rs->link->table, rc->wanted.guid)) {
		snprintf(rs->base, sizeof(rs->base), "%s", rc->wanted.name);
		r = restore_begin(rs);
		if (!r && rs->link->flags & SNAPSHOT_WAS_WRITABLE)
			r = reach_base(rc);
		return r ?: restore_end(rs, rs->base);
	}
	if (!r)
		r = restore_begin(rs) ?: reach_base(rc) ?: apply(rc);
	if (!r)
		r = restore_tree_quotas(rs) ?: restore_confirm(rs);
	if (!r)
		r = link_create(rs->link,
				(struct msg_snapshot_control_req){ .name = rc->wanted.name,
								   .guid = rc->wanted.guid,
								   .time_s = rc->wanted.time_s },
				&id);
	return r ?: restore_end(rs, rc->wanted.name);
}

static int attempt_undo(struct restore *rs, void *ctx)
{
	struct reception *rc = ctx;
	int r = restore_begin(rs) ?: restore_roll_back(rs) ?: restore_tree_quotas(rs);

	if (!r && rc->former)
		r = apply_former(rc);
	return r ?: restore_end(rs, *rs->base ? rs->base : NULL);
}

static int fail(struct reception *rc, int err)
{
	struct link *l = rc->rs.link;
	const bool is_files = rc->apply_error && err != -ENOSPC && err != -EIO &&
			      err != -ENOTCONN && err != -EHOSTUNREACH;

	if (rc->is_refused)
		refuse(rc, "programs could write to it while the stream was read, so nothing was "
			   "received: give --force to roll it back first");
	else if (is_files)
		refuse(rc, "the stream does not fit the files (%s), so nothing was received",
		       err == -EBADMSG ? "it names one that is not there" : wire_error_text(err));
	else if (err == -EBADMSG)
		refuse_stream(rc, err);
	else if (err == -ENOTCONN)
		refuse(rc,
		       "its server has changed, so nothing was received: send the stream again");
	else
		link_explain(l, rc->wanted.name, err);
	if (!rc->rs.has_changed)
		restore_call_off(&rc->rs);
	else if (err == -EHOSTUNREACH || restore_repeat(&rc->rs, attempt_undo, rc) < 0)
		refuse(rc,
		       "it stays read-only and half changed until the next receive or rollback");
	if (rc->rs.has_changed && *rc->rs.kept)
		refuse(rc, "its former files are in the snapshot %s: roll back to that",
		       rc->rs.kept);
	return 1;
}

static int receive(struct reception *rc)
{
	struct stream_record begin;
	int r = stream_read(&rc->in, &begin);

	if (r < 0)
		return refuse_stream(rc, r);
	if (check_begin(rc, &begin))
		return 1;
	if ((rc->start >= 0 || !rc->is_empty) && check_whole_stream(rc, &begin))
		return 1;
	r = rc->is_empty ? save_former(rc) : 0;
	if (r < 0)
		return link_explain(rc->rs.link, "", r);
	r = restore_repeat(&rc->rs, attempt, rc);
	if (r < 0)
		return fail(rc, r);
	printf("%s: received the snapshot %s; the filesystem is read-only\n", rc->rs.link->name,
	       rc->wanted.name);
	restore_print_kept(&rc->rs);
	retention_warn(rc->rs.link);
	return 0;
}

int snapshot_receive(struct link *l, const struct snapshot_args *a)
{
	struct reception rc = {
		.rs = restore_of(l), .in.file = stdin, .start = -1, .force = a->force
	};
	struct stat st;
	int status;

	if (isatty(STDIN_FILENO))
		return refuse(&rc,
			      "the stream comes on standard input: pipe cfs snapshot send into it");
	if (!fstat(STDIN_FILENO, &st) && S_ISREG(st.st_mode))
		rc.start = ftello(stdin);
	/* When ssh breaks, the message about the cut stream must not prevent the rollback. */
	signal(SIGPIPE, SIG_IGN);
	status = receive(&rc);
	stream_release(&rc.in);
	free(rc.former);
	if (rc.spool)
		fclose(rc.spool);
	return status;
}
