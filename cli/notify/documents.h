/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Changes the documents of cfs notify in the configuration. */
#ifndef CFS_CLI_NOTIFY_DOCUMENTS_H
#define CFS_CLI_NOTIFY_DOCUMENTS_H

#include "cli/lib/node.h"
#include "cli/status/notifications.h"

enum { NOTIFY_ASK_MS = 4000, NOTIFY_AFTER_DEFAULT_S = 60 };

/* For how long a problem must exist before it is reported. */
uint32_t notify_after_s(const struct config *c);
/*
 * Replaces the document that N's configuration has, and then waits a moment until N has a newer
 * one. 0 or -errno; -EAGAIN: somebody else has changed it first.
 */
int document_store(struct cli_node *n, enum notify_document which, const json_t *document);
/* Stores what CHANGE makes of the newest document, if it returns 0. Returns that, or -errno. */
int document_update(struct cli_node *n, enum notify_document which,
		    int (*change)(json_t *document, void *ctx), void *ctx);

#endif
