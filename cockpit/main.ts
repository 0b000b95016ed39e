// SPDX-License-Identifier: GPL-2.0-or-later
// Lays out the page, and starts it once Cockpit knows the user's privileges.

import { disksCard, tiersCard } from "./cards/disks";
import { eventsCard } from "./cards/events";
import { filesystemsCard } from "./cards/filesystems";
import { healthCard } from "./cards/health";
import { jobsCard, servicesCard } from "./cards/jobs";
import { nodesCard } from "./cards/nodes";
import { quotasCard } from "./cards/quotas";
import { computeUsage, storageUsage } from "./cards/usage";
import { workCard } from "./cards/work";
import { cluster, watchCluster } from "./data/cluster";
import { overlays } from "./ui/dialog";
import { h, mount } from "./ui/dom";
import { followTheme } from "./ui/theme";
import { note } from "./ui/widgets";

function cards() {
	const { value: status, error } = cluster.status;
	if (!status) return !error && note("Asking the cluster…");
	return [
		storageUsage(status),
		workCard(status),
		filesystemsCard(),
		disksCard(),
		tiersCard(),
		quotasCard(),
		computeUsage(),
		nodesCard(),
		jobsCard(),
		cluster.isAdmin && servicesCard(),
		eventsCard(),
	];
}

const superuser = cockpit.dbus(null, { bus: "internal" }).proxy("cockpit.Superuser", "/superuser");
let hasStarted = false;

function followPrivileges() {
	if (superuser.Current === "init") return;
	const isAdmin = (superuser.Current ?? "none") !== "none";
	if (!hasStarted) watchCluster(isAdmin);
	else if (isAdmin !== cluster.isAdmin) location.reload();
	hasStarted = true;
}

followTheme();
mount(() => [h("main", {}, healthCard(), cards()), overlays()]);
superuser.wait(() => {
	superuser.addEventListener("changed", followPrivileges);
	followPrivileges();
});
