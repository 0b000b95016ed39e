/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/dump/former_groups.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "migrate/dump/image_edit.h"
#include "migrate/dump/images.h"
#include "migrate/files/private.h"
#include "migrate/images.pb-c.h"

enum { ENTRY_MAX = 4096 };

int present_groups_find(const struct rights *caller, struct present_groups *ret)
{
	struct passwd entry, *user = NULL;
	char strings[ENTRY_MAX];
	int nr = NGROUPS_MAX;

	*ret = (struct present_groups){ caller->uid, caller->gid };
	if (!caller->uid)
		return 0;
	ret->v = calloc(NGROUPS_MAX + WIRE_U32S_MAX, sizeof(*ret->v));
	if (!ret->v)
		return -ENOMEM;
	getpwuid_r(caller->uid, &entry, strings, sizeof(strings), &user);
	if (user && getgrouplist(user->pw_name, user->pw_gid, ret->v, &nr) >= 0)
		ret->nr = (size_t)nr;
	for (size_t i = 0; i < caller->groups.n; i++)
		ret->v[ret->nr++] = caller->groups.v[i];
	return 0;
}

static bool has(const struct present_groups *now, uint32_t gid)
{
	for (size_t i = 0; i < now->nr; i++)
		if (now->v[i] == gid)
			return true;
	return !now->uid || gid == now->gid;
}

static uint32_t primary(const struct present_groups *now, uint32_t gid)
{
	return has(now, gid) ? gid : now->gid;
}

/* Returns how many are left. */
static size_t keep_present(const struct present_groups *now, uint32_t *groups, size_t nr)
{
	size_t left = 0;

	for (size_t i = 0; i < nr; i++)
		if (has(now, groups[i]))
			groups[left++] = groups[i];
	return left;
}

void former_groups_drop(const struct present_groups *now, uint32_t *gid, struct wire_u32s *groups)
{
	*gid = primary(now, *gid);
	groups->n = (uint32_t)keep_present(now, groups->v, groups->n);
}

static int drop_in_thread(void *now, ProtobufCMessage *msg)
{
	const ThreadCoreEntry *thread = ((CoreEntry *)msg)->thread_core;
	CredsEntry *c = thread ? thread->creds : NULL;

	if (!c)
		return 0;
	c->gid = primary(now, c->gid);
	c->egid = primary(now, c->egid);
	c->sgid = primary(now, c->sgid);
	c->fsgid = primary(now, c->fsgid);
	c->n_groups = keep_present(now, c->groups, c->n_groups);
	return 1;
}

static int drop_in_processes(const struct present_groups *now, const char *images_path)
{
	_cleanup_dir_ DIR *dir = opendir(images_path);
	_cleanup_base_ struct private_base base = { .fd = -1 };
	int r;

	if (!dir)
		return -errno;
	r = private_base_open(dirfd(dir), &base);
	if (r)
		return r;
	former_groups_drop(now, &base.origin.gid, &base.origin.groups);
	r = private_base_write(dirfd(dir), &base.origin, base.files);
	DIR_FOREACH(dir, e)
		if (!r && !fnmatch("core-*.img", e->d_name, 0))
			r = image_edit(images_path, e->d_name, &core_entry__descriptor,
				       drop_in_thread, (void *)now);
	return r;
}

int former_groups_drop_in_images(const struct present_groups *now, const char *images_path)
{
	struct wire_writer w = { 0 };
	_cleanup_free_ char *vm = NULL;
	struct msg_job_start_req start;
	struct wire_u32s saved;
	uint32_t saved_gid;
	size_t len;
	int r = now->uid ? file_load(images_path, IMAGES_VM, IMAGES_VM_MAX, &vm, &len) : 0;

	if (r || !vm)
		return r == -ENOENT ? drop_in_processes(now, images_path) : r;
	r = msg_info(MSG_job_start)
		    ->decode_req(&(struct wire_reader){ (uint8_t *)vm, (uint8_t *)vm + len },
				 &start);
	if (r)
		return r;
	saved = start.groups;
	saved_gid = start.cred.gid;
	former_groups_drop(now, &start.cred.gid, &start.groups);
	if (start.groups.n == saved.n && start.cred.gid == saved_gid)
		return 0;
	r = msg_info(MSG_job_start)->encode_req(&w, &start) ?:
		    file_replace(images_path, IMAGES_VM, w.buf, w.len, 0600);
	wire_writer_release(&w);
	return r;
}
