/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One question to the cluster thread of this node, or when it does not answer of another. */
#ifndef CFS_CLI_ASK_H
#define CFS_CLI_ASK_H

#include <stdbool.h>

#include "cli/lib/node.h"
#include "wire/rpc/once.h"

/* As once_call(), to NODE and nobody else at its address. RET_REP is the address of a pointer to the reply, or NULL. */
int cli_ask_node(const struct cli_node *n, const struct config_node *node, unsigned port_offset, enum msg_type type,
		 const void *req, uint32_t timeout_ms, void *ret_rep);
/* As once_call(), in silence. The reply is free()d by the caller. SELF_TOO: this node is asked, too. */
int cli_ask_as(const struct cli_node *n, bool self_too, enum msg_type type, const void *req, uint32_t timeout_ms,
	       void **ret_rep);
/* Has the cluster carry out CMD, a struct cmd_<name> of TYPE. Its result, which is not negative, or -errno, in silence. */
int cli_order(const struct cli_node *n, enum config_cmd type, const void *cmd);
/* As cli_ask_as(), of the file service of any node, this one first. */
int cli_ask_files(const struct cli_node *n, enum msg_type type, const void *req, uint32_t timeout_ms, void **ret_rep);
/*
 * The configuration as it is now, into SLOT. 1: who answered hears from the quorum; 0: it does not; or -errno. ret_leader (may be
 * NULL): as in the message `status`.
 */
int cli_ask_config(const struct cli_node *n, uint32_t timeout_ms, const struct config **slot, uint32_t *ret_leader);
/* The same into N, whose old configuration becomes invalid. 0, -EHOSTUNREACH without a quorum, or -errno, in silence. */
int cli_refresh(struct cli_node *n, uint32_t timeout_ms);
/* cli_node_load() and cli_refresh(); says on stderr why not. N must be released either way. */
int cli_connect(const char *verb, struct cli_node *n, uint32_t timeout_ms);
/* Says on stderr why a question was not answered, or that it was refused. */
void cli_explain(const char *verb, const struct cli_node *n, int err);

#endif
