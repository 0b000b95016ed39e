/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the files of the state machine share, nobody else. */
#ifndef CFS_CLUSTER_CONFIG_APPLY_H
#define CFS_CLUSTER_CONFIG_APPLY_H

#include <errno.h>
#include <string.h>

#include "cluster/config/config.h"

#define CMD(number, name, fields) int apply_##name(struct config *c, const struct cmd_##name *cmd);
#include "cluster/config/commands.def"
#undef CMD

/* A name that fits, is not empty, and can stand in a path and in a terminal. */
static inline bool apply_name_is_good(const char *s, size_t size)
{
	size_t len = strlen(s);

	if (!len || len >= size || s[0] == '.' || s[0] == '-')
		return false;
	for (; *s; s++)
		if ((unsigned char)*s <= ' ' || *s == '/' || *s == 0x7f)
			return false;
	return true;
}

static inline int get_flag(struct wire_reader *r, bool *ret)
{
	uint8_t v;
	int e = wire_get_u8(r, &v);

	if (e < 0 || v > 1)
		return -EBADMSG;
	*ret = v;
	return 0;
}

static inline int get_long_text(struct wire_reader *r, char *ret, size_t size)
{
	const char *s;

	return wire_get_str(r, &s) < 0 || !memccpy(ret, s, 0, size) ? -EBADMSG : 0;
}

/* NEW becomes a filesystem with the next id, unless it is there already. Results: as of fs_make. */
int apply_add_fs(struct config *c, const char *name, const char *parent, struct config_fs *new);
/* NODE, which is not in sync, is no member any more. */
void apply_remove_fs(struct config *c, uint32_t id);
bool apply_has_volume_ids(const struct config *c, size_t nr);
/* NEW has its members, its server and its settings. Returns its id, or -ENOMEM. */
int apply_add_volume(struct config *c, struct config_fs new);
/* NODE has been away, so its shard volumes are unchecked. */
void apply_doubt_shards(struct config *c, uint32_t node);
void apply_take_out(struct config_fs *fs, uint32_t node);

#endif
