/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What a row of ops.def says about an operation. The server and the mount ask here, so neither has to know operations by their
 * numbers. Both answers come from the messages alone and borrow from them. An inode number of 0 means "none".
 */
#ifndef CFS_FS_OP_ROW_H
#define CFS_FS_OP_ROW_H

#include "wire/fileop.h"
#include "wire/message.h"

enum { OP_INODES_MAX = 2, OP_NAMES_MAX = 2, OP_CONFLICTS_MAX = 4, OP_GRANTS_MAX = 3 };

/*
 * Other clients must give up TOKENS (TOKEN_*) of the inode before the operation runs. WANTS are those that it is granted in its
 * turn (reads, parts of a record): it keeps behind requests that came before it and wait for these to go.
 */
struct op_conflict {
	uint64_t ino;
	uint32_t tokens, wants;
};

/* A name that the operation changes. It conflicts with the directory, and with the inode that loses the name. */
struct op_name {
	uint64_t parent;
	const char *entry;
	enum op_name_use {
		OP_NAME_NEW,
		OP_NAME_IF_FREE, /* the operation changes nothing when the name is taken */
		OP_NAME_GOES,	 /* it changes nothing when there is no such name */
		OP_NAME_REPLACED,
	} use;
};

struct op_bytes {
	uint64_t ino, off, len;
};

/* A bit in a field of the request. */
struct op_flag {
	const uint32_t *field; /* NULL: it has none */
	uint32_t bit;
};

/* Who makes the answer. */
enum op_by {
	OP_BY_VIEW,   /* op_execute(), at once */
	OP_BY_SYNC,   /* the same, but it goes out when `syncs` is durable */
	OP_BY_WORKER, /* op_execute() on another thread: it reads much and changes nothing */
	OP_BY_LOCKS,  /* whoever decides about locks */
};

/* What is known before the operation runs. */
struct op_needs {
	enum op_by by;
	struct op_conflict inodes[OP_INODES_MAX];
	struct op_name names[OP_NAMES_MAX];
	uint64_t room;		      /* bytes it takes at most (room.h) */
	bool root;		      /* it may take them from root's part */
	bool quota;		      /* it may use more quota, and is refused at a limit */
	bool remote;		      /* a mount cannot answer it, whatever it owns (own.h) */
	bool whole;		      /* it reads or limits all inodes, so nobody may own any */
	bool lists;		      /* its reply tells of inodes that the request does not name */
	bool tells_space;	      /* its reply says how large the filesystem is, and how much is free */
	bool restated;		      /* it changes the session's holds or locks, which every session_open states anew */
	bool local;		      /* it only reads: keys of single inodes, whoever owns them, and `bytes`; so any thread may run it */
	bool of_snapshot;	      /* it can also run on a snapshot */
	bool of_data_volume;	      /* it runs only on a data volume, which has no sessions */
	bool reads_saved_blocks;      /* it may read old blocks that were copied for a snapshot */
	bool shared;		      /* processes of the caller's node may be on their way to the inode that loses its name */
	bool under_locks;	      /* it must fail when its mount has lost the locks of one of `inodes` */
	struct op_bytes bytes;	      /* contents that it reads or, if it is a change, may destroy */
	bool expendable;	      /* no fsync has to cover this change, or report its loss */
	bool cuts;		      /* the file ends at bytes.off afterwards */
	bool resizes;		      /* that file may get another size */
	bool carries;		      /* the request carries those bytes */
	bool pages;		      /* a kernel writes those bytes back from mapped memory */
	bool merges;		      /* it can tell for each of them whether another has changed it (op_env.is_late) */
	bool renewed;		      /* the sender has no old pages of that file (cfsd/core/late.h) */
	struct op_flag renewal;	      /* where the request says that */
	bool makes_file;	      /* it may make an inode, other than a junction */
	bool sets_attr;		      /* it sets an inode's mode, owner, size or times */
	bool changes_xattr;	      /* it sets or removes an extended attribute */
	bool sets_xattr;
	bool may_drop_sgid;	      /* a new file or ACL loses set-group-ID unless the caller is in the group */
	uint64_t closes;	      /* the session holds this inode once less afterwards */
	uint64_t rewrites;	      /* it fails with ETXTBSY if another mount runs this file */
	uint64_t syncs;		      /* with OP_BY_SYNC; 0 stands for the whole filesystem */
	const struct wire_cred *cred; /* after EPERM or EACCES it is worth asking again with a proof in here */
	const struct wire_blob *extents; /* changes of backing files that a mount has acknowledged already */
	const struct wire_undo_tag *undo; /* NULL: no undo log can record this change */
	const struct wire_blob *reapply;	  /* NULL: a mount cannot repeat this change after a fence; empty: it does not now */
	const struct wire_conflict *conflict; /* It reports this one. */
	const struct msg_undo_revert_req *reverts; /* Only that log tells what it changes, so its sender's caches are revoked too. */
};

/* The reply may bring WANT for the inode; what is really granted is written to its field TOKENS. */
struct op_grant {
	uint32_t *tokens;
	uint64_t ino;
	uint32_t want;
};

/* What is known when it has succeeded. */
struct op_outcome {
	struct op_grant grants[OP_GRANTS_MAX]; /* unused ones are last, and have no field */
	const struct wire_blob *listed;	       /* entries for which the first grant may also bring TOKEN_LISTING */
	uint64_t opens;			       /* the session holds this inode once more; of a change, the reply alone says so */
	uint64_t told;			       /* a name led the caller to this inode, so he may come by its number next */
	struct op_bytes bytes;		       /* what it really wrote, where the request could not say */
	const struct wire_attr *file;	       /* the file of op_needs.bytes after a change */
	const struct wire_attr *dir;	       /* the directory after it has made or removed op_needs.names[0], and no other name */
	const struct wire_attr *made;	       /* what that name leads to; NULL: it is removed */
	struct {
		uint64_t from; /* not 0: with TOKEN_NAMES, the reply may tell the changes of DIR from this count on */
		const struct wire_attr *dir;
		struct wire_blob *field;
	} names;
	uint64_t syncs;			       /* as op_needs.syncs, where the request could not say */
	const struct wire_blob *parts;	       /* of objects, which the caller will read */
	bool idle;			       /* it changed nothing after all */
	bool misfit;			       /* the reply cannot be one to this request */
	uint64_t touched[2];		       /* files whose names or extended attributes it changed */
};

/* Room for any request, and for any reply. */
union op_request {
	struct wire_ophdr h; /* the first field of all of them */
#define OP(name, ...) struct msg_##name##_req name;
#include "fs/ops/ops.def"
#undef OP
};
union op_reply {
#define OP(name, ...) struct msg_##name##_rep name;
#include "fs/ops/ops.def"
#undef OP
};

struct op_name_field {
	uint64_t *dir; /* NULL: it has no such name */
	const char **entry;
};

/* A row of fs/reapply/reapply.def. The pointers lead into the request, so that it can be aimed at a conflict file. */
struct op_reapply {
	enum op_reapply_kind { OP_MAKES_NAME = 1, OP_RENAMES, OP_EXCHANGES, OP_REMOVES, OP_CHANGES_DATA, OP_CHANGES_ATTR } kind;
	const struct wire_cred *cred;
	struct op_name_field old_name, new_name;
	bool is_nameless;    /* Its new file gets no name. */
	uint64_t *ino;	     /* of a change that concerns no name */
	bool goes_by_rights; /* Another node's write is no reason to leave it out. */
	uint32_t *flags, data_flags; /* A conflict file gets only these of them. */
	struct msg_write_req *write;
	const struct msg_copy_range_req *copy;
	/* These need the reply. The first three are those of a reapply_guard. */
	uint64_t made, named, new_named, loses_name;
};

/* Does it change the filesystem? Then it needs a slot, happens exactly once, and is replicated. */
bool op_is_change(enum msg_type type);
/* Both give zeros for a message that has no row. */
struct op_needs op_needs(enum msg_type type, const void *req);
struct op_outcome op_outcome(enum msg_type type, const void *req, const void *rep);
/* The same. REP may be NULL. */
struct op_reapply op_reapply(enum msg_type type, const void *req, const void *rep);

#endif
