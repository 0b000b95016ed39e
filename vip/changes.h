/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What cfs-vipd has changed in the kernel, and how to undo it. A change is written to a file before
 * it is made, so a later process can undo it after a crash.
 *
 * In each pass the daemon names every change that it still wants. The others are then undone.
 */
#ifndef CFS_VIP_CHANGES_H
#define CFS_VIP_CHANGES_H

#include <stdbool.h>

#include "common/net/rtnl.h"
#include "common/net/ruleset.h"
#include "common/text.h"
#include "vip/ipvs.h"

#define CHANGES_DIR "/run/cfs"
#define CHANGES_FILE "vip.changes" /* exists while there is something to undo */

enum change_kind {
	CHANGE_SYSCTL, /* a path below /proc/sys/net */
	CHANGE_ADDRESS, /* an address on lo */
	CHANGE_TABLE, /* the name of a netdev table of nftables */
	CHANGE_IPVS, /* as from ipvs_key_format() */
	CHANGE_RETURN_ROUTE, /* "FAMILY SERVICE", as numbers */
	CHANGE_LINK, /* the name of a link */
};

struct kernel {
	struct rtnl *routes, *netfilter;
	struct ruleset *ruleset; /* NULL: the kernel has no nftables */
	struct ipvs *ipvs; /* NULL: it has no IPVS, or the module is not loaded yet */
	int diag;
};

enum { CHANGE_OBJECT_MAX = 96 };

struct change {
	enum change_kind kind;
	int old_value;
	char object[CHANGE_OBJECT_MAX];
	bool is_wanted, has_failed;
};

struct changes {
	struct kernel *kernel;
	struct change *v;
	size_t nr;
};

/* Waits for an earlier process to end, and takes over its changes. 0, -EBUSY or -errno. */
int changes_open(struct kernel *kernel, struct changes **ret_changes);
/* 1: the change is new, and the caller may now make it; 0: it was known; or -errno. */
int changes_want(struct changes *ch, enum change_kind kind, const char *object);
bool changes_have(const struct changes *ch, enum change_kind kind, const char *object);
/* Wants a setting to be at least (or, if VALUE is 0, exactly) VALUE, and sets it. 0 or -errno. */
int changes_want_sysctl(struct changes *ch, const char *path, int value);
/* Undoes, the newest first, what was not wanted since the last call. Returns how many failed. */
unsigned changes_sweep(struct changes *ch);

/* The parts of changes_open() and changes_sweep() that use neither the file nor the kernel. */
int changes_parse(struct changes *ch, struct text file);
/* False: the change is still there, and the next sweep tries again. */
typedef bool (*change_undo_fn)(struct kernel *k, struct change *c);
unsigned changes_undo_unwanted(struct changes *ch, change_undo_fn undo_one);

/* The number in /proc/sys/net/PATH, or -errno. */
int sysctl_read(const char *path);

#endif
