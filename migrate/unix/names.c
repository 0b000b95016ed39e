/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Gives the stand-in of a listener its name, so that the job's own processes can connect to it, and
 * its program finds the file. Names in the job are looked up and created with the user's rights.
 *
 * If the name is free in the job, the stand-in is bound there. Else the file there is the real
 * socket's or another program's. Then the stand-in is bound in a tmpfs, and mounted over that file
 * in the job's mount namespace alone.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <sched.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/vfs.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/log.h"
#include "migrate/process/unix_diag.h"
#include "migrate/unix/names.h"
#include "migrate/unix/privilege.h"
#include "migrate/unix/relay.h"

static int own_root = -1, own_mounts = -1, scratch = -1;

/* Nothing here needs the node's /dev/pts, and it exists on every node. */
int names_prepare(void)
{
	if (mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) ||
	    mount("cfs-unix", "/dev/pts", "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, "mode=777"))
		return -errno;
	scratch = open("/dev/pts", O_PATH | O_CLOEXEC);
	own_root = open("/", O_PATH | O_CLOEXEC);
	own_mounts = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);
	return scratch < 0 || own_root < 0 || own_mounts < 0 ? -errno : 0;
}

static int enter(const struct relay_end *e, int root)
{
	int r;

	privilege_raise();
	r = fchdir(root) || chroot(".") ? -errno : 0;
	privilege_drop(e);
	return r;
}

static void leave(const struct relay_end *e)
{
	if (enter(e, own_root))
		abort();
}

static void name_of(const struct channel *c, char ret_name[sizeof(c->spec.name)])
{
	snprintf(ret_name, sizeof(c->spec.name), "%.*s", (int)sizeof(c->spec.name.sun_path),
		 c->spec.name.sun_path);
}

/* Binds in the current root and working directory. */
static int bind_here(const struct channel *c)
{
	mode_t before = umask(~c->spec.mode & ACCESSPERMS);
	int r = bind(c->given, (const struct sockaddr *)&c->spec.name, c->spec.name_len) ? -errno :
											   0;

	umask(before);
	return r;
}

/* Other filesystems may show the file to the home node, where it is the real socket's. */
static bool is_on_this_node(const char *path)
{
	struct statfs fs;

	return !statfs(path, &fs) && fs.f_type != FUSE_SUPER_MAGIC &&
	       fs.f_type != OVERLAYFS_SUPER_MAGIC;
}

static void note_created(struct channel *c)
{
	struct stat st;

	if (is_on_this_node(c->spec.path) && !lstat(c->spec.path, &st))
		c->changes.file_ino = st.st_ino;
}

/* Changes to the directory from which NAME leads to PATH. False: there is none. */
static bool change_to_start(const char *name, const char *path)
{
	size_t name_len = strlen(name), len = strlen(path);
	char dir[PATH_MAX];

	if (name[0] == '/')
		return !strcmp(strrchr(name, '/'), strrchr(path, '/'));
	if (name_len >= len || strcmp(path + len - name_len, name) != 0)
		return false;
	snprintf(dir, sizeof(dir), "%.*s", (int)(len - name_len), path);
	return !chdir(dir);
}

static void aside_of(const struct relay_end *e, const struct channel *c, char ret_path[PATH_MAX])
{
	snprintf(ret_path, PATH_MAX, "%s.cfs-%" PRIx64, c->spec.path, e->move);
}

/* Renames the file that has the name, unless a socket is bound to it. A failed move restores it. */
static bool set_aside(const struct relay_end *e, struct channel *c)
{
	_cleanup_close_ int probe = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	char aside[PATH_MAX];
	struct stat st;

	aside_of(e, c, aside);
	c->changes.has_set_aside = !lstat(c->spec.path, &st) && S_ISSOCK(st.st_mode) &&
				   connect(probe, (const struct sockaddr *)&c->spec.name,
					   c->spec.name_len) &&
				   errno == ECONNREFUSED && !rename(c->spec.path, aside);
	return c->changes.has_set_aside;
}

static bool bind_in_job(struct relay_end *e, struct channel *c)
{
	char name[sizeof(c->spec.name)];
	bool is_bound;

	if (enter(e, e->job_root))
		return false;
	name_of(c, name);
	c->changes.nr_dirs = file_make_parents(c->spec.path, 0700);
	is_bound = change_to_start(name, c->spec.path) &&
		   (!bind_here(c) ||
		    (c->spec.flags & CHANNEL_REPLACED && set_aside(e, c) && !bind_here(c)));
	if (!is_bound)
		c->spec.flags &= ~(uint32_t)CHANNEL_REPLACED;
	/* The mount needs a file. */
	if (is_bound || !mknod(c->spec.path, S_IFSOCK, 0))
		note_created(c);
	leave(e);
	return is_bound;
}

static int bind_in_scratch(struct relay_end *e, const struct channel *c)
{
	char name[sizeof(c->spec.name)];
	_cleanup_close_ int root = -1;
	int r;

	snprintf(name, sizeof(name), "%u", c->id);
	if (mkdirat(scratch, name, 0700))
		return -errno;
	root = openat(scratch, name, O_PATH | O_CLOEXEC);
	r = enter(e, root);
	if (r)
		return r;
	name_of(c, name);
	file_make_parents(name, 0700);
	r = bind_here(c);
	leave(e);
	return r;
}

/* Binds at NAME in the current root, and renames the file to FILE in DIR. */
static int bind_and_rename(int sock, struct sockaddr_un *name, int dir, const char *file)
{
	unsigned nr_dirs = file_make_parents(name->sun_path, 0700);
	int r = bind(sock, (struct sockaddr *)name, sizeof(*name)) ||
				renameat(AT_FDCWD, name->sun_path, dir, file) ?
			-errno :
			0;

	unlink(name->sun_path);
	while (nr_dirs--) {
		*strrchr(name->sun_path, '/') = 0;
		rmdir(name->sun_path);
	}
	return r;
}

int names_bind_proxy(struct relay_end *e, int sock, const char *path, const char *file)
{
	struct sockaddr_un name = { .sun_family = AF_UNIX };
	_cleanup_close_ int root = -1;
	char temporary[NAME_MAX];
	int r;

	snprintf(name.sun_path, sizeof(name.sun_path), "%s",
		 strlen(path) < sizeof(name.sun_path) ? path : basename(path));
	snprintf(temporary, sizeof(temporary), "%s.root", file);
	privilege_raise();
	mkdirat(e->proxy_dir, temporary, 0700);
	root = openat(e->proxy_dir, temporary, O_PATH | O_DIRECTORY | O_CLOEXEC);
	r = root < 0 ? -errno : enter(e, root);
	privilege_raise();
	if (!r)
		r = bind_and_rename(sock, &name, e->proxy_dir, file);
	unlinkat(e->proxy_dir, temporary, AT_REMOVEDIR);
	leave(e);
	return r;
}

/* Mounts TREE over the file AT in the job; with TREE -1, removes the mount whose root is AT. */
static int change_job_mounts(struct relay_end *e, int tree, int at)
{
	_cleanup_close_ int fds = -1;
	char name[16];
	int r = 0;

	privilege_raise();
	fds = open("/proc/self/fd", O_PATH | O_CLOEXEC);
	snprintf(name, sizeof(name), "%d", at);
	if (setns(e->job_mounts, CLONE_NEWNS) || fchdir(fds))
		r = -errno;
	else if (tree < 0)
		r = umount2(name, MNT_DETACH) ? -errno : 0;
	else if (move_mount(tree, "", at, "", MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH))
		r = -errno;
	if (setns(own_mounts, CLONE_NEWNS))
		abort();
	privilege_drop(e);
	return r;
}

static int mount_in_job(struct relay_end *e, struct channel *c)
{
	_cleanup_close_ int at = rights_find(NULL, e->job_root, c->spec.path, 0), tree = -1;
	struct stat st;
	int r;

	if (at < 0 || fstat(at, &st) || !S_ISSOCK(st.st_mode))
		return at < 0 ? at : -ENOTSOCK;
	/* A set-user-ID program in the job must not take the user's socket for a service's. */
	if (e->user.uid && st.st_uid != e->user.uid)
		return -EPERM;
	privilege_raise();
	tree = open_tree(c->file, "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH);
	r = tree < 0 ? -errno : 0;
	privilege_drop(e);
	if (!r)
		r = change_job_mounts(e, tree, at);
	c->changes.is_mounted = !r;
	return r;
}

/* As far as the user may: the job's processes can have other users and groups than its own. */
static void copy_owner(struct channel *c)
{
	struct stat st = { 0 };

	if (!fstat(c->file, &st) && (st.st_uid != c->spec.owner || st.st_gid != c->spec.group) &&
	    !fchownat(c->file, "", c->spec.owner, c->spec.group, AT_EMPTY_PATH))
		fstat(c->file, &st);
	c->seen_owner = st.st_uid;
	c->seen_group = st.st_gid;
}

int names_listen(struct relay_end *e, struct channel *c)
{
	bool has_file = c->spec.name.sun_path[0], is_in_job;
	int r = 0;

	c->given = socket(AF_UNIX, (int)c->spec.type | SOCK_CLOEXEC, 0);
	if (c->given < 0)
		return -errno;
	is_in_job = c->spec.path && bind_in_job(e, c);
	if (!is_in_job)
		r = has_file ? bind_in_scratch(e, c) : bind_here(c);
	if (r || listen(c->given, (int)c->spec.number))
		return r ? r : -errno;
	if (!has_file)
		return 0;
	privilege_raise();
	c->file = unix_sock_open_file(c->given);
	privilege_drop(e);
	if (c->file < 0)
		return c->file;
	copy_owner(c);
	r = c->spec.path && !is_in_job ? mount_in_job(e, c) : 0;
	/* screen exits when it finds that its socket has no file. */
	if (r && c->spec.flags & CHANNEL_SIGNALS)
		return r;
	if (r)
		log_warn("unix",
			 "the processes of job %s cannot connect to its own socket %s on this "
			 "node: %s",
			 e->job, ESCAPED_PATH(c->spec.path), strerror(-r));
	return 0;
}

static bool leads_to_file(int root, const struct channel *c)
{
	_cleanup_close_ int at = rights_find(NULL, root, c->spec.path, 0);
	struct stat ours, there;

	return !fstat(at, &there) && !fstat(c->file, &ours) && ours.st_dev == there.st_dev &&
	       ours.st_ino == there.st_ino;
}

void names_show_real(struct relay_end *e, struct channel *c)
{
	int here;

	if (!c->spec.path || leads_to_file(e->job_root, c) || !leads_to_file(own_root, c))
		return;
	/* Only a file of the caller's own mount namespace can be mounted. */
	here = rights_find(NULL, own_root, c->spec.path, 0);
	if (here < 0 || enter(e, e->job_root)) {
		cleanup_close_p(&here);
		return;
	}
	close(c->file);
	c->file = here;
	mknod(c->spec.path, S_IFSOCK, 0);
	leave(e);
	mount_in_job(e, c);
	c->changes.is_mounted = false; /* It stays for as long as the job does. */
}

int names_mount_again(struct relay_end *e, struct channel *c)
{
	return leads_to_file(e->job_root, c) ? 0 : mount_in_job(e, c);
}

static void unmount_in_job(struct relay_end *e, const struct channel *c)
{
	_cleanup_close_ int at = rights_find(NULL, e->job_root, c->spec.path, 0);

	if (leads_to_file(e->job_root, c))
		change_job_mounts(e, -1, at);
}

void names_withdraw(struct relay_end *e, struct channel *c)
{
	char path[PATH_MAX];
	struct stat st;

	if (c->changes.is_mounted)
		unmount_in_job(e, c);
	if ((!c->changes.file_ino && !c->changes.has_set_aside) || enter(e, e->job_root))
		return;
	aside_of(e, c, path);
	if (c->changes.has_set_aside)
		rename(path, c->spec.path);
	snprintf(path, sizeof(path), "%s", c->spec.path);
	if (!lstat(path, &st) && st.st_ino == c->changes.file_ino)
		unlink(path);
	for (unsigned i = 0; i < c->changes.nr_dirs; i++) {
		*strrchr(path, '/') = 0;
		rmdir(path);
	}
	leave(e);
}

void names_keep(struct relay_end *e, struct channel *c)
{
	char aside[PATH_MAX];

	if (c->changes.has_set_aside && !enter(e, e->job_root)) {
		aside_of(e, c, aside);
		unlink(aside);
		leave(e);
	}
	c->changes = (struct name_changes){ 0 };
}
