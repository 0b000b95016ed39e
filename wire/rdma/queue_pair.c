/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/rdma/queue_pair.h"

#ifdef HAVE_RDMA

#include <errno.h>
#include <fcntl.h>
#include <infiniband/verbs.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/random.h>
#include <unistd.h>

#include "common/bytes.h"

enum {
	ACK_TIMEOUT = 14, /* 4.096 us << 14 = 67 ms; ConnectX adapters wait up to 540 ms instead */
	RETRIES = 7,
	HOP_LIMIT = 64,
	PSN_MASK = 0xffffff,
};

struct queue_pair {
	struct rdma_queue_pair base; /* first */
	struct rdma_host *host;
	struct rdma_port port;
	struct ibv_pd *pd;
	struct ibv_mr *mr;
	struct ibv_comp_channel *channel;
	struct ibv_cq *cq;
	struct ibv_qp *qp;
};

/* ---- work requests ---- */

static struct ibv_sge segment(const struct queue_pair *q, unsigned buffer, size_t len)
{
	return (struct ibv_sge){ (uintptr_t)(q->base.memory + (size_t)buffer * RDMA_BUFFER_SIZE),
				 (uint32_t)len, q->mr->lkey };
}

static int post_send(void *ctx, unsigned buffer, size_t len)
{
	struct queue_pair *q = ctx;
	struct ibv_sge sge = segment(q, buffer, len);
	struct ibv_send_wr *bad, wr = { .wr_id = buffer,
					.sg_list = &sge,
					.num_sge = 1,
					.opcode = IBV_WR_SEND,
					.send_flags = IBV_SEND_SIGNALED };

	return ibv_post_send(q->qp, &wr, &bad) ? -EIO : 0;
}

static int post_receive(void *ctx, unsigned buffer)
{
	struct queue_pair *q = ctx;
	struct ibv_sge sge = segment(q, buffer, RDMA_BUFFER_SIZE);
	struct ibv_recv_wr *bad, wr = { .wr_id = buffer, .sg_list = &sge, .num_sge = 1 };

	return ibv_post_recv(q->qp, &wr, &bad) ? -EIO : 0;
}

static int arm(struct rdma_queue_pair *base)
{
	struct queue_pair *q = (struct queue_pair *)base;
	struct ibv_cq *cq;
	void *cq_context;

	if (ibv_get_cq_event(q->channel, &cq, &cq_context) == 0)
		ibv_ack_cq_events(cq, 1);
	else if (errno != EAGAIN && errno != EINTR)
		return -EIO;
	return ibv_req_notify_cq(q->cq, 0) ? -EIO : 0;
}

static int poll_completions(struct rdma_queue_pair *base, struct rdma_completion ret[RDMA_BUFFERS])
{
	struct queue_pair *q = (struct queue_pair *)base;
	struct ibv_wc wc[RDMA_BUFFERS];
	int nr = ibv_poll_cq(q->cq, RDMA_BUFFERS, wc), i;

	for (i = 0; i < nr && wc[i].status == IBV_WC_SUCCESS; i++)
		ret[i] = (struct rdma_completion){ (unsigned)wc[i].wr_id, wc[i].byte_len };
	return i == nr ? nr : -EIO;
}

/* ---- connecting ---- */

/* With a global route also on InfiniBand, where virtual functions require one. */
static struct ibv_ah_attr path_to(const struct queue_pair *q, const struct wire_rdma_address *peer)
{
	struct ibv_ah_attr path = {
		.grh = { .sgid_index = q->port.gid_index, .hop_limit = HOP_LIMIT },
		.dlid = peer->lid,
		.is_global = 1,
		.port_num = q->port.number,
	};

	put_le64(path.grh.dgid.raw, peer->gid_prefix);
	put_le64(path.grh.dgid.raw + 8, peer->gid_interface);
	return path;
}

/* rnr_retry stays 0: the credits rule out a send without a buffer, so that is a failure. */
static int connect_to(struct rdma_queue_pair *base, const struct wire_rdma_address *peer)
{
	struct queue_pair *q = (struct queue_pair *)base;
	struct ibv_qp_attr receive = { .qp_state = IBV_QPS_RTR,
				       .path_mtu = (enum ibv_mtu)MIN(base->address.mtu, peer->mtu),
				       .dest_qp_num = peer->qpn,
				       .rq_psn = peer->psn & PSN_MASK,
				       .ah_attr = path_to(q, peer) };
	struct ibv_qp_attr send = { .qp_state = IBV_QPS_RTS,
				    .sq_psn = base->address.psn,
				    .timeout = ACK_TIMEOUT,
				    .retry_cnt = RETRIES };

	if (peer->link_layer != base->address.link_layer || peer->mtu < IBV_MTU_256)
		return -EINVAL;
	if (ibv_modify_qp(q->qp, &receive,
			  IBV_QP_STATE | IBV_QP_AV | IBV_QP_PATH_MTU | IBV_QP_DEST_QPN |
				  IBV_QP_RQ_PSN | IBV_QP_MAX_DEST_RD_ATOMIC |
				  IBV_QP_MIN_RNR_TIMER) ||
	    ibv_modify_qp(q->qp, &send,
			  IBV_QP_STATE | IBV_QP_SQ_PSN | IBV_QP_TIMEOUT | IBV_QP_RETRY_CNT |
				  IBV_QP_RNR_RETRY | IBV_QP_MAX_QP_RD_ATOMIC))
		return -EHOSTUNREACH;
	return 0;
}

/* ---- making and freeing ---- */

static void free_queue_pair(struct rdma_queue_pair *base)
{
	struct queue_pair *q = (struct queue_pair *)base;

	if (q->qp)
		ibv_destroy_qp(q->qp);
	if (q->cq)
		ibv_destroy_cq(q->cq);
	/* After the removal of a device libibverbs frees nothing, and would keep the descriptor. */
	if (q->channel && ibv_destroy_comp_channel(q->channel))
		close(q->channel->fd);
	if (q->mr)
		ibv_dereg_mr(q->mr);
	if (q->pd)
		ibv_dealloc_pd(q->pd);
	if (base->memory)
		munmap(base->memory, RDMA_PINNED_SIZE);
	if (q->port.context)
		rdma_port_close(&q->port);
	rdma_host_unreserve(q->host);
	rdma_host_unref(q->host);
	free(q);
}

/*
 * The daemons start children. Since Linux 5.12 fork() copies pinned pages at once, which protects
 * the driver's queues. The buffers are left out of the child, to save that copy.
 */
static enum rdma_obstacle pin_buffers(struct queue_pair *q)
{
	void *memory = mmap(NULL, RDMA_PINNED_SIZE, PROT_READ | PROT_WRITE,
			    MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (memory == MAP_FAILED)
		return RDMA_MEMLOCK;
	q->base.memory = memory;
	q->pd = ibv_alloc_pd(q->port.context);
	if (!q->pd || madvise(memory, RDMA_PINNED_SIZE, MADV_DONTFORK) < 0)
		return RDMA_DEVICE_ERROR;
	q->mr = ibv_reg_mr(q->pd, memory, RDMA_PINNED_SIZE, IBV_ACCESS_LOCAL_WRITE);
	if (q->mr)
		return RDMA_USABLE;
	return errno == ENOMEM || errno == EPERM ? RDMA_MEMLOCK : RDMA_DEVICE_ERROR;
}

static bool make_queues(struct queue_pair *q)
{
	struct ibv_qp_init_attr attr = { .qp_type = IBV_QPT_RC,
					 .cap = { .max_send_wr = RDMA_DEPTH,
						  .max_recv_wr = RDMA_DEPTH,
						  .max_send_sge = 1,
						  .max_recv_sge = 1 } };
	struct ibv_qp_attr init = { .qp_state = IBV_QPS_INIT, .port_num = q->port.number };

	q->channel = ibv_create_comp_channel(q->port.context);
	if (!q->channel || fcntl(q->channel->fd, F_SETFL, O_NONBLOCK) < 0)
		return false;
	q->cq = ibv_create_cq(q->port.context, RDMA_BUFFERS, NULL, q->channel, 0);
	if (!q->cq || ibv_req_notify_cq(q->cq, 0))
		return false;
	attr.send_cq = attr.recv_cq = q->cq;
	q->qp = ibv_create_qp(q->pd, &attr);
	return q->qp &&
	       !ibv_modify_qp(q->qp, &init,
			      IBV_QP_STATE | IBV_QP_PKEY_INDEX | IBV_QP_PORT | IBV_QP_ACCESS_FLAGS);
}

static enum rdma_obstacle set_up(struct queue_pair *q, const struct sockaddr_storage *local,
				 const struct wire_rdma_address *peer)
{
	enum rdma_obstacle obstacle = rdma_port_open(local, peer, &q->port);
	uint32_t psn;

	if (!obstacle)
		obstacle = pin_buffers(q);
	if (obstacle)
		return obstacle;
	/* A random start keeps out late packets of an earlier queue pair with the same number. */
	if (!make_queues(q) || getrandom(&psn, sizeof(psn), 0) != sizeof(psn))
		return RDMA_DEVICE_ERROR;
	q->base.fd = q->channel->fd;
	q->base.address = q->port.address;
	q->base.address.qpn = q->qp->qp_num;
	q->base.address.psn = psn & PSN_MASK;
	return RDMA_USABLE;
}

enum rdma_obstacle rdma_queue_pair_new(struct rdma_host *host, const struct sockaddr_storage *local,
				       const struct wire_rdma_address *peer,
				       struct rdma_queue_pair **ret_q)
{
	static const struct rdma_queue_pair_ops ops = {
		{ post_send, post_receive }, connect_to, arm, poll_completions, free_queue_pair
	};
	enum rdma_obstacle obstacle;
	struct queue_pair *q;

	if (!rdma_host_reserve(host))
		return RDMA_TOO_MANY;
	q = calloc(1, sizeof(*q));
	if (!q) {
		rdma_host_unreserve(host);
		return RDMA_DEVICE_ERROR;
	}
	q->base.ops = &ops;
	q->host = rdma_host_ref(host);
	obstacle = set_up(q, local, peer);
	if (obstacle)
		free_queue_pair(&q->base);
	else
		*ret_q = &q->base;
	return obstacle;
}

#else

enum rdma_obstacle rdma_queue_pair_new(struct rdma_host *host, const struct sockaddr_storage *local,
				       const struct wire_rdma_address *peer,
				       struct rdma_queue_pair **ret_q)
{
	(void)host, (void)local, (void)peer, (void)ret_q;
	return RDMA_NOT_BUILT;
}

#endif
