/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/guest/guest_net.h"

#include <errno.h>
#include <stdlib.h>

#include "common/cleanup.h"
#include "common/net/rtnl.h"
#include "common/net/netns.h"

int guest_net_new(void)
{
	_cleanup_close_ int ns = netns_new();
	_cleanup_rtnl_ struct rtnl *rtnl = NULL;
	int r = rtnl_new(ns, &rtnl);

	if (!r)
		r = rtnl_link_set_up(rtnl, RTNL_LOOPBACK, true);
	return r ? r : TAKE_FD(ns);
}

int guest_net_open(const struct guest *g)
{
	return netns_is_other(g->job.root) ? netns_of(g->job.root) : -ENOENT;
}
