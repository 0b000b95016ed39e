/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a caller may do to an inode as it is now.
 *
 * The kernel of the caller's node has checked the caller's rights, with groups, capabilities and all, but against the
 * inode it last saw, or was last told of: for a descriptor that may be long ago. What hangs on an inode's owner and is
 * not to be had back is therefore decided once more in the step that changes it.
 *
 * Usually the caller's ids are enough to say yes. When they are not, the answer is an error, the client sends the
 * request again with proof of the caller's groups and capabilities, and then the answer is final.
 *
 * The kernel may have checked credentials that nobody else can see, as overlayfs does with its mounter's. So the proof
 * also says what the kernel knew of the inodes. Where that is still true, the kernel's decision stands.
 */
#ifndef CFS_FS_CALLER_H
#define CFS_FS_CALLER_H

#include "fs/inode/inode.h"

/* The kernel has allowed the request, and knew IN's present owner and group. */
bool caller_kernel_knew_owner(const struct wire_cred *c, const struct inode *in);
/* Its owner, or as good as that (CAP_FOWNER). */
bool caller_owns(const struct wire_cred *c, const struct inode *in);
/* May give it to another user (CAP_CHOWN). */
bool caller_may_give(const struct wire_cred *c, const struct inode *in);
/* Is in the inode's group, or as good as that (CAP_FSETID): may have set-group-ID files of it. */
bool caller_in_group(const struct wire_cred *c, const struct inode *in);
/* May set and clear its flags immutable and append-only (CAP_LINUX_IMMUTABLE). */
bool caller_may_protect(const struct wire_cred *c, const struct inode *in);
/* Is one of the caller's groups GID? */
bool caller_is_member(const struct wire_cred *c, uint32_t gid);
/* May go through DIR; with proof, for nobody else has looked. */
bool caller_may_enter(const struct fs_view *view, const struct wire_cred *c, const struct inode *dir);
/* May read the names in DIR; with proof. */
bool caller_may_list(const struct fs_view *view, const struct wire_cred *c, const struct inode *dir);
/* Has write permission by the mode or the ACL, or CAP_DAC_OVERRIDE. */
bool caller_may_write(const struct fs_view *view, const struct wire_cred *c, const struct inode *in);
/* May make and remove names in DIR. */
bool caller_may_change_names(const struct fs_view *view, const struct wire_cred *c, const struct inode *dir);
/* May remove or replace IN's name in DIR, as far as that hangs on the sticky bit and the flags of chattr(1). The permission to
   write DIR does not. */
bool caller_may_remove(const struct wire_cred *c, const struct inode *dir, const struct inode *in);

#endif
