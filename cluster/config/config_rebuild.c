/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/config/config_rebuild.h"

#include <errno.h>

#include "cluster/config/config_apply.h"

uint32_t config_rebuild_after_s(const struct config *c)
{
	if (c->level < CONFIG_REBUILD_LEVEL)
		return CONFIG_REBUILD_NEVER;
	return c->rebuild_after_s ?: CONFIG_REBUILD_DEFAULT_S;
}

int apply_rebuild_after(struct config *c, const struct cmd_rebuild_after *cmd)
{
	if (c->level < CONFIG_REBUILD_LEVEL)
		return -EOPNOTSUPP;
	c->rebuild_after_s = cmd->seconds;
	return 0;
}

void config_rebuild_put(struct wire_writer *w, const struct config *c)
{
	wire_put_u32(w, &c->rebuild_after_s);
}

int config_rebuild_get(struct wire_reader *r, struct config *c)
{
	if (r->p == r->end)
		return 0;
	if (wire_get_u32(r, &c->rebuild_after_s) < 0)
		return -EBADMSG;
	return !c->rebuild_after_s && r->p == r->end ? -EBADMSG : 0;
}
