/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/config/config_notify.h"

#include <stdlib.h>

#include "cluster/config/config_apply.h"

bool config_notify_is_used(const struct config *c)
{
	for (size_t i = 0; i < NR_NOTIFY_DOCUMENTS; i++)
		if (c->notify[i].revision)
			return true;
	return false;
}

int config_notify_copy(struct config *to, const struct config *from)
{
	int r = 0;

	for (size_t i = 0; i < NR_NOTIFY_DOCUMENTS; i++) {
		const char *text = from->notify[i].text;

		to->notify[i].text = text ? strdup(text) : NULL;
		if (text && !to->notify[i].text)
			r = -ENOMEM;
	}
	return r;
}

void config_notify_free(struct config *c)
{
	for (size_t i = 0; i < NR_NOTIFY_DOCUMENTS; i++)
		free(c->notify[i].text);
}

static int set_document(struct config_document *d, uint64_t revision, struct wire_blob bytes)
{
	char *text = NULL;

	if (bytes.len) {
		if (!revision || bytes.len > NOTIFY_DOCUMENT_MAX || memchr(bytes.p, 0, bytes.len))
			return -EINVAL;
		text = strndup(bytes.p, bytes.len);
		if (!text)
			return -ENOMEM;
	}
	free(d->text);
	*d = (struct config_document){ revision, text };
	return 0;
}

int apply_notify_set(struct config *c, const struct cmd_notify_set *cmd)
{
	if (c->level < CONFIG_NOTIFY_LEVEL)
		return -EOPNOTSUPP;
	if (cmd->document >= NR_NOTIFY_DOCUMENTS || !cmd->revision)
		return -EINVAL;
	if (c->notify[cmd->document].revision == cmd->revision)
		return 0;
	if (c->notify[cmd->document].revision != cmd->former)
		return -EAGAIN;
	return set_document(&c->notify[cmd->document], cmd->revision, cmd->text);
}

void config_notify_put(struct wire_writer *w, const struct config *c)
{
	for (size_t i = 0; i < NR_NOTIFY_DOCUMENTS; i++) {
		const char *text = c->notify[i].text ?: "";

		wire_put_u64(w, &c->notify[i].revision);
		wire_put_blob(w, &(struct wire_blob){ text, (uint32_t)strlen(text) });
	}
}

int config_notify_get(struct wire_reader *r, struct config *c)
{
	if (r->p == r->end)
		return 0;
	for (size_t i = 0; i < NR_NOTIFY_DOCUMENTS; i++) {
		struct wire_blob bytes;
		uint64_t revision;
		int e;

		if (c->level < CONFIG_NOTIFY_LEVEL || wire_get_u64(r, &revision) < 0 ||
		    wire_get_blob(r, &bytes) < 0)
			return -EBADMSG;
		e = set_document(&c->notify[i], revision, bytes);
		if (e < 0)
			return e == -ENOMEM ? e : -EBADMSG;
	}
	return config_notify_is_used(c) || r->p != r->end ? 0 : -EBADMSG;
}
