/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What all files of the cluster thread use: its clock and the reference count of its state. */
#include <stdlib.h>
#include <utlist.h>

#include "cluster/member/internal.h"
#include "common/boot.h"
#include "common/worker.h"

uint64_t cluster_now_ms(void)
{
	/* Goes on while the machine sleeps: a lease must not survive that. */
	return boot_time_ms();
}

struct cluster *cluster_ref(struct cluster *cl)
{
	atomic_fetch_add(&cl->refs, 1);
	return cl;
}

static void links_free(struct cluster *cl)
{
	struct link *l, *next;

	LL_FOREACH_SAFE(cl->links, l, next)
		free(l);
}

static void heartbeat_free(struct cluster *cl)
{
	free(cl->floors);
	for (size_t i = 0; i < CLUSTER_LEASE_CHAINS; i++) {
		for (struct cluster_lease *l = cl->leases[i], *next; l; l = next) {
			next = l->next;
			free(l);
		}
	}
}

static void usage_free(struct cluster *cl)
{
	for (size_t i = 0; i < cl->nr_usages; i++)
		wire_writer_release(&cl->usages[i].rows);
	free(cl->usages);
	free(cl->spread_usages.v);
	for (size_t i = 0; i < cl->nr_loads; i++)
		free(cl->loads[i].bytes);
	free(cl->loads);
	wire_writer_release(&cl->own_load);
}

void cluster_unref(struct cluster *cl)
{
	if (atomic_fetch_sub(&cl->refs, 1) != 1)
		return;
	tls_identity_free(cl->tls);
	pthread_mutex_destroy(&cl->lock);
	uv_sem_destroy(&cl->started);
	config_unref(cl->config);
	config_unref(cl->applied);
	config_feed_release(&cl->feed);
	config_cursor_release(&cl->cursor);
	lease_leader_release(&cl->lease_leader);
	lease_node_release(&cl->lease_node);
	director_leader_release(&cl->directors);
	address_hints_release(&cl->addresses.hints);
	links_free(cl);
	heartbeat_free(cl);
	usage_free(cl);
	free(cl->pos);
	free(cl->state_dir);
	free(cl->tls_dir);
	free(cl);
}

void cluster_bring_back(struct cluster *cl, void (*done)(void *arg), void *arg)
{
	worker_back_surely(cl->worker, done, arg);
}
