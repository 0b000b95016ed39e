/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/recovery/remote_keys.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/lib/ask.h"
#include "common/clock.h"
#include "fs/snapshot/versions.h"

enum { ASK_MS = 10000, FAILOVER_MS = 5000, PAUSE_MS = 200 };
enum { FIRST_PAGE_BYTES = 16 << 10, PAGE_BYTES = 1 << 20 };

struct remote_scan {
	struct remote_keys *keys;
	struct meta_key from, after;
	struct msg_read_keys_rep *page;
	size_t at;
};

static int ask_primary(struct remote_scan *s, uint32_t max_bytes)
{
	const struct config *c = s->keys->node->config;
	const struct config_fs *fs = config_fs_by_id(c, s->keys->fs);
	const struct config_node *primary = fs ? config_node_by_id(c, fs->server) : NULL;
	const struct msg_read_keys_req req = {
		s->keys->fs, fs ? fs->epoch : 0, { s->after.b, (uint32_t)s->after.len }, max_bytes
	};

	if (!primary || primary->state != NODE_UP)
		return -EHOSTDOWN;
	return cli_ask_node(s->keys->node, primary, PORT_FILES, MSG_read_keys, &req, ASK_MS,
			    (void *)&s->page);
}

static int next_page(struct remote_scan *s)
{
	const uint32_t max_bytes = s->page ? PAGE_BYTES : FIRST_PAGE_BYTES;
	const uint64_t until_ms = monotonic_ms() + (s->keys->has_waited ? 0 : FAILOVER_MS);
	int r;

	free(TAKE_PTR(s->page));
	s->at = 0;
	while ((r = ask_primary(s, max_bytes)) < 0 && monotonic_ms() < until_ms) {
		uv_sleep(PAUSE_MS);
		cli_refresh(s->keys->node, ASK_MS);
	}
	s->keys->has_waited |= r < 0;
	return !r && !s->page->items.len && !s->page->eof ? -EBADMSG : r;
}

/* A page begins behind a key, so the scan starts at a prefix of FROM and skips some. */
static int iter_new(void *keys, const struct meta_key *from, struct meta_iter **ret_it)
{
	struct remote_scan *s = malloc(sizeof(*s));

	if (!s)
		return -ENOMEM;
	*s = (struct remote_scan){ keys, *from, *from };
	s->after.len -= from->len > 1;
	*ret_it = (struct meta_iter *)s;
	return 0;
}

static int iter_next(struct meta_iter *it, const void **ret_key, size_t *ret_klen,
		     const void **ret_val, size_t *ret_vlen)
{
	struct remote_scan *s = (struct remote_scan *)it;
	struct batch_item k = { 0 };

	do {
		int r = !s->page || (s->at == s->page->items.len && !s->page->eof) ? next_page(s) :
										     0;

		if (!r)
			r = batch_next(s->page->items.p, s->page->items.len, &s->at, &k);
		if (r <= 0)
			return r;
		if (!k.val || k.klen > META_KEY_MAX)
			return -EBADMSG;
		s->after = meta_key_copy(k.key, k.klen);
	} while (meta_key_compare(k.key, k.klen, s->from.b, s->from.len) < 0);
	*ret_key = k.key;
	*ret_klen = k.klen;
	*ret_val = k.val;
	*ret_vlen = k.vlen;
	return 1;
}

static void iter_free(struct meta_iter *it)
{
	free(((struct remote_scan *)it)->page);
	free(it);
}

static int get(void *keys, const struct meta_key *k, void **ret_val, size_t *ret_vlen)
{
	VIEW_SCAN(s, &((struct remote_keys *)keys)->view, k, VIEW_TO_END);
	void *val;

	if (!view_next(&s) || meta_key_compare(s.at.key, s.at.klen, k->b, k->len))
		return s.err ?: -ENOENT;
	val = malloc(s.at.vlen + 1);
	if (!val)
		return -ENOMEM;
	*ret_val = memcpy(val, s.at.val, s.at.vlen);
	*ret_vlen = s.at.vlen;
	return 0;
}

void remote_keys_init(struct remote_keys *keys, struct cli_node *n, uint32_t fs)
{
	keys->view = (struct fs_view){ .keys = keys,
				       .has_maps = true,
				       .get = get,
				       .iter_new = iter_new,
				       .iter_next = iter_next,
				       .iter_free = iter_free };
	keys->node = n;
	keys->fs = fs;
}
