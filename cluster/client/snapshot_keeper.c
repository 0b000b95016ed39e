/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cluster/client/snapshot_keeper.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>

#include "cluster/client/node_client.h"
#include "cluster/client/primary_link.h"
#include "common/cleanup.h"
#include "wire/errors.h"
#include "wire/rpc/once.h"
#include "wire/snapshot.h"
#include "wire/tls/tls.h"

enum { ASK_MS = 4000, CLAIM_MS = 2000 };

static int refresh(void *client)
{
	struct node_client *c = client;
	const struct once_peer cfsd = { c->id.host, (uint16_t)(c->id.port + PORT_CLUSTER),
					config_key_of(c->config, c->id.id), c->id.other_hosts };
	_cleanup_free_ void *reply = NULL;
	const int r = once_call(&cfsd, 1, &c->self, c->tls, MSG_status, &(struct msg_status_req){},
				ASK_MS, &reply);
	const struct msg_status_rep *rep = reply;

	return r ?: config_decode(rep->config.p, rep->config.len, &c->config);
}

static int control(struct primary_link *l, struct msg_snapshot_control_req *req,
		   enum snapshot_action action)
{
	__attribute__((cleanup(wire_writer_release))) struct wire_writer reply = { 0 };

	req->action = (uint8_t)action;
	return primary_link_call(l, MSG_snapshot_control, req, &reply);
}

static int keep(struct primary_link *l, int sock)
{
	char name[32];
	struct msg_snapshot_control_req req = { .fs = l->fs,
						.name = name,
						.guid = primary_link_random(),
						.flags = SNAPSHOT_TEMPORARY |
							 SNAPSHOT_FOR_CHECKPOINT };
	int r;

	snprintf(name, sizeof(name), SNAPSHOT_TEMPORARY_PREFIX "%016" PRIx64, req.guid);
	r = control(l, &req, SNAPSHOT_CREATE);
	if (!r)
		r = dprintf(sock, "%s\n", name) < 0 ? -EPIPE : control(l, &req, SNAPSHOT_CLAIM);
	if (!r)
		r = dprintf(sock, "\n") < 0 ? -EPIPE : 0;
	while (!r && !poll(&(struct pollfd){ sock, POLLIN, 0 }, 1, CLAIM_MS))
		r = control(l, &req, SNAPSHOT_CLAIM);
	if (l->conn)
		control(l, &req, SNAPSHOT_REMOVE);
	return r;
}

int snapshot_keeper_run(const char *state_dir, const char *fs_name, int sock)
{
	struct node_client c = { .state_dir = state_dir };
	int r = node_client_load(&c) ?: node_client_recall(&c) ?: refresh(&c);
	const struct config_fs *fs = r ? NULL : config_fs_by_name(c.config, fs_name);

	if (fs) {
		struct primary_link l = { fs->id, &c.config, refresh, .ctx = &c };

		c.self.level = c.config->level;
		r = c.self.level < SNAPSHOT_LEVEL	  ? -EPROTONOSUPPORT :
		    primary_link_open(&l, &c.self, c.tls) ?:
							    keep(&l, sock);
		primary_link_close(&l);
	} else if (!r) {
		r = -ENOENT;
	}
	if (r)
		dprintf(sock, "%s\n",
			r == -EMLINK ? "it has too many snapshots" : wire_error_text(r));
	tls_identity_free(c.tls);
	config_unref(c.config);
	return r;
}
