/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keys of the metadata store. docs/design/disk.md says what is behind each; a new kind of key is a letter here, a KEY_ macro, and
 * its line there. Numbers are big-endian so that iteration is in numeric order.
 */
#ifndef CFS_FS_META_KEY_H
#define CFS_FS_META_KEY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
	META_DENTRY = 'D',  /* D parent:be64 name */
	META_INODE = 'I',   /* I ino:be64 */
	META_CONTENT = 'F', /* F ino:be64            contents of a small file */
	META_TARGET = 'T',  /* T ino:be64            target of a symbolic link */
	META_XATTR = 'X',   /* X ino:be64 name */
	META_JUNCTION = 'J', /* J fs:be64            the directory at which that filesystem appears */
	META_ORPHAN = 'O',  /* O ino:be64            unlinked, still open */
	META_LOCK = 'L',    /* L ino:be64 session:be64    may hold locks of it */
	META_MAPPED = 'M',  /* M ino:be64            a session may store into it without a word */
	META_LATE = 'P',    /* P ino:be64 session:be64    is away with pages of it that others may have overtaken */
	META_REPLY = 'R',   /* R session:be64 slot:be32   (value: the session part's) */
	META_SESSION = 'C', /* C session:be64             (value: the session part's) */
	META_TENURE = 'U',  /* U session:be64             (value: cfsd/clients/tenure_io.c) */
	META_SYSTEM = 'S',  /* S text */
	META_QUOTA = 'Q',   /* Q type:u8 id:be32           usage and limits */
	META_POOL = 'A',    /* A type:u8 id:be32           a limit in the whole cluster, and its shares */
	META_PROMISE = 'G', /* G session:be64 type:u8 id:be32   what a session may use without asking */
	META_HOLE = 'E',    /* E ino:be64 end:be64   blocks of a file that have nothing in them */
	META_WALK = 'W',    /* W ino:be64            what is in the directory may have another tree's number */
	META_UNDO = 'N',    /* N log:be64 seq:be64   a record of an undo log; seq 0 is its header */
	META_CLAIM = 'K',   /* K ino:be64            an undo log has records of the inode */
	META_CONFLICT = 'k', /* k ino:be64           it keeps changes that conflict with another node's */
	META_JOURNAL = '!',  /* !                    never stored: a mount's note of the call behind a change */
	META_VERSION = 'Y', /* Y key 0 snapshot:be32  what a snapshot reads instead of that key */
	META_VERSION_INDEX = 'y', /* y snapshot:be32 ino:be64 letter rest   there is such a version */
	META_SAVED_BLOCKS = 'b',  /* b ino:be64 index:be32   only within the two above */
	META_PENDING = 'p',	  /* p shadow:be64 block:be32   saved blocks that may not be durable */
	META_MAP = 'n',		  /* n ino:be64            the backing file has a map (fs/objects/map.h) */
	META_MAP_ROW = 'm',	  /* m ino:be64 end:be64   where a range of it is */
	META_MAP_BYTES = 'i',	  /* i ino:be64 end:be64   the bytes of an inline row */
	META_MAP_CUT = 'c',	  /* c ino:be64            the map has rows that are still to be dropped */
	META_OBJECT = 'o',	  /* o writer:be64 number:be64 */
	META_GARBAGE = 'g',	  /* g writer:be64 number:be64 copy:be64   an object that is to be deleted */
	META_PLACE = 'u',	  /* u place:be64          the bytes of all objects there */
	META_REMOVED = 'Z', /* Z ino:be64            its data is to be removed; of one copy, not transferred */
	META_TRIMMED = 'H', /* H ino:be64            parts of its data are to go; of one copy, not transferred */
	META_REWRITTEN = 'V', /* V ino:be64 lsn:be64 off:be64   such a part was written again; of one copy, not transferred */
};

#define META_LIVE_KEY_MAX (1 + 8 + 255)
#define META_KEY_MAX (META_LIVE_KEY_MAX + 6) /* as a version */

struct meta_key {
	size_t len;
	uint8_t b[META_KEY_MAX + 1]; /* meta_key_behind() needs one more */
};

/* Each is a pointer to a key that lasts until the end of the enclosing block. A name has at most 255 bytes. */
#define KEY_DENTRY(parent, name) meta_key_add_name(KEY_OF(META_DENTRY, parent), name)
#define KEY_XATTR(ino, name) meta_key_add_name(KEY_OF(META_XATTR, ino), name)
#define KEY_INODE(ino) KEY_OF(META_INODE, ino)
#define KEY_CONTENT(ino) KEY_OF(META_CONTENT, ino)
#define KEY_TARGET(ino) KEY_OF(META_TARGET, ino)
#define KEY_ORPHAN(ino) KEY_OF(META_ORPHAN, ino)
#define KEY_REMOVED(ino) KEY_OF(META_REMOVED, ino)
#define KEY_MAPPED(ino) KEY_OF(META_MAPPED, ino)
#define KEY_WALK(ino) KEY_OF(META_WALK, ino)
#define KEY_UNDO(log, seq) meta_key_add(KEY_OF(META_UNDO, log), seq, 8)
#define KEY_CLAIM(ino) KEY_OF(META_CLAIM, ino)
#define KEY_CONFLICT(ino) KEY_OF(META_CONFLICT, ino)
#define KEY_TRIMMED(ino) KEY_OF(META_TRIMMED, ino)
#define KEY_REWRITTEN(ino, lsn, off) meta_key_add(meta_key_add(KEY_OF(META_REWRITTEN, ino), lsn, 8), off, 8)
#define KEY_HOLE(ino, end) meta_key_add(KEY_OF(META_HOLE, ino), end, 8)
#define KEY_LOCK(ino, session) meta_key_add(KEY_OF(META_LOCK, ino), session, 8)
#define KEY_LATE(ino, session) meta_key_add(KEY_OF(META_LATE, ino), session, 8)
#define KEY_JUNCTION(fs) KEY_OF(META_JUNCTION, fs)
#define KEY_SESSION(session) KEY_OF(META_SESSION, session)
#define KEY_TENURE(session) KEY_OF(META_TENURE, session)
#define KEY_REPLY(session, slot) meta_key_add(KEY_OF(META_REPLY, session), slot, 4)
#define KEY_QUOTA(type, id) meta_key_add(meta_key_add(KEY_KIND(META_QUOTA), type, 1), id, 4)
#define KEY_POOL(type, id) meta_key_add(meta_key_add(KEY_KIND(META_POOL), type, 1), id, 4)
#define KEY_PROMISE(session, type, id) meta_key_add(meta_key_add(KEY_OF(META_PROMISE, session), type, 1), id, 4)
/* A key that only one replica has; KIND is a letter. No inode has the number behind its letter V (cfsd/store/store_length.c). */
#define LENGTHS_NUMBER UINT64_MAX
#define KEY_LOCAL(kind, ino) meta_key_add(meta_key_add(KEY_OF(META_REWRITTEN, LENGTHS_NUMBER), kind, 1), ino, 8)
/* WHAT: see fs/kv/store_keys.h and cfsd/store/copy_state.c. */
#define KEY_SYSTEM(what) meta_key_add_name(KEY_KIND(META_SYSTEM), what)

#define KEY_KIND(kind) (&(struct meta_key){ 1, { kind } })
#define KEY_OF(kind, number) meta_key_add(KEY_KIND(kind), number, 8)
/* These append to K and return it. */
struct meta_key *meta_key_add(struct meta_key *k, uint64_t number, size_t bytes);
struct meta_key *meta_key_add_name(struct meta_key *k, const char *name);
/* It becomes the smallest key that is larger. */
struct meta_key *meta_key_behind(struct meta_key *k);

/* The inode that a key is a part of, as a name is of its directory; 0: it is of another kind. */
uint64_t meta_key_inode(const void *key, size_t klen);
bool meta_key_is_system(const void *key, size_t klen, const char *what);
/* As memcmp(), in the order of the store. */
int meta_key_compare(const void *a, size_t alen, const void *b, size_t blen);

/* The number behind the letter KIND (inode, session, parent); false when the key is of another kind or too short. */
bool meta_key_number(const void *key, size_t klen, char kind, uint64_t *ret_number);
/* The name behind the number of a D or X key, not NUL-ended. Call after meta_key_number(). */
const char *meta_key_name(const void *key, size_t klen, size_t *ret_len);
/* The session of an L or P key. */
bool meta_key_lock_session(const void *key, size_t klen, uint64_t *ret_session);
/* Type and id of a Q key; false when it is none. */
bool meta_key_quota_id(const void *key, size_t klen, unsigned *ret_type, uint32_t *ret_id);
/* The same of a G key. */
bool meta_key_promised_id(const void *key, size_t klen, unsigned *ret_type, uint32_t *ret_id);
/* The slot of an R key. */
bool meta_key_slot(const void *key, size_t klen, uint32_t *ret_slot);

#endif
