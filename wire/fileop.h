/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Values inside file operations that both ends share (the fields are in messages.def). Numbers are wire format. */
#ifndef CFS_WIRE_FILEOP_H
#define CFS_WIRE_FILEOP_H

#include <stdint.h>

struct wire_access;
struct wire_attr;
struct wire_blob;
struct wire_writer;

/* The first cluster level with ACLs, security.* attributes, the flags of chattr(1) and space beyond the end of a file. */
#define FILEOP_LEVEL_POSIX 8

/* The first level at which a getattr can bring the changes of names. */
#define FILEOP_LEVEL_NAME_LOG 9
/* The first level at which a write-back can be merged (write.clean), and every mount sends READ_RENEWED and WRITE_RENEWED. */
#define FILEOP_LEVEL_MERGE 9

/* The first level at which a mount repeats the changes that a fence has cut off. */
#define FILEOP_LEVEL_REAPPLY 11u
/* The first level at which a removed file stays while a kernel refers to it, and a ship may give back any number of inodes. */
#define FILEOP_LEVEL_REFERRED 11
/* The first level with touch_atimes. */
#define FILEOP_LEVEL_ATIMES 11
#define ACCESS_UNKNOWN UINT64_MAX

/* attr.flags. Below FILEOP_LEVEL_POSIX only the first is ever set. */
enum {
	ATTR_XATTRS = 1 << 0,	   /* It has extended attributes of any kind. */
	ATTR_CAPABILITY = 1 << 1,  /* It has security.capability. */
	ATTR_IMMUTABLE = 1 << 2,
	ATTR_APPEND_ONLY = 1 << 3,
	ATTR_PROTECTED = ATTR_IMMUTABLE | ATTR_APPEND_ONLY,
	ATTR_ACL = 1 << 7,	   /* It has an access ACL. */
	/* With ATTR_ACL, three bits from here on are the rights (rwx) that all entries but the owner's grant. */
	ATTR_ACL_COMMON_SHIFT = 4,
	ATTR_ACL_REMOVED = 1 << ATTR_ACL_COMMON_SHIFT, /* Without ATTR_ACL: it had one, which a kernel may still cache. */
	ATTR_ACL_BITS = ATTR_ACL | 7 << ATTR_ACL_COMMON_SHIFT,
};

/* setattr.valid */
enum {
	SETATTR_MODE = 1 << 0,
	SETATTR_UID = 1 << 1,
	SETATTR_GID = 1 << 2,
	SETATTR_SIZE = 1 << 3,
	SETATTR_ATIME = 1 << 4,
	SETATTR_MTIME = 1 << 5,
	SETATTR_ATIME_NOW = 1 << 6,
	SETATTR_MTIME_NOW = 1 << 7,
	SETATTR_KILL_PRIV = 1 << 8, /* clear suid/sgid as chown(2) and truncate(2) do */
	SETATTR_KEEP_CAPABILITY = 1 << 9, /* with a new owner; older servers ignore it */
};

/* create.flags */
enum {
	CREATE_EXCL = 1 << 0,
	CREATE_TMPFILE = 1 << 1, /* The file gets no name. Level 8. */
};
/* create.entry with CREATE_TMPFILE, which is also what the kernel calls such a file. An older server refuses this name. */
#define TMPFILE_ENTRY "/"

/*
 * cred.proof, le32 numbers: the caller's capabilities 0 to 31 (capability.h), then three lists, each behind its length:
 * its groups; the user ids, and the group ids, that it has these capabilities over, as pairs of first and count.
 * A fourth list may follow, which older servers ignore: the inodes as the caller's kernel had them when it allowed the
 * request. Each is CHECKED_WORDS numbers.
 */
enum { CHECKED_INO_LOW, CHECKED_INO_HIGH, CHECKED_UID, CHECKED_GID, CHECKED_MODE, CHECKED_ACL, CHECKED_WORDS };

/* open.flags: how the file may be used; decides nothing but cache tokens */
enum { OPEN_READ = 1 << 0, OPEN_WRITE = 1 << 1 };

/* write.flags */
enum {
	WRITE_APPEND = 1 << 0,
	WRITE_KILL_PRIV = 1 << 1,
	WRITE_STORE = 1 << 2, /* as READ_STORE */
	WRITE_MORE = 1 << 3,  /* other parts of the same record may follow: nobody's change shall come between (TOKEN_STORE) */
	WRITE_ROOT = 1 << 4,  /* by root, who may use the last part of the disk */
	WRITE_PAGES = 1 << 5, /* stored into mapped memory: what lies beyond the end is none of the file's */
	WRITE_RENEWED = 1 << 6,	  /* as READ_RENEWED */
	WRITE_ALL_CLEAN = 1 << 7, /* `clean` has the true earlier value of every byte */
	WRITE_AT_END = 1 << 8,	  /* it fails with ESPIPE unless the file ends at `off` */
};

/*
 * may_write.flags, besides WRITE_APPEND, from FILEOP_LEVEL_RUN on. TO_RUN turns the question round: may the file be executed?
 * -ETXTBSY: another mount has it open for writing, which that tells by answering program_runs with -EBUSY.
 */
enum { MAY_WRITE_TO_RUN = 1 << 8, MAY_WRITE_NO_WRITER = 1 << 9 /* with TO_RUN: the sender's mount has none */ };
#define FILEOP_LEVEL_RUN 9u

/* setxattr.flags, besides XATTR_* of setxattr(2): as WRITE_ROOT */
#define SETXATTR_ROOT (1u << 16)

/* read.flags */
enum {
	READ_STORE = 1 << 0,   /* the content goes into pages that processes may store into; TOKEN_STORE is wanted for them */
	READ_RENEWED = 1 << 1, /* the sender's kernel has no page of the file from before its last loss of TOKEN_STORE */
	READ_PARTS = 1 << 2,   /* the sender can fetch objects from data volumes itself */
	READ_AHEAD = 1 << 3,   /* it reads the file in order */
	READ_PATCHES = 1 << 4, /* with parts, `data` may have the bytes between them (fs/objects/patches.h) */
};

/* tokens and dir_tokens: what the client may cache until a revoke of the same bits */
enum {
	TOKEN_ATTR = 1 << 0,  /* attributes of the inode */
	TOKEN_DATA = 1 << 1,  /* content of the file */
	TOKEN_NAMES = 1 << 2, /* names of the directory, present and absent */
	TOKEN_STORE = 1 << 3, /* with DATA, which nobody else has then: stores through mappings, which nobody hears of */
	TOKEN_LISTING = 1 << 4, /* of a directory: attributes of the inodes in the readdir replies that brought it */
};

/* ship.flags */
enum {
	SHIP_LAST = 1 << 0,    /* the tenure ends with it; such a ship has only handovers */
	SHIP_GUESSED = 1 << 1, /* its handovers may name inodes that are not the tenure's: those do not count */
	SHIP_COMING = 1 << 2, /* no ship: it only says that the next one waits for its object */
};

/* handover.flags */
enum {
	HANDOVER_HELD = 1 << 0,	   /* the session has it open */
	HANDOVER_LINGERS = 1 << 1, /* it has no name, and somebody may be on the way to it */
	HANDOVER_GIVEN = 1 << 2,   /* it is not owned any more */
};

/* quota.type; and quota.id of the row that has what holds for all of a type that have nothing of their own */
enum quota_type { QUOTA_USER, QUOTA_GROUP, QUOTA_TREE };
#define QUOTA_TYPES 3
/* In messages this is added to the type of a user or group whose limit holds for the whole cluster. */
#define QUOTA_CLUSTER QUOTA_TYPES
#define QUOTA_WIRE_TYPES (QUOTA_CLUSTER + QUOTA_TREE)
/* This is the path of such a row while not all filesystems have heard of the limit. */
#define QUOTA_PENDING "pending"
#define QUOTA_DEFAULT 0xffffffffu
/* A limit that is none, even where there is one by default; as grace: the soft limit is not exceeded. */
#define QUOTA_UNLIMITED 0xffffffffffffffffu
/* Blocks have so many bytes. */
#define QUOTA_BLOCK 4096
/* quota_set.set: these bits for blocks, and shifted by QUOTA_SET_INODES for inodes */
enum { QUOTA_SET_SOFT = 1 << 0, QUOTA_SET_HARD = 1 << 1, QUOTA_SET_GRACE = 1 << 2, QUOTA_SET_INODES = 3, QUOTA_SET_ALL = 0x3f };

/* lock.flags */
enum {
	LOCK_WAIT = 1 << 0, /* until it can be had */
	LOCK_TEST = 1 << 1, /* only asks what stands against it */
};

/*
 * readdir.entries: a sequence of entries, each  le16 bytes of this entry (these two included), packed attr (types.def), NUL-ended name.
 * Entries carry attributes so that `ls -l` needs no further request. "." and ".." are not in it.
 *
 * Takes the next one off ENTRIES. 1; 0 at their end; -EBADMSG. The name is borrowed from them.
 */
int fileop_next_entry(struct wire_blob *entries, struct wire_attr *ret_attr, const char **ret_name);

/* getattr.names: a sequence of these, one for each change of the directory, in their order. */
struct name_change {
	const char *name;
	uint64_t ino; /* 0: the name was removed */
	uint32_t mode;
};

void fileop_put_name_change(struct wire_writer *w, const struct name_change *c);
/* As fileop_next_entry(). */
int fileop_next_name_change(struct wire_blob *names, struct name_change *ret_change);

/* The same for packed `access`. */
int fileop_next_access(struct wire_blob *accesses, struct wire_access *ret_access);

/* No single change writes more bytes of a file. */
#define CHANGE_BYTES_MAX (4 << 20)

/* A read or a write has at most so many bytes. */
#define FILE_IO_MAX (1u << 20)

#endif
