// SPDX-License-Identifier: GPL-2.0-or-later
// The quotas, the fullest first.

import { cluster } from "../data/cluster";
import type { Quota, Usage } from "../data/types";
import { openNewQuota, openQuota, subjectOf } from "../dialogs/quota";
import { Filter } from "../ui/filter";
import { bytes, count, duration } from "../ui/format";
import { badge, button, card, meter, note, table } from "../ui/widgets";

const filter = new Filter("Filter quotas");

const limitOf = ({ soft, hard }: Usage) => soft ?? hard;
const hasLimit = (quota: Quota) => (limitOf(quota.bytes) ?? limitOf(quota.files)) !== null;
const shareOf = (of: Usage) => of.used / (limitOf(of) || Infinity);
const fullness = (quota: Quota) => Math.max(shareOf(quota.bytes), shareOf(quota.files));
const fullestFirst = (a: Quota, b: Quota) => fullness(b) - fullness(a);

function grace({ grace_s }: Usage) {
	if (grace_s === null) return null;
	return grace_s
		? badge("warning", `grace ends in ${duration(grace_s)}`)
		: badge("danger", "grace has ended");
}

function usage(label: string, quota: Quota, of: Usage, format: typeof bytes) {
	if (!limitOf(of)) return quota.id === "default" ? "no limit" : format(of.used);
	const hard = of.hard === null ? "no hard limit" : `hard limit ${format(of.hard)}`;
	// A default has no usage, and its grace_s is the length of the period.
	if (quota.id === "default")
		return of.soft === null ? hard : `soft limit ${format(of.soft)}; ${hard}`;
	return [
		meter(label, of.used, limitOf(of), format),
		of.soft !== null && note(grace(of), `soft limit; ${hard}`),
	];
}

const placeOf = (quota: Quota) => quota.filesystem ?? "all filesystems";
const nameOf = (quota: Quota) => `${subjectOf(quota)} in ${placeOf(quota)}`;

export function quotasCard() {
	const all = cluster.quotas.value?.filter(hasLimit).sort(fullestFirst) ?? [];
	const columns = {
		For: (quota: Quota) => [subjectOf(quota), note(`in ${placeOf(quota)}`)],
		Space: (quota: Quota) => usage("Space", quota, quota.bytes, bytes),
		Files: (quota: Quota) => usage("Files", quota, quota.files, count),
		"": (quota: Quota) =>
			cluster.isAdmin &&
			quota.id !== "-" &&
			button("Change", `the quota of ${nameOf(quota)}`, () => openQuota(quota)),
	};
	// Removed directories have the same name.
	const keyOf = (quota: Quota, i: number) => (quota.id === "-" ? i : nameOf(quota));
	return card(
		"Quotas",
		cluster.quotas,
		() => table("quotas", filter.select(all, nameOf), keyOf, columns, filter.excuse),
		[filter.view(all.length), cluster.isAdmin && button("New quota", "", openNewQuota)],
	);
}
