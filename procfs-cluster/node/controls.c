/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/node/controls.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "common/bytes.h"
#include "procfs-cluster/files.h"
#include "wire/text.h"

/* ---- reading ---- */

static int find_here(struct local *l, uint32_t cpid, struct local_place *ret_place)
{
	int r = local_where(l, cpid, ret_place);

	return !r && !ret_place->pid ? -ESRCH : r;
}

static int put_of_job(struct local *l, uint32_t cpid, bool its_home, struct wire_writer *out)
{
	struct local_place place;
	uint32_t home, moves = 0;
	int r = find_here(l, cpid, &place);

	if (r < 0)
		return r;
	home = place.node; /* a process that is in no job has never moved */
	r = local_job(l, cpid, &home, &moves);
	return r < 0 && r != -ENOENT ? r : text_printf(out, "%u\n", its_home ? home : moves);
}

static int read_home(struct local *l, const struct msg_proc_read_req *m, struct wire_writer *out)
{
	return put_of_job(l, m->cpid, true, out);
}

static int read_nmigs(struct local *l, const struct msg_proc_read_req *m, struct wire_writer *out)
{
	return put_of_job(l, m->cpid, false, out);
}

/* Who may move it may know why it cannot, but of its files only who may look into it. */
static int choose_by_rights(struct local *l, const struct msg_proc_read_req *m, enum controls_rest full, enum controls_rest brief)
{
	struct local_place place;
	uint32_t pid;
	int r = find_here(l, m->cpid, &place);

	if (!r)
		r = local_may_signal(l, m->cpid, m->uid, &pid);
	if (r)
		return r == -EPERM ? -EACCES : r;
	return (int)(proc_may_trace(m->uid, m->gid, place.file_uid, place.file_gid) ? full : brief);
}

static int read_cantmove(struct local *l, const struct msg_proc_read_req *m, struct wire_writer *out)
{
	(void)out;
	return choose_by_rights(l, m, CONTROLS_REASONS, CONTROLS_BRIEF_REASONS);
}

static int read_depends(struct local *l, const struct msg_proc_read_req *m, struct wire_writer *out)
{
	(void)out;
	return choose_by_rights(l, m, CONTROLS_DEPENDS, CONTROLS_BRIEF_DEPENDS);
}

static int unless_hidden(struct local *l, const struct msg_proc_read_req *m, enum controls_rest rest)
{
	struct local_place place;
	int r = find_here(l, m->cpid, &place);

	if (r < 0)
		return r;
	return proc_is_hidden(place.hide, PROC_HIDE_FILES, m->uid, m->gid, place.file_uid, place.file_gid) ? -EACCES : (int)rest;
}

static int read_progress(struct local *l, const struct msg_proc_read_req *m, struct wire_writer *out)
{
	(void)out;
	return unless_hidden(l, m, CONTROLS_PROGRESS);
}

static int read_balancing(struct local *l, const struct msg_proc_read_req *m, struct wire_writer *out)
{
	(void)out;
	return unless_hidden(l, m, CONTROLS_BALANCING);
}

static int read_affinity(struct local *l, const struct msg_proc_read_req *m, struct wire_writer *out)
{
	char text[AFFINITY_TEXT_MAX];
	struct affinity a;
	int r = local_affinity(l, m->cpid, &a);

	if (r < 0)
		return r;
	affinity_format(&a, text);
	return text_printf(out, "%s\n", text);
}

/* ---- writing ---- */

static int pass_on(struct local *l, const struct msg_proc_control_req *m, enum controls_rest rest)
{
	uint32_t pid;
	int r = local_may_signal(l, m->cpid, m->uid, &pid);

	return r < 0 ? r : (int)rest;
}

static int write_goto(struct local *l, const struct msg_proc_control_req *m)
{
	return pass_on(l, m, CONTROLS_MOVE);
}

static int write_checkpoint(struct local *l, const struct msg_proc_control_req *m)
{
	return pass_on(l, m, CONTROLS_SAVE);
}

static int write_balancing(struct local *l, const struct msg_proc_control_req *m)
{
	return pass_on(l, m, CONTROLS_BALANCING);
}

static int write_signal(struct local *l, const struct msg_proc_control_req *m)
{
	uint64_t signo;

	if (!text_u64(text_of(m->argument, strlen(m->argument)), &signo) || signo >= NSIG)
		return -EINVAL;
	return local_signal(l, m->cpid, m->uid, (int)signo, m->writer);
}

static int write_nice(struct local *l, const struct msg_proc_control_req *m)
{
	return local_renice(l, m->cpid, m->uid, atoi(m->argument));
}

static int write_affinity(struct local *l, const struct msg_proc_control_req *m)
{
	struct affinity a;
	int r = affinity_parse(m->argument, strlen(m->argument), &a);

	return r < 0 ? r : local_set_affinity(l, m->cpid, m->uid, &a);
}

/* ---- the table ---- */

#define read_none NULL
#define write_none NULL
static const struct {
	const char *name;
	int (*read)(struct local *l, const struct msg_proc_read_req *m, struct wire_writer *out);
	int (*write)(struct local *l, const struct msg_proc_control_req *m);
} controls[] = {
#define CONTROL(id, name, mode, show, parse, read, write) { name, read_##read, write_##write },
#include "procfs-cluster/controls.def"
#undef CONTROL
};

int controls_read(struct local *l, const struct msg_proc_read_req *m, struct wire_writer *out)
{
	if (!m->cpid)
		return CONTROLS_BALANCING;
	for (size_t i = 0; i < ARRAY_LEN(controls); i++)
		if (controls[i].read && !strcmp(m->path, controls[i].name))
			return controls[i].read(l, m, out);
	return local_read(l, m->cpid, m->uid, m->gid, m->path, out);
}

int controls_write(struct local *l, const struct msg_proc_control_req *m)
{
	for (size_t i = 0; i < ARRAY_LEN(controls); i++)
		if (controls[i].write && !strcmp(m->verb, controls[i].name))
			return controls[i].write(l, m);
	/* No file has this name: the mount sends it when the writer of goto gets SIGINT. cfs-migrated checks the right. */
	return strcmp(m->verb, "cancel") ? -EOPNOTSUPP : CONTROLS_CANCEL;
}
