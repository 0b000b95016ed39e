/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Configurations in tests. */
#ifndef CFS_TESTS_CONFIGS_H
#define CFS_TESTS_CONFIGS_H

#include <string.h>

#include "cluster/config/config.h"
#include "common/cleanup.h"

static inline bool configs_are_equal(const struct config *a, const struct config *b)
{
	_cleanup_free_ void *x = NULL, *y = NULL;
	size_t xlen, ylen;

	return !config_encode(a, &x, &xlen) && !config_encode(b, &y, &ylen) && xlen == ylen && !memcmp(x, y, xlen);
}

static inline int configs_apply(struct config *c, enum config_cmd type, const void *cmd)
{
	struct wire_writer w;
	int r;

	wire_writer_init(&w);
	r = config_cmd_encode(&w, type, cmd);
	if (!r)
		r = config_apply(c, w.buf, w.len, c->version + 1);
	wire_writer_release(&w);
	return r;
}

/* What node_join says to one whose key is not known, with a token that exists for this moment only. */
static inline int configs_join(struct config *c, const char *name, const char *host, uint16_t port)
{
	static const uint8_t token[32] = "for this moment", no_key[32];
	struct config_token *t = &c->tokens[c->nr_tokens++];
	int r;

	*t = (struct config_token){ .expires = 1 };
	memcpy(t->sha256, token, sizeof(token));
	r = configs_apply(c, CMD_node_join, &(struct cmd_node_join){ name, host, port, { token, 32 }, { no_key, 32 }, 0 });
	c->nr_tokens--;
	return r;
}

#endif
