/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "backup/acl_text.h"

#include <errno.h>
#include <grp.h>
#include <linux/posix_acl_xattr.h>
#include <pwd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"
#include "fs/inode/acl.h"

enum { HEADER_LEN = 4, ENTRY_LEN = 8 };

static const struct {
	const char *word;
	uint16_t tag, named_tag;
} kinds[] = {
	{ "user", ACL_USER_OBJ, ACL_USER },
	{ "group", ACL_GROUP_OBJ, ACL_GROUP },
	{ "mask", ACL_MASK, 0 },
	{ "other", ACL_OTHER, 0 },
};

static void entry_to_text(const uint8_t *entry, struct wire_writer *out)
{
	const uint16_t tag = get_le16(entry), rights = get_le16(entry + 2);

	for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
		if (tag == kinds[i].tag)
			text_printf(out, "%s:", kinds[i].word);
		else if (tag == kinds[i].named_tag)
			text_printf(out, "%s:%u", kinds[i].word, get_le32(entry + 4));
	text_printf(out, ":%c%c%c\n", rights & ACL_READ ? 'r' : '-', rights & ACL_WRITE ? 'w' : '-',
		    rights & ACL_EXECUTE ? 'x' : '-');
}

int acl_to_text(const void *value, size_t len, struct wire_writer *out)
{
	for (size_t at = HEADER_LEN; at + ENTRY_LEN <= len; at += ENTRY_LEN)
		entry_to_text((const uint8_t *)value + at, out);
	return out->err;
}

static void put_header(struct wire_writer *out)
{
	uint8_t bytes[HEADER_LEN];

	put_le32(bytes, POSIX_ACL_XATTR_VERSION);
	wire_put_bytes(out, bytes, sizeof(bytes));
}

static int put_entry(struct wire_writer *out, uint16_t tag, uint32_t rights, uint32_t id)
{
	uint8_t bytes[ENTRY_LEN];

	put_le16(bytes, tag);
	put_le16(bytes + 2, (uint16_t)(rights & 7));
	put_le32(bytes + 4, id);
	return wire_put_bytes(out, bytes, sizeof(bytes));
}

int acl_of_mode(uint32_t mode, struct wire_writer *out)
{
	put_header(out);
	put_entry(out, ACL_USER_OBJ, mode >> 6, UINT32_MAX);
	put_entry(out, ACL_GROUP_OBJ, mode >> 3, UINT32_MAX);
	return put_entry(out, ACL_OTHER, mode, UINT32_MAX);
}

static int find_id(uint16_t tag, char *name, uint32_t *ret_id)
{
	const struct passwd *user;
	const struct group *group;
	uint64_t id;

	if (!input_number(input_of(name), 0, UINT32_MAX - 1, &id)) {
		*ret_id = (uint32_t)id;
		return 0;
	}
	unescape(name);
	user = tag == ACL_USER ? getpwnam(name) : NULL;
	group = tag == ACL_GROUP ? getgrnam(name) : NULL;
	if (!user && !group)
		return -ESRCH;
	*ret_id = user ? user->pw_uid : group->gr_gid;
	return 0;
}

/* KIND:NAME:RIGHTS. star and libarchive append :ID to an entry with a name. */
static int entry_from_text(char *text, struct wire_writer *out)
{
	const char *word = strsep(&text, ":");
	char *name = strsep(&text, ":");
	const char *letters = strsep(&text, ":");
	uint32_t id = UINT32_MAX, rights;
	size_t i = 0;
	int r;

	while (i < ARRAY_LEN(kinds) && strcmp(word, kinds[i].word) != 0)
		i++;
	if (i == ARRAY_LEN(kinds) || !letters || (*name && !kinds[i].named_tag))
		return -EINVAL;
	rights = (strchr(letters, 'r') ? ACL_READ : 0) | (strchr(letters, 'w') ? ACL_WRITE : 0) |
		 (strchr(letters, 'x') ? ACL_EXECUTE : 0);
	r = *name ? find_id(kinds[i].named_tag, text ?: name, &id) : 0;
	return r < 0 ? r : put_entry(out, *name ? kinds[i].named_tag : kinds[i].tag, rights, id);
}

/* The order that the kernel requires. */
static int by_tag_and_id(const void *pa, const void *pb)
{
	const uint8_t *a = pa, *b = pb;

	if (get_le16(a) != get_le16(b))
		return get_le16(a) - get_le16(b);
	return (get_le32(a + 4) > get_le32(b + 4)) - (get_le32(a + 4) < get_le32(b + 4));
}

int acl_from_text(struct text text, struct wire_writer *out)
{
	_cleanup_free_ char *copy = strndup(text.p, text_len(text));
	const size_t first = out->len + HEADER_LEN;
	char *rest = copy;
	int r;

	put_header(out);
	r = copy ? out->err : -ENOMEM;
	while (!r && rest) {
		char *entry = strsep(&rest, ",\n");

		entry[strcspn(entry, "\t #")] = '\0';
		r = *entry ? entry_from_text(entry, out) : 0;
	}
	if (!r)
		qsort(out->buf + first, (out->len - first) / ENTRY_LEN, ENTRY_LEN, by_tag_and_id);
	return r;
}
