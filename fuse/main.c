/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * mount.fuse.cfs: what mount -t fuse.cfs runs. Options and this node's identity are looked at, filesystem and processes
 * are mounted, and cfs-holder is left behind, which runs this program again as the daemon that serves them. None of it needs
 * the cluster to be there, unless retry= is given.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "cluster/config/config_spread.h"
#include "cluster/local/barrier.h"
#include "cluster/local/dead_mounts.h"
#include "cluster/config/junction.h"
#include "cluster/identity/state_dir.h"
#include "common/cleanup.h"
#include "common/process/daemon.h"
#include "common/escape.h"
#include "common/log.h"
#include "common/mounts.h"
#include "fs/objects/transfer.h"
#include "fuse/kernel/attach.h"
#include "fuse/request/await.h"
#include "fuse/kernel/blkdev.h"
#include "fuse/kernel/devnum.h"
#include "fuse/kernel/syncdev.h"
#include "fuse/device.h"
#include "fuse/held.h"
#include "fuse/restart/kept.h"
#include "fuse/ops/loss_mark.h"
#include "fuse/options.h"
#include "fuse/remount.h"
#include "fuse/serve.h"
#include "fuse/snapshot/views.h"
#include "fuse/startup.h"
#include "wire/rdma/host.h"
#include "wire/tls/tls.h"

#define EXIT_USAGE 1
#define SNAPSHOT_RETRY_S 60
#define DEFAULT_SOURCE "cfs"
#define WAIVER "or add the mount option nosyncfs (after cfs up, in /etc/fstab), with which sync(2) makes nothing durable"

struct program {
	struct options options;
	char dir[PATH_MAX]; /* canonical */
	struct node_identity identity;
	struct tls_identity *tls;
	const struct config *config;
	uint32_t alone; /* the id of options.fs */
	uint32_t snapshot; /* the id of options.snapshot */
	struct held held;
	struct device device; /* The mount is made on it, unless it has nosyncfs. */
	struct devnum numbers;
	char no_number[512]; /* the warning that a mount has another one */
};

/* Who we are and where the cluster is. A message, or NULL. */
static const char *load_identity(struct program *p, char *text, size_t len)
{
	const char *state_dir = state_dir_choose(p->options.state_dir);
	char tls_dir[PATH_MAX];
	int r = node_identity_load(state_dir, &p->identity);

	if (r == -ENOENT)
		snprintf(text, len, "this node is not in a cluster: no %s/node; see cfs up, or cfs init and cfs join", state_dir);
	else if (r < 0)
		snprintf(text, len, "%s/node: %s", state_dir, strerror(-r));
	if (r < 0)
		return text;
	snprintf(tls_dir, sizeof(tls_dir), "%s/tls", state_dir);
	r = tls_identity_load(tls_dir, &p->tls);
	if (r < 0) {
		snprintf(text, len, "%s: %s", tls_dir, strerror(-r));
		return text;
	}
	/* Whatever it is: this node's own daemon, or a voter, knows the rest. */
	config_recall(state_dir, &p->identity, &p->config);
	snprintf(text, len, "%s/config: %s", state_dir, strerror(ENOMEM));
	return p->config ? NULL : text;
}

/* A message, or NULL. */
static const char *find_dir(struct program *p, char *text, size_t len)
{
	struct stat st;

	if (!realpath(p->options.dir, p->dir) || stat(p->dir, &st) < 0)
		snprintf(text, len, "%s: %s%s", p->options.dir, strerror(errno),
			 errno == ENOTCONN ? ", because the mount there has lost its daemon: unmount it first" : "");
	else if (!S_ISDIR(st.st_mode))
		snprintf(text, len, "%s: %s", p->dir, strerror(ENOTDIR));
	else if (attach_is_mounted(p->dir))
		snprintf(text, len, "%s: the cluster is already mounted there", p->dir);
	else
		return NULL;
	return text;
}

/* The mount table cannot show every source of a mount on a device. */
static bool hides_source(const struct options *o)
{
	return !o->no_syncfs && !blkdev_can_show(o->source);
}

/* `mount -a` looks for the source in the mount table, so it asks each time for a mount that does not show its source. */
static bool is_asked_again(const struct options *o)
{
	return hides_source(o) && !*o->snapshot && attach_is_mounted(o->dir);
}

static struct devnum numbers_of(const struct program *p, const char *dir)
{
	return devnum_of(&(struct devnum_key){ p->identity.cluster_id, p->alone, p->options.inode32, dir });
}

/* The device number tells which filesystem a mount shows. A message, or NULL. */
static const char *check_same_mount(const struct program *p, char *text, size_t len)
{
	const char *dir = p->options.dir;
	_cleanup_mounts_ struct mounts mounts = { 0 };
	const struct mounts_entry *m = mounts_read(&mounts, 0) < 0 ? NULL : mounts_at(&mounts, dir);

	if (m && !strcmp(m->source, DEFAULT_SOURCE) && m->dev == numbers_of(p, dir).loop)
		return NULL;
	snprintf(text, len, "%s: the cluster is already mounted there", dir);
	return text;
}

/* A message, or NULL. */
static const char *check_fuse(char *text, size_t len)
{
	_cleanup_close_ int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);

	if (fd >= 0)
		return NULL;
	snprintf(text, len, "/dev/fuse: %s: run modprobe fuse, or give this container that device", strerror(errno));
	return text;
}

/* The source selects nothing, but in the form of NFS it looks as if it did. A message, or NULL. */
static const char *check_source(const struct program *p, char *text, size_t len)
{
	const struct options *o = &p->options;
	const char *path = options_source_path(o->source);

	if (path && path[strspn(path, "/")] && !*o->fs) {
		snprintf(text, len, "%s: the source is only a label, and selects no host or directory: use the source cfs, "
			 "with -o fs=NAME for one filesystem; use mount --bind for a directory", o->source);
		return text;
	}
	if (path)
		print_error("mount.fuse.cfs: %s is only a label: mounting filesystem %s of this node's cluster, %s\n", o->source,
			    *o->fs ? o->fs : "root", p->identity.cluster_name);
	return NULL;
}

/* A message, or NULL. */
static const char *find_fs(struct program *p, char *text, size_t len)
{
	const struct config_fs *fs = config_visible_fs(p->config, p->options.fs);

	p->alone = fs ? fs->id : *p->options.snapshot ? JUNCTION_ROOT_FS : 0;
	if (config_shared_by_fs(p->config, p->alone)) {
		snprintf(text, len, "%s is an external filesystem: mount its source, or bind-mount its directory in the "
			 "cluster's tree", fs->name);
		return text;
	}
	if (fs || !*p->options.fs)
		return NULL;
	snprintf(text, len, "this node knows no filesystem %s: check the name with cfs fs list, and that cfsd runs on this node",
		 p->options.fs);
	return text;
}

/* Notes why the mount on DIR has another number than WANTED. The first cause is the one to remove. */
static void miss_number(struct program *p, const char *dir, dev_t wanted, const char *cause, const char *remedy)
{
	if (!*p->no_number)
		snprintf(p->no_number, sizeof(p->no_number), "%.200s lacks the cluster's device number %u:%u (%s), so processes "
			 "that depend on it cannot move: %s", dir, major(wanted), minor(wanted), cause, remedy);
}

static void miss_number_by_error(struct program *p, const char *dir, dev_t wanted, int r)
{
	if (r == -EBUSY)
		miss_number(p, dir, wanted, "it is in use, for example after umount -l", "mount again when it is free");
	else if (major(wanted))
		miss_number(p, dir, wanted, strerror(-r), "mount again when /dev shows new loop devices");
	else
		miss_number(p, dir, wanted, strerror(-r), r == -EMFILE ? "mount again after ulimit -n 4096" : "mount again");
}

/* A message, or NULL. */
static const char *check_rdma(const struct program *p, char *text, size_t len)
{
	char device[RDMA_DEVICE_NAME_SIZE];
	enum rdma_obstacle obstacle = p->options.rdma == RDMA_REQUIRE ? rdma_host_check(RDMA_REQUIRE, device) : RDMA_USABLE;

	if (!obstacle)
		return NULL;
	snprintf(text, len, "rdma=require: %s. %s To mount without RDMA, use rdma=auto.", rdma_obstacle_text(obstacle),
		 rdma_obstacle_remedy(obstacle));
	return text;
}

/* A message, or NULL. */
static const char *find_snapshot(struct program *p, struct await_conf conf, char *text, size_t len)
{
	const struct options *o = &p->options;
	const char *fs = *o->fs ? o->fs : "root";
	int r;

	if (!o->has_retry)
		conf.seconds = SNAPSHOT_RETRY_S;
	r = await_snapshot(&conf, o->snapshot, &p->snapshot);
	if (r == -ENOENT)
		snprintf(text, len, "filesystem %s has no snapshot %s; cfs snapshot list %s shows the names", fs, o->snapshot, fs);
	else if (r < 0)
		snprintf(text, len, "cannot look up the snapshot %s of filesystem %s within %u s: %s; see cfs status", o->snapshot, fs,
			 conf.seconds, strerror(-r));
	return r < 0 ? text : NULL;
}

/* A message, or NULL. */
static const char *find_cluster(struct program *p, char *text, size_t len)
{
	const struct node_identity *id = &p->identity;
	struct rpc_self self = { .cluster_id = id->cluster_id, .node_id = id->id, .role = RPC_ROLE_CLIENT, .node_name = id->name };
	struct await_conf conf = { &self, p->tls, p->config, p->alone ? p->alone : JUNCTION_ROOT_FS, p->options.retry_s };
	const char *cause = p->options.has_retry && !p->options.fake ? await_cluster(&conf) : NULL;

	if (!cause)
		return *p->options.snapshot && !p->options.fake ? find_snapshot(p, conf, text, len) : NULL;
	snprintf(text, len, "cannot reach the cluster within %u s: %s; see cfs status, or mount without retry=", conf.seconds, cause);
	return text;
}

static int usage(const struct options *o, int r, const char *error)
{
	if (r < 0) {
		print_error("mount.fuse.cfs: %s (see mount.fuse.cfs --help)\n", error);
		return EXIT_USAGE;
	}
	if (o->version)
		puts("mount.fuse.cfs " PACKAGE_VERSION);
	else
		fputs(options_usage, stdout);
	return 0;
}

/* ---- the daemon ---- */

static const char *cause_of(int r)
{
	if (r == -EPROTO)
		return "it was mounted by an incompatible version of CFS: unmount it, and mount it again";
	if (r == -EPROTONOSUPPORT)
		return "libfuse refuses the session with the kernel: install another version of libfuse3, 3.14 or later";
	return strerror(-r);
}

/*
 * Below level 8 the daemon of 19acdda may take the mount over. With ACLs it would ignore the umask, and fail every permission check
 * but an owner's. It refuses the option `acl` unless -s is given, so a mount that has the option is safe from it.
 */
static bool wants_acls(const struct program *p)
{
	if (p->options.acl == OPTIONS_ACL_NEVER)
		return false;
	if (p->options.acl == OPTIONS_ACL_ALWAYS && !p->options.sloppy)
		return true;
	return p->config->level >= FILEOP_LEVEL_POSIX || p->identity.level >= FILEOP_LEVEL_POSIX;
}

/* The first daemon of a mount has decided for all later ones. */
static bool is_outdated(const struct program *p, struct kept *kept)
{
	const struct channel_init *init = &kept_head(kept)->fs_init;

	return p->options.acl != OPTIONS_ACL_NEVER && !(init->len ? init->has_acls : wants_acls(p));
}

/* Started by cfs-holder: the descriptors are in the environment. */
static int run_daemon(struct program *p, const char *program)
{
	const struct node_identity *id = &p->identity;
	struct rpc_self self = { .cluster_id = id->cluster_id, .node_id = id->id, .role = RPC_ROLE_CLIENT, .node_name = id->name };
	char name[WIRE_NAME_MAX + 1];
	/* With -s a daemon of 19acdda could take over, which would ignore `longcache` and not wait for the kernel's timeouts. */
	struct mount_conf conf = { .self = &self, .tls = p->tls, .config = p->config, .name = name, .dir = p->dir,
				   .state_dir = state_dir_choose(p->options.state_dir),
				   .nr_transfer_threads = TRANSFER_THREADS_MAX,
				   .soft_ms = p->options.soft_ms, .ack_copies = p->options.ack_copies,
				   .wants_acls = wants_acls(p), .inode32 = p->options.inode32, .is_snapshot = *p->options.snapshot,
				   .relatime = options_update_atime(&p->options), .diratime = !(p->options.flags & MS_NODIRATIME),
				   .long_cache = p->options.long_cache && !p->options.sloppy };
	int r = held_import(&p->held);

	if (r == 0) {
		unsetenv(HELD_ENV);
		for (size_t i = 0; i < HELD_FDS; i++)
			fcntl(p->held.fds[i], F_SETFD, FD_CLOEXEC);
		r = kept_new(p->held.fds[HELD_KEPT], &conf.kept);
	}
	if (r == 0) {
		/* Not to be looked up: it is we who would be asked. */
		strcpy(p->dir, kept_head(conf.kept)->dir);
		conf.is_outdated = is_outdated(p, conf.kept);
		daemon_raise_file_limit(); /* Each filesystem that is used takes a connection. */
		snprintf(name, sizeof(name), "%s:%.190s", id->name, p->dir);
		conf.rdma = rdma_host_new(p->options.rdma);
		r = conf.rdma ? serve(&conf, &p->held, id->pid_bits, program) : -ENOMEM;
		rdma_host_unref(conf.rdma);
	}
	if (r == 0)
		kept_free(conf.kept);
	else if (!startup_report(cause_of(r)))
		log_error("mount", "%s cannot be served: %s", p->dir, cause_of(r));
	return r == 0 ? 0 : r == -EPROTO || r == -EINVAL ? HELD_OVER : EXIT_MOUNT;
}

/* ---- the command ---- */

/* A message, or NULL. */
static const char *make_device(struct program *p, struct kept *kept, char text[STARTUP_CAUSE_MAX])
{
	int r = p->options.no_syncfs ? 0 : device_init(&p->device, p->numbers.loop, &p->held, kept);

	if (r == -ECHILD)
		startup_describe_end(r, p->device.server_status, text);
	else if (r == -EPROTONOSUPPORT)
		return cause_of(r);
	else if (r < 0)
		snprintf(text, STARTUP_CAUSE_MAX, "sync(2) needs a loop device, and none can be made (%s): run modprobe loop, " WAIVER,
			 strerror(-r));
	else if (p->device.number_error)
		miss_number_by_error(p, p->dir, p->numbers.loop, p->device.number_error);
	return r < 0 ? text : NULL;
}

static int attach_files(struct program *p, bool *ret_has_number)
{
	struct attach_device device = { .loop = p->device.fd, .number = p->numbers.anonymous };
	int r = attach_fs(p->options.source, p->dir, p->options.flags, p->options.security, &device, &p->held.fds[HELD_FS]);

	if (device.error)
		miss_number_by_error(p, p->dir, device.number, device.error);
	*ret_has_number = !*p->no_number;
	return r;
}

/* Both mounts or none. */
static int attach(struct program *p, struct kept_head *head)
{
	bool has_number;
	int r = attach_files(p, &has_number);
	/* The number of the processes takes time to get, and is of no use without that of the files or without a link to them. */
	struct attach_device proc = { .loop = -1, .number = has_number && !p->snapshot && p->alone <= JUNCTION_ROOT_FS ? p->numbers.proc : 0 };

	if (r < 0)
		return r;
	/* The places of shared filesystems (cluster/local/shared.h) must reach the mount namespaces of jobs, whatever the parent mount hands on. */
	mount(NULL, p->dir, NULL, MS_SHARED, NULL);
	r = attach_proc(p->dir, head->proc_dir, sizeof(head->proc_dir), &proc, &p->held.fds[HELD_PROC]);
	if (r == 0 && p->device.fd >= 0 && (r = syncdev_arm(p->device.fd)) < 0)
		attach_remove_proc(head->proc_dir);
	if (r < 0)
		umount2(p->dir, MNT_DETACH);
	else if (proc.error)
		miss_number_by_error(p, head->proc_dir, proc.number, proc.error);
	return r;
}

/* cfs-holder is beside us. Returns when it cannot be run. */
static int become_holder(const struct program *p, int argc, char **argv)
{
	char self[PATH_MAX] = "", holder[PATH_MAX + 16], *end;
	char **args = calloc((size_t)argc + 2, sizeof(*args));

	if (!args || readlink("/proc/self/exe", self, sizeof(self) - 1) < 0 || !(end = strrchr(self, '/')))
		return -errno;
	snprintf(holder, sizeof(holder), "%.*s/cfs-holder", (int)(end - self), self);
	held_export(&p->held);
	args[0] = holder;
	args[1] = self;
	memcpy(args + 2, argv + 1, (size_t)(argc - 1) * sizeof(*args));
	execv(holder, args);
	return -errno;
}

/* Both mounts are there. Returns the command's exit status, unless the command itself becomes the holder. */
static int start_holder(struct program *p, const char *proc_dir, int argc, char **argv)
{
	char cause[STARTUP_CAUSE_MAX];
	struct startup s;
	int r = startup_init(&s, p->dir, proc_dir, !p->options.foreground);
	pid_t child = 0;

	/* The holder and its daemons inherit it. Without it only `cfs leave` would not wait for them. */
	barrier_enlist();
	if (r == 0 && !p->options.foreground && (child = fork()) < 0) {
		r = -errno;
		startup_init(&s, p->dir, proc_dir, false);
	}
	if (child > 0) {
		held_close(&p->held);
		return startup_await_holder(&s) ? 0 : EXIT_MOUNT;
	}
	if (r == 0) {
		if (!p->options.foreground)
			daemon_detach("mount", p->options.log, "/run/cfs");
		if (*p->no_number)
			log_warn("mount", "%s", p->no_number);
		startup_export(&s);
		r = become_holder(p, argc, argv);
	}
	snprintf(cause, sizeof(cause), "cannot run cfs-holder, which must be in the directory of mount.fuse.cfs: %s",
		 strerror(-r));
	held_close(&p->held);
	startup_fail(&s, cause);
	return EXIT_MOUNT;
}

/* The memory that outlives the daemons. */
static int make_memory(struct program *p, struct kept **ret_kept)
{
	static const int kinds[] = { HELD_KEPT, HELD_FS_PENDING, HELD_PROC_PENDING };
	int r;

	for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
		p->held.fds[kinds[i]] = memfd_create(kinds[i] == HELD_KEPT ? "cfs-mount" : "cfs-pending", MFD_CLOEXEC);
		if (p->held.fds[kinds[i]] < 0)
			return -errno;
	}
	r = kept_new(p->held.fds[HELD_KEPT], ret_kept);
	if (r < 0)
		return r;
	strcpy(kept_head(*ret_kept)->dir, p->dir);
	kept_head(*ret_kept)->alone = p->alone;
	return p->snapshot ? view_add_root(*ret_kept, p->alone, p->snapshot) : 0;
}

/* A message, or NULL. */
static const char *make_mounts(struct program *p, struct kept *kept, char text[STARTUP_CAUSE_MAX])
{
	const char *cause = make_device(p, kept, text);
	int r = cause || p->options.fake ? 0 : attach(p, kept_head(kept));

	device_release(&p->device);
	if (r == 0)
		return cause;
	/* A security policy, a user namespace or CONFIG_BLK_DEV_WRITE_MOUNTED may rule out only this type. */
	if (p->options.no_syncfs || (r != -EPERM && r != -EACCES && r != -EBUSY))
		return strerror(-r);
	snprintf(text, STARTUP_CAUSE_MAX, "sync(2) needs a mount of the type fuseblk, which is refused (%s): allow that type, " WAIVER,
		 strerror(-r));
	return text;
}

/* Returns the exit status. */
static int start(struct program *p, int argc, char **argv)
{
	char text[STARTUP_CAUSE_MAX];
	struct kept *kept = NULL;
	const char *cause;
	int r;

	/* From here on an interrupted command would leave a mount without a daemon. */
	held_signals(SIG_BLOCK);
	p->numbers = numbers_of(p, p->dir);
	p->held = held_none();
	p->device.fd = -1;
	r = make_memory(p, &kept);
	cause = r < 0 ? strerror(-r) : make_mounts(p, kept, text);
	if (cause)
		print_error("mount.fuse.cfs: cannot mount on %s: %s\n", p->dir, cause);
	if (cause || p->options.fake) {
		held_close(&p->held);
		blkdev_remove_unused();
		r = cause ? EXIT_MOUNT : 0;
	} else {
		r = start_holder(p, kept_head(kept)->proc_dir, argc, argv);
	}
	kept_free(kept);
	return r;
}

/* What the command finds out before it mounts. A message, or NULL. */
static const char *prepare(struct program *p, bool is_again, char *text, size_t len)
{
	if (is_again)
		return load_identity(p, text, len) ?: find_fs(p, text, len) ?: check_same_mount(p, text, len);
	return find_dir(p, text, len) ?: load_identity(p, text, len) ?: check_source(p, text, len) ?: find_fs(p, text, len) ?:
	       check_fuse(text, len) ?: check_rdma(p, text, len) ?: find_cluster(p, text, len);
}

int main(int argc, char **argv)
{
	struct program *p = calloc(1, sizeof(*p));
	const char *held = getenv(HELD_ENV);
	char text[PATH_MAX + 256];
	bool is_again;
	int r;

	escape_stderr();
	if (!p)
		return EXIT_MOUNT;
	if (!held)
		close_range(3, ~0u, 0);
	if (argc == 4 && !strcmp(argv[1], "--mark-loss"))
		_exit(loss_mark_main(argv[2], argv[3]));
	r = options_parse(&p->options, argc, argv, text, sizeof(text));
	if (r < 0 || p->options.help || p->options.version)
		return usage(&p->options, r, text);
	if (p->options.can_take_over)
		return 0;
	if (!held && !p->options.fake)
		dead_mounts_abort();
	if (p->options.remount)
		return remount(&p->options) < 0 ? EXIT_MOUNT : 0;
	is_again = !held && is_asked_again(&p->options);
	if (held ? load_identity(p, text, sizeof(text)) : prepare(p, is_again, text, sizeof(text))) {
		if (!held || !startup_report(text))
			print_error("mount.fuse.cfs: %s\n", text);
		return EXIT_MOUNT;
	}
	if (is_again)
		return 0;
	if (*p->options.snapshot)
		p->options.source = MOUNTS_SNAPSHOT_SOURCE;
	else if (hides_source(&p->options))
		p->options.source = DEFAULT_SOURCE;
	r = held ? run_daemon(p, argv[0]) : start(p, argc, argv);
	tls_identity_free(p->tls);
	config_unref(p->config);
	options_release(&p->options);
	free(p);
	return r;
}
