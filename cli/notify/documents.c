/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/notify/documents.h"

#include <errno.h>
#include <string.h>

#include "cli/lib/ask.h"
#include "common/cleanup.h"

enum { TRIES = 20, PAUSE_MS = 50 };

uint32_t notify_after_s(const struct config *c)
{
	json_auto_t *settings = notify_document(c, NOTIFY_SETTINGS);

	return (uint32_t)field_count(settings, "after") ?: NOTIFY_AFTER_DEFAULT_S;
}

int document_store(struct cli_node *n, enum notify_document which, const json_t *document)
{
	_cleanup_free_ char *text = json_object_size(document) ?
					    json_dumps(document, JSON_COMPACT) :
					    strdup("");
	struct cmd_notify_set cmd = { (uint8_t)which, n->config->notify[which].revision };
	int r = text ? uv_random(NULL, NULL, &cmd.revision, sizeof(cmd.revision), 0, NULL) :
		       -ENOMEM;

	if (r < 0)
		return r;
	cmd.revision |= 1;
	cmd.text = (struct wire_blob){ text, (uint32_t)strlen(text) };
	r = cli_order(n, CMD_notify_set, &cmd);
	for (int i = 0; (!r || r == -EAGAIN) && i < TRIES; i++) {
		if (cli_refresh(n, NOTIFY_ASK_MS) < 0 ||
		    n->config->notify[which].revision != cmd.former)
			break;
		uv_sleep(PAUSE_MS);
	}
	return r;
}

int document_update(struct cli_node *n, enum notify_document which,
		    int (*change)(json_t *document, void *ctx), void *ctx)
{
	int r = -EAGAIN;

	for (int i = 0; r == -EAGAIN && i < TRIES; i++) {
		json_auto_t *document = notify_document(n->config, which);

		r = change(document, ctx) ?: document_store(n, which, document);
	}
	return r;
}
