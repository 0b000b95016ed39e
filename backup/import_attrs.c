/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/import_attrs.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/posix_acl_xattr.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/xattr.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/proc.h"
#include "fs/inode/acl.h"

enum { PROTECTING_FLAGS = PAX_IMMUTABLE | PAX_APPEND_ONLY };
_Static_assert(PAX_IMMUTABLE == FS_IMMUTABLE_FL && PAX_APPEND_ONLY == FS_APPEND_FL, "as in Linux");

unsigned import_failed(const struct pax_entry *e, const char *action, int err)
{
	print_error("cfs import: ./%s: cannot %s: %s%s\n", ESCAPED_PATH(e->path), action,
		    strerror(-err), err == -EOPNOTSUPP ? ". On CFS, run cfs upgrade first" : "");
	return 1;
}

/* Such an ACL says that there is none. */
static bool is_empty_acl(const struct pax_xattr *x)
{
	if (!strcmp(x->name, ACL_ACCESS_NAME))
		return !acl_is_extended(x->len);
	return !strcmp(x->name, ACL_DEFAULT_NAME) &&
	       x->len <= sizeof(struct posix_acl_xattr_header);
}

static bool has_xattr(const struct pax_entry *e, const char *name)
{
	const struct pax_xattr *x = pax_find_xattr(e, name);

	return x && !is_empty_acl(x);
}

/* A new file inherits ACLs, and a directory that existed may have any attribute. */
static unsigned remove_other_xattrs(const char *path, const struct pax_entry *e)
{
	_cleanup_free_ char *names = malloc(XATTR_LIST_MAX);
	const ssize_t len = names ? listxattr(path, names, XATTR_LIST_MAX) : -1;
	unsigned nr_failed = 0;

	if (len < 0)
		return errno == EOPNOTSUPP ? 0 : import_failed(e, "list its attributes", -errno);
	for (const char *name = names; name < names + len; name += strlen(name) + 1) {
		if (has_xattr(e, name) || removexattr(path, name) == 0)
			continue;
		/* A security module does not let go of its label. */
		if (strncmp(name, "security.", strlen("security.")) != 0)
			nr_failed += import_failed(e, "remove an attribute that it had", -errno);
	}
	return nr_failed;
}

static unsigned set_xattrs(const char *path, const struct pax_entry *e)
{
	unsigned nr_failed = 0;

	for (size_t i = 0; i < e->nr_xattrs; i++) {
		const struct pax_xattr *x = &e->xattrs[i];
		char action[ESCAPE_SIZE(XATTR_NAME_MAX)];
		int err;

		if (is_empty_acl(x) || setxattr(path, x->name, x->value, x->len, 0) == 0)
			continue;
		err = -errno;
		format_line(action, sizeof(action), "set its attribute %s", x->name);
		nr_failed += import_failed(e, action, err);
	}
	return nr_failed;
}

/* The order matters: a change of the owner clears set-ID bits and capabilities. */
unsigned import_set_attributes(int fd, const struct pax_entry *e)
{
	/* An ACL sets the permissions itself. If it fails, the mode alone would grant too much. */
	const mode_t mode = e->mode & (has_xattr(e, ACL_ACCESS_NAME) ? 07700 : 07777);
	/* Calls on this path reach the open file itself, even a symbolic link. */
	const char *path = FD_PATH(fd);
	unsigned nr_failed;

	/* The mode and the capabilities were not meant for a file of root. */
	if (fchownat(fd, "", e->uid, e->gid, AT_EMPTY_PATH) < 0)
		return import_failed(e, "set its owner", -errno);
	nr_failed = remove_other_xattrs(path, e);
	if (!S_ISLNK(e->mode) && chmod(path, mode) < 0)
		nr_failed += import_failed(e, "set its mode", -errno);
	nr_failed += set_xattrs(path, e);
	if (utimensat(AT_FDCWD, path, (struct timespec[]){ e->atime, e->mtime }, 0) < 0)
		nr_failed += import_failed(e, "set its times", -errno);
	return nr_failed;
}

int import_swap_flags(int fd, uint32_t flags)
{
	_cleanup_close_ int file = -1;
	unsigned old, new;
	struct stat st;

	if (fstat(fd, &st) < 0)
		return -errno;
	if (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode))
		return flags ? -ENOTTY : 0;
	file = open(FD_PATH(fd), O_RDONLY | O_NOATIME | O_NONBLOCK | O_CLOEXEC);
	if (file < 0 || ioctl(file, FS_IOC_GETFLAGS, &old) < 0)
		return flags ? -errno : 0;
	new = (old & ~(unsigned)PROTECTING_FLAGS) | flags;
	if (new != old && ioctl(file, FS_IOC_SETFLAGS, &new) < 0)
		return -errno;
	return (int)(old & PROTECTING_FLAGS);
}
