/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cfsd/fence.h"

#include <inttypes.h>

#include "cfsd/handover.h"
#include "cfsd/reply.h"
#include "common/log.h"

enum { SESSIONS_OF_CONN_MAX = 64 };

static void detach(struct volume *v, uint64_t session, enum tenure_mount how)
{
	tenure_note(&v->serving->tenures, session, how);
	token_detach_session(v->serving->tokens, session, volume_now_ms(v));
	reply_refuse(v, WAIT_LOCK, session);
	lock_detach(v->serving->locks, session, volume_now_ms(v));
	handover_tell(v, (struct move_event){ .type = MOVE_EV_GONE, .session = session });
}

void fence_session(struct volume *v, uint64_t session, const char *what)
{
	log_warn("fs", "%s: session %016" PRIx64 " did not %s: fenced", v->name, session, what);
	session_fence(v->serving->sessions, session, volume_now_ms(v));
	detach(v, session, TENURE_FENCED);
}

void fence_connection(struct volume *v, struct rpc_conn *conn)
{
	uint64_t ids[SESSIONS_OF_CONN_MAX];

	for (size_t n = sessions_of_conn(v->serving->sessions, conn, ids, SESSIONS_OF_CONN_MAX); n > 0; n--)
		detach(v, ids[n - 1], TENURE_AWAY);
	session_detach(v->serving->sessions, conn, volume_now_ms(v));
}
