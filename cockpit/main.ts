// SPDX-License-Identifier: GPL-2.0-or-later
// Lays out the page, and starts it once Cockpit knows the user's privileges.

import { eventsCard } from "./cards/events";
import { healthCard, trendCards } from "./cards/health";
import { jobsCard, servicesCard } from "./cards/jobs";
import { nodesCard } from "./cards/nodes";
import { filesystemsCard, quotasCard } from "./cards/storage";
import { cluster, watchCluster } from "./data/cluster";
import { overlays } from "./ui/dialog";
import { h, mount } from "./ui/dom";
import { followTheme } from "./ui/theme";
import { note } from "./ui/widgets";

function cards() {
	if (!cluster.status.value) return !cluster.status.error && note("Asking the cluster…");
	return [
		trendCards(),
		nodesCard(),
		filesystemsCard(),
		h("div", { class: "columns" }, jobsCard(), cluster.isAdmin && servicesCard(), quotasCard()),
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
