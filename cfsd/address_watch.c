/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/address_watch.h"

#include <errno.h>
#include <string.h>

#include "cluster/identity/own_address.h"
#include "common/log.h"

enum { LOOK_MS = 5000 };

static void tell_why_not(const struct node_identity *id, int err)
{
	if (err == -EADDRNOTAVAIL)
		log_warn("cfsd",
			 "the address %s is missing, and no single address of this machine "
			 "replaces it: if it has changed, run cfs up --address NEW",
			 id->host);
	else if (err == -EOPNOTSUPP)
		log_warn("cfsd",
			 "the address %s is missing, and cannot change below cluster level %u: "
			 "give it back to this machine, and run cfs upgrade",
			 id->host, CONFIG_NODE_CHANGE_LEVEL);
	else if (err == -EEXIST)
		log_error("cfsd",
			  "node %s is running on another machine, at %s, so this one is a copy "
			  "and does not start",
			  id->name, id->host);
	else
		log_error("cfsd", "cannot replace the missing address %s: %s", id->host,
			  strerror(-err));
}

int address_replace(const char *state_dir, struct node_identity *id, bool tells)
{
	_cleanup_config_ const struct config *c = NULL;
	int r = node_identity_load(state_dir, id);
	const struct node_identity old = *id;
	struct node_address to;

	if (!r && !own_address_is_incomplete(id))
		return 0;
	config_recall(state_dir, id, &c);
	if (!r)
		r = c ? own_address_find_successor(c, id, &to) : -ENOMEM;
	if (!r)
		r = own_address_change(state_dir, c, id, &to);
	if (!r)
		log_warn("cfsd", "the address %s is gone: node %s takes %s instead",
			 HOSTS_TEXT(&old), id->name, HOSTS_TEXT(id));
	else if (tells)
		tell_why_not(id, r);
	return r;
}

static void look(uv_timer_t *t)
{
	struct address_watch *w = t->data;
	const struct cfsd *d = w->cfsd;
	struct node_address to;
	int r;

	w->missing_ms = own_address_is_incomplete(&d->id) ? w->missing_ms + LOOK_MS : 0;
	if (w->missing_ms < ADDRESS_PATIENCE_MS || !d->config)
		return;
	r = d->config->level < CONFIG_NODE_CHANGE_LEVEL ?
		    -EOPNOTSUPP :
		    own_address_find_successor(d->config, &d->id, &to);
	if (!r) {
		uv_timer_stop(t);
		w->replaced(w->cfsd);
	} else if (w->missing_ms == ADDRESS_PATIENCE_MS && own_address_is_missing(&d->id)) {
		tell_why_not(&d->id, r);
	}
}

void address_watch_init(struct address_watch *w, struct cfsd *cfsd,
			void (*replaced)(struct cfsd *cfsd))
{
	*w = (struct address_watch){ .cfsd = cfsd, .replaced = replaced, .timer.data = w };
	uv_timer_init(&cfsd->loop, &w->timer);
	uv_timer_start(&w->timer, look, LOOK_MS, LOOK_MS);
}

void address_watch_release(struct address_watch *w)
{
	uv_close((uv_handle_t *)&w->timer, NULL);
}
