/* SPDX-License-Identifier: GPL-2.0-or-later */
/* ACLs and file capabilities as the server, or a mount with a delegation, applies them. */
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "common/bytes.h"
#include "fs/inode/acl.h"
#include "fs/inode/xattr.h"
#include "tests/lib/fs_fixture.h"

enum { OWNER = 1000, GROUP = 100, ALICE = 1001, TEAM = 200, BANNED = 300, STRANGER = 1002 };

static struct fs_fixture fx;
static uint64_t dir, file;
static uint8_t acl_bytes[2 * ACL_BYTES_MAX];

#define ACL(...) \
	encode((const struct acl_entry[]){ __VA_ARGS__ }, \
	       sizeof((const struct acl_entry[]){ __VA_ARGS__ }) / sizeof(struct acl_entry))
#define ENTRY(tag, rights) { ACL_##tag, rights, UINT32_MAX }
#define NAMED(tag, id, rights) { ACL_##tag, rights, id }
/* Alice may do everything that MASK allows, and the owning group may read. */
#define WITH_ALICE(owner, mask, other) \
	ACL(ENTRY(USER_OBJ, owner), NAMED(USER, ALICE, 7), ENTRY(GROUP_OBJ, 4), ENTRY(MASK, mask), \
	    ENTRY(OTHER, other))

/* The bytes last until the next call. */
static struct wire_blob encode(const struct acl_entry *entries, size_t nr)
{
	put_le32(acl_bytes, 2);
	for (size_t i = 0; i < nr; i++) {
		put_le16(acl_bytes + 4 + 8 * i, entries[i].tag);
		put_le16(acl_bytes + 6 + 8 * i, entries[i].rights);
		put_le32(acl_bytes + 8 + 8 * i, entries[i].id);
	}
	return (struct wire_blob){ acl_bytes, (uint32_t)(4 + 8 * nr) };
}

static struct wire_cred user(uint32_t uid)
{
	return (struct wire_cred){ .uid = uid, .gid = uid };
}

/* It has no capabilities, and GID as a supplementary group. */
static struct wire_cred proven(uint32_t uid, uint32_t gid)
{
	static uint8_t proof[20];

	put_le32(proof + 4, 1);
	put_le32(proof + 8, gid);
	return (struct wire_cred){ uid, uid, { proof, sizeof(proof) } };
}

static struct wire_attr make(uint64_t parent, const char *name, uint32_t mode, uint32_t umask)
{
	struct msg_mknod_rep rep;

	cr_assert_eq(FS_RUN(&fx, mknod, &rep, .cred = { OWNER, GROUP }, .parent = parent,
			    .entry = name, .mode = mode & ~umask, .umasked = mode & umask),
		     0);
	return rep.attr;
}

static struct wire_attr attr_of(uint64_t ino)
{
	struct msg_getattr_rep rep;

	cr_assert_eq(FS_RUN(&fx, getattr, &rep, .ino = ino), 0);
	return rep.attr;
}

static void change_mode(uint64_t ino, uint32_t mode)
{
	struct msg_setattr_rep rep;

	cr_assert_eq(FS_RUN(&fx, setattr, &rep, .ino = ino, .valid = SETATTR_MODE, .mode = mode),
		     0);
}

static int set_as(struct wire_cred cred, uint64_t ino, const char *name, struct wire_blob value)
{
	struct msg_setxattr_rep rep;

	return FS_RUN(&fx, setxattr, &rep, .cred = cred, .ino = ino, .attr_name = name,
		      .value = value);
}

static int set(uint64_t ino, const char *name, struct wire_blob value)
{
	return set_as(user(OWNER), ino, name, value);
}

static int remove_as(uint32_t uid, uint64_t ino, const char *name)
{
	struct msg_removexattr_rep rep;

	return FS_RUN(&fx, removexattr, &rep, .cred = user(uid), .ino = ino, .attr_name = name);
}

static bool has(uint64_t ino, const char *name, struct wire_blob value)
{
	struct msg_getxattr_rep rep;

	return !FS_RUN(&fx, getxattr, &rep, .ino = ino, .attr_name = name) &&
	       rep.value.len == value.len && memcmp(rep.value.p, value.p, value.len) == 0;
}

static int get(uint64_t ino, const char *name)
{
	struct msg_getxattr_rep rep;

	return FS_RUN(&fx, getxattr, &rep, .ino = ino, .attr_name = name);
}

static int try_create(struct wire_cred cred)
{
	struct msg_create_rep rep;

	return FS_RUN(&fx, create, &rep, .cred = cred, .parent = dir, .entry = "new", .mode = 0600);
}

static void setup(void)
{
	fs_fixture_init(&fx, 64 << 20);
	fx.level = FILEOP_LEVEL_POSIX;
	change_mode(INODE_ROOT, 0777);
	dir = make(INODE_ROOT, "d", S_IFDIR | 0700, 0).ino;
	file = make(INODE_ROOT, "f", S_IFREG | 0600, 0).ino;
}

static void teardown(void)
{
	fs_fixture_check_standby(&fx);
	fs_fixture_check_keys(&fx);
	fs_fixture_release(&fx);
}

TestSuite(op_acl, .init = setup, .fini = teardown);

Test(op_acl, needs_the_level)
{
	fx.level = LEVEL_FIRST;
	cr_assert_eq(set(file, ACL_ACCESS_NAME, WITH_ALICE(6, 6, 0)), -EOPNOTSUPP);
	cr_assert_eq(set(dir, ACL_DEFAULT_NAME, WITH_ALICE(6, 6, 0)), -EOPNOTSUPP);
	cr_assert_eq(set(file, XATTR_CAPABILITY, (struct wire_blob){ "x", 1 }), -EOPNOTSUPP);
}

Test(op_acl, and_the_mode_follow_each_other)
{
	cr_assert_eq(set(file, ACL_ACCESS_NAME, WITH_ALICE(7, 6, 4)), 0);
	cr_assert_eq(attr_of(file).mode, S_IFREG | 0764);
	cr_assert_eq(attr_of(file).flags, ATTR_XATTRS | ATTR_ACL | 4 << ATTR_ACL_COMMON_SHIFT);
	change_mode(file, 0510);
	cr_assert(has(file, ACL_ACCESS_NAME, WITH_ALICE(5, 1, 0)));
	cr_assert_eq(attr_of(file).flags, ATTR_XATTRS | ATTR_ACL);
	cr_assert_eq(set(file, ACL_ACCESS_NAME,
			 ACL(ENTRY(USER_OBJ, 6), ENTRY(GROUP_OBJ, 4), ENTRY(OTHER, 1))),
		     0);
	cr_assert_eq(attr_of(file).mode, S_IFREG | 0641);
	cr_assert_eq(attr_of(file).flags, ATTR_ACL_REMOVED);
	cr_assert_eq(get(file, ACL_ACCESS_NAME), -ENODATA);
}

Test(op_acl, invalid_ones_are_refused)
{
	struct acl_entry many[512] = { ENTRY(USER_OBJ, 6) };
	struct wire_blob cut = WITH_ALICE(6, 6, 0);

	while (cut.len--)
		cr_assert_eq(set(file, ACL_ACCESS_NAME, cut), -EINVAL, "%u bytes", cut.len);
	cr_assert_eq(set(file, ACL_ACCESS_NAME, WITH_ALICE(8, 6, 0)), -EINVAL);
	cr_assert_eq(set(file, ACL_ACCESS_NAME,
			 ACL(ENTRY(USER_OBJ, 6), NAMED(USER, ALICE, 4), ENTRY(GROUP_OBJ, 4),
			     ENTRY(OTHER, 0))),
		     -EINVAL, "it has no mask");
	cr_assert_eq(set(file, ACL_ACCESS_NAME,
			 ACL(ENTRY(GROUP_OBJ, 6), ENTRY(USER_OBJ, 4), ENTRY(OTHER, 0))),
		     -EINVAL);
	cr_assert_eq(set(file, ACL_DEFAULT_NAME, WITH_ALICE(6, 6, 0)), -EACCES);
	cr_assert_eq(set(file, ACL_ACCESS_NAME, encode(many, ARRAY_LEN(many))), -E2BIG);
}

Test(op_acl, only_the_owner_changes_one)
{
	cr_assert_eq(set(file, ACL_ACCESS_NAME, WITH_ALICE(6, 6, 0)), 0);
	cr_assert_eq(set_as(user(ALICE), file, ACL_ACCESS_NAME, WITH_ALICE(7, 7, 7)), -EPERM);
	cr_assert_eq(remove_as(ALICE, file, ACL_ACCESS_NAME), -EPERM);
	cr_assert_eq(remove_as(OWNER, file, ACL_ACCESS_NAME), 0);
	cr_assert_eq(remove_as(OWNER, file, ACL_ACCESS_NAME), 0);
	cr_assert_eq(attr_of(file).mode, S_IFREG | 0660);
}

Test(op_acl, set_group_id_stays_only_for_a_member)
{
	change_mode(file, 02750);
	cr_assert_eq(set(file, ACL_ACCESS_NAME, WITH_ALICE(7, 5, 0)), -EPERM, "it asks for proof");
	cr_assert_eq(set_as(proven(OWNER, GROUP), file, ACL_ACCESS_NAME, WITH_ALICE(7, 5, 0)), 0);
	cr_assert_eq(attr_of(file).mode, S_IFREG | 02750);
	cr_assert_eq(set_as(proven(OWNER, TEAM), file, ACL_ACCESS_NAME, WITH_ALICE(7, 5, 0)), 0);
	cr_assert_eq(attr_of(file).mode, S_IFREG | 0750);
}

Test(op_acl, a_default_acl_replaces_the_umask)
{
	struct wire_attr f, sub;

	cr_assert_eq(make(dir, "before", S_IFREG | 0666, 077).mode, S_IFREG | 0600);
	cr_assert_eq(set(dir, ACL_DEFAULT_NAME, WITH_ALICE(7, 7, 1)), 0);
	f = make(dir, "f", S_IFREG | 0666, 077);
	cr_assert_eq(f.mode, S_IFREG | 0660);
	cr_assert(has(f.ino, ACL_ACCESS_NAME, WITH_ALICE(6, 6, 0)));
	cr_assert_eq(get(f.ino, ACL_DEFAULT_NAME), -ENODATA);
	sub = make(dir, "sub", S_IFDIR | 0751, 077);
	cr_assert(has(sub.ino, ACL_ACCESS_NAME, WITH_ALICE(7, 5, 1)));
	cr_assert(has(sub.ino, ACL_DEFAULT_NAME, WITH_ALICE(7, 7, 1)));
}

Test(op_acl, decides_who_changes_names)
{
	cr_assert_eq(set(dir, ACL_ACCESS_NAME,
			 ACL(ENTRY(USER_OBJ, 7), NAMED(USER, ALICE, 7), ENTRY(GROUP_OBJ, 5),
			     NAMED(GROUP, TEAM, 7), ENTRY(MASK, 7), ENTRY(OTHER, 5))),
		     0);
	cr_assert_eq(try_create((struct wire_cred){ STRANGER, GROUP }), -EACCES);
	cr_assert_eq(try_create(proven(STRANGER, GROUP)), -EACCES);
	cr_assert_eq(try_create(user(STRANGER)), -EACCES);
	cr_assert_eq(try_create(proven(STRANGER, TEAM)), 0);
	cr_assert_eq(try_create(user(ALICE)), 0);
	change_mode(dir, 0757);
	cr_assert_eq(try_create(user(ALICE)), -EACCES, "the mask limits a named user");
}

Test(op_acl, a_group_can_have_less_than_others)
{
	cr_assert_eq(set(dir, ACL_ACCESS_NAME,
			 ACL(ENTRY(USER_OBJ, 7), ENTRY(GROUP_OBJ, 7), NAMED(GROUP, BANNED, 0),
			     ENTRY(MASK, 7), ENTRY(OTHER, 7))),
		     0);
	cr_assert_eq(try_create(user(STRANGER)), -EACCES, "it asks for proof");
	cr_assert_eq(try_create(proven(STRANGER, BANNED)), -EACCES);
	cr_assert_eq(try_create(proven(STRANGER, TEAM)), 0);
}

static void give_capability(void)
{
	cr_assert_eq(set(file, XATTR_CAPABILITY, (struct wire_blob){ "caps", 4 }), 0);
	cr_assert(attr_of(file).flags & ATTR_CAPABILITY);
}

#define DROPS_CAPABILITY(op, ...) \
	do { \
		struct msg_##op##_rep rep; \
		give_capability(); \
		cr_assert_eq(FS_RUN(&fx, op, &rep, .ino = file, __VA_ARGS__), 0); \
		cr_assert_eq(get(file, XATTR_CAPABILITY), -ENODATA, #op); \
		cr_assert_eq(rep.attr.flags, ATTR_XATTRS); \
	} while (0)

Test(op_acl, changes_of_contents_or_owner_remove_capabilities)
{
	const struct wire_blob label = { "label", 5 };

	cr_assert_eq(set(file, "security.selinux", label), 0);
	DROPS_CAPABILITY(write, .data = { "abc", 3 });
	DROPS_CAPABILITY(setattr, .valid = SETATTR_SIZE, .size = 2);
	DROPS_CAPABILITY(setattr, .valid = SETATTR_UID, .uid = OWNER);
	DROPS_CAPABILITY(setattr, .valid = SETATTR_GID, .gid = TEAM);
	DROPS_CAPABILITY(fallocate, .len = 10);
	DROPS_CAPABILITY(copy_range, .from = file, .off = 100, .len = 2);
	give_capability();
	change_mode(file, 0755);
	cr_assert_eq(get(file, XATTR_CAPABILITY), 0);
	cr_assert(has(file, "security.selinux", label));
}
