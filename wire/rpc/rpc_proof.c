/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A connection outlasts the key that it was made with, if the peer proves that it has the new one.
 * Otherwise each new key would take replicas out of sync and end moves. Loop thread only.
 */
#include <errno.h>
#include <openssl/sha.h>

#include "wire/rpc/rpc_internal.h"
#include "wire/tls/tls_signer.h"

enum { PROOF_MS = 3000 };

#define PREFIX "CFS key proof"

/* It is valid for one end of one connection, so it can neither be passed on nor sent back. */
struct statement {
	char prefix[sizeof(PREFIX)];
	uint8_t by_dialler;
	uint8_t binding[32];
};

static struct wire_blob state(const struct rpc_conn *conn, bool by_dialler, struct statement *s)
{
	*s = (struct statement){ PREFIX, by_dialler };
	memcpy(s->binding, conn->binding, sizeof(s->binding));
	return (struct wire_blob){ s, sizeof(*s) };
}

void rpc_serve_key_prove(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	struct msg_key_prove_rep rep = { 0 };
	struct tls_signer *signer = NULL;
	struct statement s;
	int r = conn->has_binding ? tls_signer_new(conn->rpc->tls, &signer) : -ENOKEY;

	(void)ctx, (void)msg;
	if (!r)
		r = tls_signer_sign(signer, state(conn, conn->dialled, &s), &rep.key,
				    &rep.signature);
	rpc_reply(rq, r, &rep);
	tls_signer_free(signer);
}

static void take_key(struct rpc_conn *conn, const struct msg_key_prove_rep *rep)
{
	struct tls_signer *signer = NULL;
	struct statement s;
	uint8_t key[32];

	if (tls_signer_new(conn->rpc->tls, &signer) == 0 && SHA256(rep->key.p, rep->key.len, key) &&
	    tls_signer_verify(signer, state(conn, !conn->dialled, &s), key, rep->key,
			      rep->signature)) {
		memcpy(conn->peer.key, key, sizeof(key));
		conn->peer.former.nr = 0;
	}
	tls_signer_free(signer);
}

static void answered(void *ctx, int status, const void *rep)
{
	struct rpc_conn *conn = ctx;
	int r;

	conn->awaits_proof = false;
	if (conn->state != CONN_UP || conn->err)
		return;
	if (!status)
		take_key(conn, rep);
	r = rpc_conn_ask_gate(conn, conn->peer.node_id);
	if (r < 0)
		rpc_conn_fail(conn, r);
}

bool rpc_ask_for_proof(struct rpc_conn *conn)
{
	if (conn->has_binding && !conn->awaits_proof)
		conn->awaits_proof = rpc_call(conn, MSG_key_prove, &(struct msg_key_prove_req){},
					      PROOF_MS, answered, conn) == 0;
	return conn->awaits_proof;
}
