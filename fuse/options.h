/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The command line of mount.fuse.cfs, as mount(8) gives it to helpers: SOURCE DIR [-sfnv] [-o options]. */
#ifndef CFS_FUSE_OPTIONS_H
#define CFS_FUSE_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "cluster/config/config.h"
#include "fs/snapshot/table.h"
#include "wire/rdma_mode.h"

/* Whether the kernel evaluates ACLs. */
enum options_acl { OPTIONS_ACL_BY_LEVEL, OPTIONS_ACL_ALWAYS, OPTIONS_ACL_NEVER };

struct options {
	char fs[CONFIG_NAME_MAX];    /* to be mounted alone; empty: all */
	char snapshot[SNAPSHOT_NAME_MAX + 1]; /* of that filesystem; empty: the live files */
	const char *source, *dir;    /* of argv */
	char *state_dir, *log;	     /* owned; NULL: not given */
	char *security;		     /* owned; the SELinux options, each after a comma; or NULL */
	char *fixed;		     /* likewise, the options that a remount cannot change */
	unsigned long flags;	     /* MS_* */
	uint64_t soft_ms;	     /* 0: hard */
	uint64_t timeo_ms;	     /* 0: not given. It is soft_ms of a soft mount in the end. */
	unsigned int retry_s;	     /* with has_retry: how long the command waits for the cluster */
	bool has_retry;
	bool no_syncfs; /* The mount has no loop device, and does not hear of sync(2) and syncfs(2) (syncdev.h). */
	enum options_acl acl;
	enum rdma_mode rdma;
	bool ack_copies, inode32, long_cache;
	bool remount, foreground, fake, sloppy, help, version;
	bool can_take_over; /* A daemon asks whether this program could serve its mount. */
};

/* 0, or -EINVAL and what is wrong in ERROR (ERROR_LEN bytes). */
int options_parse(struct options *o, int argc, char **argv, char *error, unsigned int error_len);
/* Shall reads update access times? */
bool options_update_atime(const struct options *o);
/* If SOURCE has the form HOST:/PATH, as for NFS, the path; else NULL. */
const char *options_source_path(const char *source);
void options_release(struct options *o);
extern const char options_usage[];

#endif
