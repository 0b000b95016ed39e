/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A node of the cluster: the daemon as cfsd/cfsd.h starts and stops it, and the stores it finds on its disk. */
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "cfsd/data.h"
#include "cfsd/meta.h"
#include "cfsd/volume.h"
#include "common/mailbox.h"
#include "tests/lib/mem.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/run.h"
#include "tests/sim/os/wraps.h"

void __real_file_service_config(struct file_service *svc, const struct config *c);
void __wrap_file_service_config(struct file_service *svc, const struct config *c)
{
	const struct config_fs *fs = &c->fs[0];
	struct node *n = (struct node *)os_self;

	if (c->version > n->run->config.version)
		n->run->config = *c;
	if (fs->epoch > n->run->named[fs->server])
		n->run->named[fs->server] = fs->epoch;
	__real_file_service_config(svc, c);
}

/* ---- its disk, which outlives the daemon ---- */

static void close_meta(struct meta *m)
{
	(void)m;
}

static void close_data(struct data *d)
{
	(void)d;
}

static int make_disk(struct node *n)
{
	static struct meta_ops meta_ops;
	static struct data_ops data_ops;
	int r = meta_mem_open(&n->meta);

	if (!r)
		r = data_mem_open((uint64_t)1 << 30, &n->data);
	if (r < 0)
		return r;
	meta_ops = *n->meta->ops;
	meta_ops.close = close_meta;
	n->meta->ops = &meta_ops;
	data_ops = *n->data->ops;
	data_ops.close = close_data;
	n->data->ops = &data_ops;
	return 0;
}

int __real_store_sync(struct store *s, uint64_t ino);
int __wrap_store_sync(struct store *s, uint64_t ino)
{
	struct node *n = (struct node *)os_self; /* its process comes first */

	if (!os_self || !n->disk_fails)
		return __real_store_sync(s, ino);
	n->disk_fails = false;
	world_log(os_self->w, os_self->proc, "the disk fails");
	return -EIO;
}

int __real_resync_start(struct volume *v, struct rpc_conn *conn, uint64_t epoch, struct wire_logpos pos);
int __wrap_resync_start(struct volume *v, struct rpc_conn *conn, uint64_t epoch, struct wire_logpos pos)
{
	((struct node *)os_self)->run->nr_copies++;
	return __real_resync_start(v, conn, epoch, pos);
}

int __wrap_mkdir(const char *path, mode_t mode)
{
	(void)path, (void)mode;
	return 0;
}

int store_open_disk(const char *dir, struct store **ret_s)
{
	struct node *n = (struct node *)os_self;
	int r = store_open(n->meta, n->data, ret_s);

	(void)dir;
	n->store = *ret_s;
	return r;
}

int store_repair_disk(const char *dir)
{
	(void)dir;
	return 0;
}

int store_give_up_disk(const char *dir)
{
	(void)dir;
	return make_disk((struct node *)os_self);
}

void store_remove_given_up(const char *dir)
{
	(void)dir;
}

bool __real_cluster_lease_valid(struct cluster *cl, uint32_t fs, uint64_t epoch);
bool __wrap_cluster_lease_valid(struct cluster *cl, uint32_t fs, uint64_t epoch)
{
	return breaks_no_lease() || __real_cluster_lease_valid(cl, fs, epoch);
}

static void must(int r)
{
	assert(r >= 0);
	(void)r;
}

static void cfsd_main(void *arg)
{
	struct node *n = arg;

	n->cfsd.state_dir = "/state";
	must(node_identity_load(n->cfsd.state_dir, &n->cfsd.id));
	must(cfsd_start(&n->cfsd));
	cfsd_run(&n->cfsd);
	n->ended(n);
}

static void terminate(void *arg)
{
	cfsd_stop(arg);
}

void node_stop(struct node *n, void (*ended)(struct node *n))
{
	n->ended = ended;
	loop_post(&n->cfsd.loop, 0, terminate, &n->cfsd);
}

void node_boot(struct run *r, unsigned i, struct node *was)
{
	struct node *n = r->nodes[i] = calloc(1, sizeof(*n));

	assert(n);
	n->run = r;
	snprintf(n->name, sizeof(n->name), "node%u", i + 1);
	snprintf(n->host, sizeof(n->host), "10.0.0.%u", i + 1);
	n->p = (struct process){ .w = &r->sim.world, .links = r->links, .proc = i + 1, .node_id = i + 1, .host = n->host };
	if (was) {
		n->p.boots = was->p.boots + was->lost_power;
		n->meta = was->meta;
		n->data = was->data;
	} else {
		must(make_disk(n));
	}
	world_start(&r->sim.world, i + 1);
	task_start(&n->p, cfsd_main, n);
}

struct node *node_server(struct run *r)
{
	return r->nodes[r->config.fs[0].server - 1];
}
