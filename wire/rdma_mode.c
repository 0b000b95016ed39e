/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "wire/rdma_mode.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/bytes.h"
#include "common/input.h"

static const char *const modes[] = {
	[RDMA_AUTO] = "auto", [RDMA_OFF] = "off", [RDMA_REQUIRE] = "require"
};

struct description {
	const char *name, *text, *remedy;
};

#define FABRIC_REMEDY \
	"Check the cables and switches, and for RoCE allow UDP port 4791 between the nodes."

static const struct description obstacles[] = {
	[RDMA_USABLE] = { "none", "RDMA is usable", "" },
	[RDMA_SWITCHED_OFF] = { "off", "RDMA is switched off",
				"Remove --rdma=off from cfsd, or rdma=off from the mount." },
	[RDMA_NOT_BUILT] = { "not_built", "CFS was built without RDMA",
			     "Install a build that was configured with libibverbs." },
	[RDMA_NO_DEVICE] = { "no_device", "there is no RDMA device",
			     "Load the adapter's driver; rdma link lists the devices." },
	[RDMA_NO_ACCESS] = { "no_access", "the RDMA device cannot be opened",
			     "Run modprobe ib_uverbs, install ibverbs-providers, and give a "
			     "container /dev/infiniband." },
	[RDMA_PORT_DOWN] = { "port_down", "the port of the RDMA device is down",
			     "Check the cable, and for InfiniBand the subnet manager; rdma link "
			     "shows the state." },
	[RDMA_NO_ADDRESS] = { "no_address", "the RoCE device has no IP address",
			      "Give its network interface an address." },
	[RDMA_MEMLOCK] = { "memlock", "the locked-memory limit is too low",
			   "Raise it with LimitMEMLOCK=infinity or ulimit -l, or grant "
			   "CAP_IPC_LOCK." },
	[RDMA_TOO_MANY] = { "too_many", "the process has its maximum of queue pairs",
			    "Spread the filesystems over more nodes, or mount with rdma=off where "
			    "speed matters less." },
	[RDMA_DEVICE_ERROR] = { "device_error", "the RDMA device refused a queue pair",
				"Read the kernel's log." },
	[RDMA_OTHER_FABRIC] = { "other_fabric", "one end has InfiniBand and the other RoCE",
				"Connect both nodes to the same fabric." },
	[RDMA_NO_PATH] = { "no_path", "the RDMA devices do not reach each other", FABRIC_REMEDY },
	[RDMA_FABRIC_FAILED] = { "fabric_failed", "the RDMA fabric failed", FABRIC_REMEDY },
	[RDMA_NOT_OFFERED] = { "not_offered", "the program does not offer RDMA",
			       "Upgrade CFS there. Commands and relayed connections always use "
			       "TCP." },
};

int rdma_mode_parse(const char *text, enum rdma_mode *ret_mode)
{
	for (size_t i = 0; i < ARRAY_LEN(modes); i++) {
		if (input_is(input_of(text), modes[i])) {
			*ret_mode = (enum rdma_mode)i;
			return 0;
		}
	}
	return -EINVAL;
}

enum rdma_mode rdma_mode_inherited(void)
{
	const char *text = getenv(RDMA_MODE_ENV);
	enum rdma_mode mode;

	return text && rdma_mode_parse(text, &mode) == 0 ? mode : RDMA_AUTO;
}

const char *rdma_mode_name(unsigned mode)
{
	return mode < ARRAY_LEN(modes) ? modes[mode] : "unknown";
}

static const struct description *describe(unsigned obstacle)
{
	static const struct description unknown = { "unknown", "the cause is unknown here",
						    "Read the log of cfsd on that node." };

	return obstacle < ARRAY_LEN(obstacles) ? &obstacles[obstacle] : &unknown;
}

const char *rdma_obstacle_name(unsigned obstacle)
{
	return describe(obstacle)->name;
}

const char *rdma_obstacle_text(unsigned obstacle)
{
	return describe(obstacle)->text;
}

const char *rdma_obstacle_remedy(unsigned obstacle)
{
	return describe(obstacle)->remedy;
}
