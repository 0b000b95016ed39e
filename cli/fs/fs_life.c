/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs fs create, rename, destroy. A filesystem is in the configuration for longer than its junction is in its parent, so no junction
 * leads nowhere, and a command that was interrupted can be repeated.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/fs/fs.h"
#include "cli/fs/fs_spread.h"
#include "cli/lib/integrity.h"
#include "cli/lib/mounted.h"
#include "cli/lib/removal.h"
#include "cli/lib/units.h"
#include "cli/status/disks.h"
#include "cluster/config/inode32.h"
#include "cluster/config/junction.h"
#include "cluster/config/config_stripe.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/escape.h"
#include "common/input.h"

enum { COPIES_MS = 10000, CONTENTS_MAX = 2 * FS_LINE_MAX };

/* A name has to pass as a mount option, too. */
#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"

struct place {
	int dir;
	char parent[CONFIG_NAME_MAX]; /* the filesystem that DIR is in */
	struct junction_ioctl junction;
};

/* An ioctl does not ask whether the mount may be written to. */
static int open_writable(const char *dir)
{
	_cleanup_close_ int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct statvfs st;

	if (fd < 0)
		return -errno;
	return fstatvfs(fd, &st) == 0 && st.f_flag & ST_RDONLY ? -EROFS : TAKE_FD(fd);
}

/*
 * Makes or removes a junction, durably. A sync also reports the loss of earlier changes in DIR, once.
 * The first sync takes that report, so that it does not pass for a failure of this change.
 */
static int change_junction(int dir, unsigned long request, const struct junction_ioctl *junction)
{
	if (fsync(dir) < 0 && errno == EIO)
		print_error("cfs fs: warning: earlier changes in the directory that holds %s were not "
			    "synced and may be lost: see the mount's log\n", junction->name);
	return ioctl(dir, request, junction) < 0 || fsync(dir) < 0 ? -errno : 0;
}

static bool check_name(const char *name)
{
	if (*name && strlen(name) < CONFIG_NAME_MAX && !name[strspn(name, NAME_LETTERS)] && !strchr(".-", *name))
		return true;
	print_error("cfs fs: a filesystem cannot be called \"%s\": use up to %d letters, digits, _ and, after the first, . and -\n", name,
		CONFIG_NAME_MAX - 1);
	return false;
}

/* ---- create ---- */

/* The servers are asked: the place of a shared filesystem shows its source, which may hang. */
static bool is_shared_at(const struct config *c, const struct config_fs *fs, const char *dir, const char *name)
{
	_cleanup_free_ char *real = fs && config_shared_by_fs(c, fs->id) ? realpath(dir, NULL) : NULL;
	char path[2 * PATH_MAX], *slash;

	if (!real || mounted_place(fs->name, path) < 0 || !(slash = strrchr(path, '/')))
		return false;
	*slash = 0;
	return !strcmp(path, real) && !strcmp(slash + 1, name);
}

/* -EALREADY: the filesystem is there. */
static int open_place(const struct cli_node *n, const struct fs_args *a, struct place *p)
{
	const struct config_fs *fs = config_fs_by_name(n->config, a->words[0]);
	_cleanup_free_ char *head = strdup(a->at), *tail = strdup(a->at);
	const char *dir = dirname(head);
	int r = head && tail ? mounted_fs(dir, p->parent) : -ENOMEM;
	struct stat st;

	if (r < 0)
		return r;
	if (!memccpy(p->junction.name, basename(tail), 0, sizeof(p->junction.name)))
		return -ENAMETOOLONG;
	p->dir = open_writable(dir);
	if (p->dir < 0)
		return p->dir;
	if (is_shared_at(n->config, fs, dir, p->junction.name))
		return -EALREADY;
	if (fstatat(p->dir, p->junction.name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return errno == ENOENT ? 0 : -errno;
	return fs && (st.st_ino == junction_st_ino(fs->id, 1) || st.st_ino == inode32_narrow(fs->id, 1)) ? -EALREADY : -EEXIST;
}

static bool add_node(const struct cli_node *n, const char *name, struct wire_u32s *nodes)
{
	const struct config_node *node = fs_find_store(n, name);

	for (size_t i = 0; node && i < nodes->n; i++)
		if (nodes->v[i] == node->id)
			return true;
	if (node && nodes->n == CONFIG_MEMBERS_MAX) {
		print_error("cfs fs: %s is one node too many: a filesystem has at most %d replicas\n", name, CONFIG_MEMBERS_MAX);
		return false;
	}
	if (node)
		nodes->v[nodes->n++] = node->id;
	return node;
}

static bool choose_nodes(const struct cli_node *n, const struct fs_args *a, struct cmd_fs_make *cmd)
{
	struct text list = input_of(a->on ? a->on : ""), item;
	PLACEMENT_SCOPE(p);
	size_t named;

	while (input_item(&list, &item)) {
		_cleanup_free_ char *name = strndup(item.p, text_len(item));
		size_t before = cmd->others.n;

		if (!name)
			abort();
		if (!add_node(n, name, &cmd->others))
			return false;
		if (cmd->others.n == before)
			print_error("cfs fs: warning: --on names %s more than once, and a node holds only one "
				    "replica\n", config_node_called(n->config, name)->name);
	}
	named = cmd->others.n;
	if (a->server && !add_node(n, a->server, &cmd->others))
		return false;
	if (named && cmd->others.n > named) {
		print_error("cfs fs: %s cannot serve without a replica: name it in --on, too\n", a->server);
		return false;
	}
	if (a->server)
		cmd->server = config_node_called(n->config, a->server)->id;
	else if (placement_init(&p, n->config, NULL, NULL, NULL) == 0)
		cmd->server = placement_first_server(&p, cmd->others.v, cmd->others.n);
	if (!cmd->server)
		print_error("cfs fs: no node%s is up, may serve and has free space for another filesystem: see cfs status\n",
			    a->on ? " of --on" : "");
	if (site_quorum_bars(n->config, cmd->server)) {
		print_error("cfs fs: %s may not serve because of its corosync: see cfs status\n", a->server);
		return false;
	}
	return cmd->server;
}

static bool choose_copies(const struct cli_node *n, const struct fs_args *a, struct cmd_fs_make *cmd)
{
	size_t stores = config_nr_stores(n->config);

	cmd->chosen = a->on != NULL;
	cmd->copies = (uint8_t)(a->copies ? a->copies : a->on ? cmd->others.n : CONFIG_COPIES);
	if (cmd->copies < cmd->others.n)
		fprintf(stderr, "cfs fs: %u nodes are named, and --copies is %u: name fewer nodes, "
				"or leave --copies out\n", cmd->others.n, cmd->copies);
	else if (a->copies > stores)
		fprintf(stderr, "cfs fs: %u replicas need as many nodes that store files, and the "
				"cluster has %zu: lower --copies, and raise it later with cfs fs "
				"set\n",
			a->copies, stores);
	else
		return true;
	return false;
}

static void say_exists(const char *name)
{
	print_error("cfs fs: a filesystem %s exists already, at another path: see cfs fs list\n", name);
}

/* Its id, or 0 after saying why not. */
static uint32_t record(const struct cli_node *n, const struct fs_args *a, const char *parent)
{
	struct cmd_fs_make cmd = { .fs_name = a->words[0], .parent = parent };
	const struct config_fs *old = config_fs_by_name(n->config, cmd.fs_name);
	char path[PATH_MAX];
	uint8_t spread;
	int r;

	if (old && !mounted_path(old->name, path)) {
		say_exists(old->name);
		return 0;
	}
	if (!choose_nodes(n, a, &cmd) || !choose_copies(n, a, &cmd) || !fs_spread_choose(n, a, cmd.copies, &spread))
		return 0;
	r = cli_order(n, CMD_fs_make, &cmd);
	if (r > 0 && spread != (old ? old->spread : SPREAD_OFF))
		r = cli_order(n, CMD_fs_set_spread, &(struct cmd_fs_set_spread){ (uint32_t)r, spread }) ?: r;
	if (r == -EEXIST)
		say_exists(cmd.fs_name);
	else if (r == -ELOOP)
		print_error("cfs fs: filesystem %s has no path, and can be attached only inside an older filesystem, such as root\n", cmd.fs_name);
	else if (r == -ENOSPC)
		print_error("cfs fs: cannot create %s: a cluster has at most %u filesystems at a time; destroy a filesystem first\n", cmd.fs_name,
			CONFIG_FS_MAX);
	else if (r < 0)
		cli_explain("fs", n, r);
	return r < 0 ? 0 : (uint32_t)r;
}

/* Copies on nodes that are down are not waited for. */
static bool lacks_copies(const struct placement *p, const struct config_fs *fs, const void *name)
{
	size_t up = 0;

	for (size_t i = 0; i < p->c->nr_nodes; i++)
		up += p->c->nodes[i].state == NODE_UP && p->c->nodes[i].use == NODE_STORES;
	return !strcmp(fs->name, name) && fs->nr_in_sync < fs->copies && fs->nr_in_sync < up;
}

/* Waits a moment for its copies, so that what is written to it next survives its server. */
static void report_made(struct cli_node *n, const struct fs_args *a)
{
	const char *name = a->words[0];
	const struct config_fs *fs = fs_wait(n, &(struct fs_wait){ lacks_copies, name, COPIES_MS }) ? NULL : config_fs_by_name(n->config, name);

	if (fs)
		printf("%s is at %s, served by %s, with %zu %s%s\n", fs->name, ESCAPED_PATH(a->at), fs_node_name(n, fs->server), fs->nr_in_sync,
		       fs->nr_in_sync == 1 ? "replica" : "replicas", fs->nr_in_sync < fs->copies ? " until more nodes are available" : "");
	else
		printf("%s is at %s, but does not have all its replicas yet: see cfs fs list\n", a->words[0], ESCAPED_PATH(a->at));
}

/* A command that is repeated succeeds, unless it wants another server. */
static int report_there(const struct cli_node *n, const struct fs_args *a)
{
	const char *server = fs_node_name(n, config_fs_by_name(n->config, a->words[0])->server);

	if (!fs_find_own(n, a->words[0]))
		return 1;
	if (a->server && strcmp(a->server, server)) {
		print_error("cfs fs: %s is at %s already, and served by %s: cfs fs move changes the server\n", a->words[0], a->at, server);
		return 1;
	}
	if (a->on || (a->copies && a->copies != config_fs_by_name(n->config, a->words[0])->copies)) {
		print_error("cfs fs: %s is at %s already: cfs fs show lists its replicas, and cfs fs copies changes them\n", a->words[0], a->at);
		return 1;
	}
	if (fs_spread_differs(a, config_fs_by_name(n->config, a->words[0]))) {
		print_error("cfs fs: %s is at %s already, and spreads in another way: cfs fs set changes that\n", a->words[0], a->at);
		return 1;
	}
	printf("%s is at %s already\n", a->words[0], ESCAPED_PATH(a->at));
	return 0;
}

static bool is_any_node_up(const struct config *c)
{
	for (size_t i = 0; i < c->nr_nodes; i++)
		if (c->nodes[i].state == NODE_UP)
			return true;
	return false;
}

/* A node that has just started serves its files a moment before it counts as up. */
static void await_first_node(struct cli_node *n)
{
	for (int ms = 0; ms < FS_WANT_MS && !is_any_node_up(n->config); ms += FS_LOOK_MS) {
		fs_pause();
		fs_refresh(n);
	}
}

static bool record_and_attach(const struct cli_node *n, const struct fs_args *a, struct place *p)
{
	int r;

	p->junction.fs = a->share.source ? fs_shared_record(n, a, p->parent, p->dir) : record(n, a, p->parent);
	if (!p->junction.fs)
		return false;
	r = change_junction(p->dir, JUNCTION_IOCTL_MAKE, &p->junction);
	if (r == -EALREADY)
		say_exists(a->words[0]);
	else if (r < 0)
		print_error("cfs fs: %s was created, but cannot be attached at %s: %s. Repeat the "
			    "command with any path in filesystem %s, or destroy the new "
			    "filesystem\n",
			a->words[0], a->at, strerror(-r), p->parent);
	return !r;
}

/*
 * The configuration and the parent filesystem cannot change in one step. A child in a session of its own takes all steps, so that a
 * signal to the command does not leave half of them. If the machine fails, a repeated command takes the rest.
 */
static bool create_in_child(const struct cli_node *n, const struct fs_args *a, struct place *p)
{
	int status = 0;
	pid_t pid;

	fflush(stdout);
	signal(SIGCHLD, SIG_DFL);
	pid = fork();
	if (pid < 0)
		return record_and_attach(n, a, p);
	if (!pid) {
		setsid();
		exit(!record_and_attach(n, a, p));
	}
	if (waitpid(pid, &status, 0) == pid && WIFEXITED(status))
		return !WEXITSTATUS(status);
	print_error("cfs fs: the creation of %s was interrupted: repeat the command\n", a->words[0]);
	return false;
}

int fs_create(struct cli_node *n, const struct fs_args *a)
{
	struct place p = { .dir = -1 };
	int r = open_place(n, a, &p);
	_cleanup_close_ int dir = p.dir;
	bool existed;

	if (r == -EALREADY && a->share.source)
		return !fs_shared_record(n, a, p.parent, dir) || fs_shared_report(n, a);
	if (r == -EALREADY)
		return report_there(n, a);
	if (r == -EXDEV)
		print_error("cfs fs: %s is not in a filesystem of the cluster: name a path below "
			    "the mounted /cluster, outside external filesystems\n", a->at);
	else if (r < 0)
		print_error("cfs fs: %s: %s: --at must be a new name in a directory below /cluster\n", a->at, strerror(-r));
	if (r < 0 || !check_name(a->words[0]))
		return 1;
	await_first_node(n);
	existed = config_fs_by_name(n->config, a->words[0]);
	if (!create_in_child(n, a, &p))
		return 1;
	if (a->share.source)
		return fs_shared_report(n, a);
	if (existed)
		printf("%s existed without a path, and is at %s now, with the files and replicas that it had\n", a->words[0], ESCAPED_PATH(a->at));
	else
		report_made(n, a);
	return 0;
}

/* ---- rename ---- */

int fs_rename(struct cli_node *n, const struct fs_args *a)
{
	const struct config_fs *fs = fs_find(n, a->words[0]);
	const char *name = a->words[1];
	int r;

	if (!fs || !check_name(name))
		return 1;
	r = cli_order(n, CMD_fs_rename, &(struct cmd_fs_rename){ fs->id, name });
	if (r == -EPERM)
		print_error("cfs fs: %s is the root filesystem, which keeps its name\n", fs->name);
	else if (r == -EEXIST)
		print_error("cfs fs: there is a filesystem %s already: choose another name\n", name);
	else if (r < 0)
		cli_explain("fs", n, r);
	else
		printf("%s is called %s now; its path is unchanged\n", fs->name, name);
	return r < 0;
}

/* ---- destroy ---- */

/* Those in a filesystem whose server is dead could never be destroyed first, for their junctions are out of reach. */
static bool stands_alone(const struct cli_node *n, const struct config_fs *fs, bool *ret_orphans)
{
	const struct config *c = n->config;

	if (fs->id == JUNCTION_ROOT_FS) {
		print_error("cfs fs: %s is the root filesystem, which cannot be destroyed\n", fs->name);
		return false;
	}
	for (size_t i = 0; i < c->nr_fs; i++) {
		if (strcmp(c->fs[i].parent, fs->name))
			continue;
		if (node_is_up(n->config, fs->server)) {
			print_error("cfs fs: %s contains filesystem %s: destroy the inner filesystem first\n", fs->name, c->fs[i].name);
			return false;
		}
		printf("%s is in %s. It keeps its files, but would have no path: cfs fs create %s "
		       "--at PATH attaches it again\n", c->fs[i].name, fs->name,
		       c->fs[i].name);
		*ret_orphans = true;
	}
	return true;
}

static bool has_no_names(const char *path)
{
	_cleanup_dir_ DIR *dir = opendir(path);

	/* A read error must not pass for the end. */
	errno = 0;
	return dir && !dir_next(dir) && !errno;
}

/* What would be lost, into TEXT. True: nothing. Files without a name, which somebody still has open, count for nothing. */
static bool is_empty(const struct cli_node *n, const struct config_fs *fs, const char *path, char text[CONTENTS_MAX])
{
	_cleanup_free_ struct msg_fs_stat_rep *st = fs_ask_stat(n, fs->server, fs->id);
	char bytes[UNITS_LEN], files[UNITS_LEN], names[FS_LINE_MAX] = "";
	/* A server whose disk has failed still knows its figures, but a look at its files would hang. */
	const bool is_served = st && st->usage.files && !disks_ask_has_failed(n, fs->server, fs->name);
	const bool has_files = is_served && !(*path ? has_no_names(path) : st->usage.files == 1);
	const int nr_snapshots = is_served ? fs_data_name_snapshots(n, fs, names) : -EHOSTDOWN;

	if (has_files)
		snprintf(text, CONTENTS_MAX, "is not empty (%s; files and directories: %s%s%s)", units_size(st->usage.bytes, bytes),
			 units_count(st->usage.files - 1, files), *names ? "; snapshots: " : "", names);
	else if (nr_snapshots < 0)
		snprintf(text, CONTENTS_MAX, "has no server that could say whether it is empty");
	else if (nr_snapshots)
		snprintf(text, CONTENTS_MAX, "is not empty (snapshots: %s)", names);
	else
		snprintf(text, CONTENTS_MAX, "is empty");
	return !has_files && !nr_snapshots;
}

static bool may_destroy(const struct cli_node *n, const struct fs_args *a, const struct config_fs *fs, const char *path)
{
	char text[CONTENTS_MAX], question[CONTENTS_MAX + FS_LINE_MAX];
	bool empty = is_empty(n, fs, path, text);

	if (!empty && !a->force) {
		print_error("cfs fs: %s %s: --force destroys it with all its files and snapshots\n", fs->name, text);
		return false;
	}
	if (a->yes || !isatty(STDIN_FILENO)) {
		if (!empty)
			printf("%s %s\n", fs->name, text);
		return true;
	}
	snprintf(question, sizeof(question), "%s %s. All its replicas will be deleted permanently.", fs->name, text);
	/* The answer may have taken long. */
	return cli_confirm("fs", question, fs->name) && (a->force || may_destroy(n, &(struct fs_args){ .yes = true }, fs, path));
}

/* Nothing is lost with it, so it need not be empty. */
static bool may_unshare(const struct fs_args *a, const struct config_fs *fs)
{
	return a->yes || !isatty(STDIN_FILENO) || cli_confirm("fs", "The external filesystem will be "
		"unmounted on all nodes. Its files stay where they are.", fs->name);
}

static int remove_junction(const struct config_fs *fs, char *path)
{
	struct junction_ioctl junction = { .fs = fs->id };
	char *slash = strrchr(path, '/');
	_cleanup_close_ int dir = -1;

	if (!memccpy(junction.name, slash + 1, 0, sizeof(junction.name)))
		return -ENAMETOOLONG;
	*slash = 0;
	dir = open_writable(path);
	*slash = '/';
	if (dir < 0)
		return dir;
	return change_junction(dir, JUNCTION_IOCTL_REMOVE, &junction);
}

/* The last resort for a data volume whose replicas are gone. */
static int destroy_volume(const struct cli_node *n, const struct fs_args *a, const struct config_fs *fs)
{
	static const char cost[] = "Every file that has a part on it is damaged for good.";
	DATA_REPORTS(data);
	int r;

	if (config_shard_is_spare(n->config, fs)) {
		print_error("cfs fs: %s is a slot of a stripe set that works: CFS replaces it if it is lost, and cfs fs copies remove moves it\n", fs->name);
		return 1;
	}
	if (replicas_ready(n->config, fs) > 1) {
		print_error("cfs fs: %s is a data volume that works: it goes by itself when no filesystem spreads to it\n", fs->name);
		return 1;
	}
	data_reports_ask(n, n->config, NULL, &data);
	fs_data_print_users(n, &data, fs);
	if (!a->force) {
		print_error("cfs fs: %s is a data volume, and only --force destroys it. %s\n", fs->name, cost);
		return 1;
	}
	if (!a->yes && isatty(STDIN_FILENO) && !cli_confirm("fs", cost, fs->name))
		return 1;
	r = cli_order(n, CMD_fs_destroy, &(struct cmd_fs_destroy){ fs->id });
	if (r < 0)
		cli_explain("fs", n, r);
	else
		printf("%s is destroyed: %s\n", fs->name, INTEGRITY_FIND_MISSING);
	return r < 0;
}

int fs_destroy(struct cli_node *n, const struct fs_args *a)
{
	const struct config_fs *fs = fs_find_any(n, a->words[0]);
	char path[2 * PATH_MAX] = "";
	bool orphans = false;
	int r;

	if (fs && fs->is_data)
		return destroy_volume(n, a, fs);
	if (!fs || !stands_alone(n, fs, &orphans))
		return 1;
	r = mounted_place(fs->name, path);
	if (r < 0 && r != -ENODATA) {
		print_error("cfs fs: the path of %s cannot be found: %s\n", fs->name,
			r == -ENODEV ? "mount the cluster on this machine first" :
				       "a filesystem above it has no server; if that server is gone for good, destroy that filesystem first");
		return 1;
	}
	if (!(fs->copies ? may_destroy(n, a, fs, path) : may_unshare(a, fs)))
		return 1;
	r = *path ? remove_junction(fs, path) : 0;
	if (r < 0) {
		print_error("cfs fs: %s cannot be detached from %s: %s. No files were deleted\n", fs->name, path, strerror(-r));
		return 1;
	}
	r = cli_order(n, CMD_fs_destroy, &(struct cmd_fs_destroy){ fs->id, orphans });
	if (r < 0) {
		cli_explain("fs", n, r);
		print_error("cfs fs: %s is detached, but may still exist: repeat the command, or attach it again with cfs fs create\n", fs->name);
		return 1;
	}
	printf("%s is destroyed%s\n", fs->name, fs->copies ? "" : ": the nodes unmount it, and leave its files alone");
	return 0;
}
