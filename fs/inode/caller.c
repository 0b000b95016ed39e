/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The kernel's rules: inode_owner_or_capable(), chown_ok(), in_group_or_capable(), generic_permission(), check_sticky(). */
#include "fs/inode/caller.h"

#include <linux/capability.h>

#include "common/bytes.h"
#include "fs/inode/acl.h"
#include "wire/fileop.h"

/* One list of the proof. */
struct numbers {
	const uint8_t *p;
	uint32_t n;
};

enum { LIST_GROUPS, LIST_UIDS, LIST_GIDS, LIST_CHECKED };

/* Empty when the proof is, or does not hold what it says. */
static struct numbers list_of(const struct wire_cred *c, int which)
{
	const uint8_t *p = c->proof.p;
	size_t left = c->proof.len / 4;

	if (!left)
		return (struct numbers){ 0 };
	for (p += 4, left--; left; which--) {
		uint32_t n = get_le32(p);

		p += 4;
		left--;
		if (n > left)
			break;
		if (!which)
			return (struct numbers){ p, n };
		p += 4 * (size_t)n;
		left -= n;
	}
	return (struct numbers){ 0 };
}

static bool is_covered(const struct wire_cred *c, int which, uint32_t id)
{
	struct numbers ranges = list_of(c, which);

	for (uint32_t i = 0; i + 1 < ranges.n; i += 2) {
		uint32_t first = get_le32(ranges.p + 4 * (size_t)i), count = get_le32(ranges.p + 4 * (size_t)(i + 1));

		if (id >= first && id - first < count)
			return true;
	}
	return false;
}

static uint32_t word(const uint8_t *numbers, size_t i)
{
	return get_le32(numbers + 4 * i);
}

/* What the caller's kernel knew of IN, if that has the present owner and group; else NULL. */
static const uint8_t *checked_as(const struct wire_cred *c, const struct inode *in)
{
	struct numbers list = list_of(c, LIST_CHECKED);

	for (size_t i = 0; i + CHECKED_WORDS <= list.n; i += CHECKED_WORDS) {
		const uint8_t *seen = list.p + 4 * i;

		if (get_le64(seen) == in->ino)
			return word(seen, CHECKED_UID) == in->uid && word(seen, CHECKED_GID) == in->gid ? seen : NULL;
	}
	return NULL;
}

bool caller_kernel_knew_owner(const struct wire_cred *c, const struct inode *in)
{
	return checked_as(c, in);
}

static bool kernel_knew_mode(const struct wire_cred *c, const struct inode *in)
{
	const uint8_t *seen = checked_as(c, in);

	return seen && word(seen, CHECKED_MODE) == in->mode;
}

/* capable_wrt_inode_uidgid() */
static bool is_capable(const struct wire_cred *c, int cap, const struct inode *in)
{
	if (!c->uid)
		return true;
	return c->proof.len >= 4 && get_le32(c->proof.p) & 1u << cap && is_covered(c, LIST_UIDS, in->uid) &&
	       is_covered(c, LIST_GIDS, in->gid);
}

bool caller_is_member(const struct wire_cred *c, uint32_t gid)
{
	struct numbers groups = list_of(c, LIST_GROUPS);

	if (gid == c->gid)
		return true;
	for (uint32_t i = 0; i < groups.n; i++)
		if (get_le32(groups.p + 4 * (size_t)i) == gid)
			return true;
	return false;
}

bool caller_owns(const struct wire_cred *c, const struct inode *in)
{
	return c->uid == in->uid || is_capable(c, CAP_FOWNER, in);
}

bool caller_may_give(const struct wire_cred *c, const struct inode *in)
{
	return is_capable(c, CAP_CHOWN, in);
}

bool caller_may_protect(const struct wire_cred *c, const struct inode *in)
{
	return is_capable(c, CAP_LINUX_IMMUTABLE, in);
}

bool caller_in_group(const struct wire_cred *c, const struct inode *in)
{
	return caller_is_member(c, in->gid) || is_capable(c, CAP_FSETID, in);
}

/* As in the kernel, the owner goes by the mode, and so does everybody if the mask is empty. */
static bool goes_by_acl(const struct wire_cred *c, const struct inode *in)
{
	return inode_has(in, ATTR_ACL) && c->uid != in->uid && in->mode & S_IRWXG;
}

/* Did the kernel know everything that its check of IN's permissions depends on? */
static bool kernel_knew_rights(const struct fs_view *view, const struct wire_cred *c, const struct inode *in)
{
	VIEW_VALUE(acl);

	if (!kernel_knew_mode(c, in))
		return false;
	if (!goes_by_acl(c, in))
		return true;
	return !acl_load(view, in, &acl) &&
	       acl_digest((struct wire_blob){ acl.p, (uint32_t)acl.len }) == word(checked_as(c, in), CHECKED_ACL);
}

/* posix_acl_permission(). Without proof, the answer is yes only if no further group could change it. */
static bool acl_grants(const struct fs_view *view, const struct wire_cred *c, const struct inode *in, unsigned rights)
{
	bool within_mask = (in->mode >> 3 & rights) == rights, may_be_denied = false;
	VIEW_VALUE(acl);

	if (acl_load(view, in, &acl) < 0)
		return false;
	for (size_t i = 0; i < acl_nr_entries(&acl); i++) {
		struct acl_entry e = acl_entry(&acl, i);
		bool grants = within_mask && (e.rights & rights) == rights, is_member;

		if (e.tag == ACL_USER && e.id == c->uid)
			return grants;
		if (e.tag != ACL_GROUP_OBJ && e.tag != ACL_GROUP)
			continue;
		is_member = caller_is_member(c, e.tag == ACL_GROUP ? e.id : in->gid);
		if (is_member && grants)
			return true;
		may_be_denied |= !grants && (is_member || !c->proof.len);
	}
	return !may_be_denied && (in->mode & rights) == rights;
}

bool caller_may_write(const struct fs_view *view, const struct wire_cred *c, const struct inode *in)
{
	uint32_t bits = c->uid == in->uid ? S_IWUSR : caller_is_member(c, in->gid) ? S_IWGRP : S_IWOTH;

	if (kernel_knew_rights(view, c, in))
		return true;
	if (goes_by_acl(c, in))
		return is_capable(c, CAP_DAC_OVERRIDE, in) || acl_grants(view, c, in, ACL_WRITE);
	/* Without proof it may be in the group all the same, and the group may have less than others. */
	if (bits == S_IWOTH && !c->proof.len)
		bits |= S_IWGRP;
	return (in->mode & bits) == bits || is_capable(c, CAP_DAC_OVERRIDE, in);
}

/* RIGHT: ACL_READ or ACL_EXECUTE, which are also the bits of the mode for others. */
static bool may_search(const struct fs_view *view, const struct wire_cred *c, const struct inode *dir, uint16_t right)
{
	uint32_t bit = (uint32_t)right << (c->uid == dir->uid ? 6 : caller_is_member(c, dir->gid) ? 3 : 0);
	bool may = goes_by_acl(c, dir) ? acl_grants(view, c, dir, right) : dir->mode & bit;

	return may || is_capable(c, CAP_DAC_OVERRIDE, dir) || is_capable(c, CAP_DAC_READ_SEARCH, dir);
}

bool caller_may_enter(const struct fs_view *view, const struct wire_cred *c, const struct inode *dir)
{
	return may_search(view, c, dir, ACL_EXECUTE);
}

bool caller_may_list(const struct fs_view *view, const struct wire_cred *c, const struct inode *dir)
{
	return may_search(view, c, dir, ACL_READ);
}

bool caller_may_change_names(const struct fs_view *view, const struct wire_cred *c, const struct inode *dir)
{
	if (kernel_knew_rights(view, c, dir))
		return true;
	if (goes_by_acl(c, dir))
		return is_capable(c, CAP_DAC_OVERRIDE, dir) || acl_grants(view, c, dir, ACL_WRITE | ACL_EXECUTE);
	/* Without proof it may be in the group; its kernel has looked. This is for directories that were closed to it since. */
	if (!c->proof.len && c->uid != dir->uid && dir->mode & (S_IWGRP | S_IWOTH))
		return true;
	return caller_may_write(view, c, dir);
}

bool caller_may_remove(const struct wire_cred *c, const struct inode *dir, const struct inode *in)
{
	if (inode_has(dir, ATTR_PROTECTED) || inode_has(in, ATTR_PROTECTED))
		return false;
	if (kernel_knew_mode(c, dir) && caller_kernel_knew_owner(c, in))
		return true;
	return !(dir->mode & S_ISVTX) || c->uid == dir->uid || caller_owns(c, in);
}
