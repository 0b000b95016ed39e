// SPDX-License-Identifier: GPL-2.0-or-later
// Says in a sentence what an event means. cfs-events(1) has the events and their fields.

import { bytes } from "../ui/format";
import type { ClusterEvent } from "./types";

/** {field} stands for the field's value. A part in brackets is left out if it lacks a field. */
const SENTENCES: Record<string, string> = {
	"job-start": "{process} started[ on {node}].",
	"job-exit": "{process} ended[ on {node}][ with status {status}][ by signal {signal}].",
	"pre-move": "{process} began to move[ from {from}][ to {to}].",
	"post-move": "{process} moved[ from {from}][ to {to}].",
	"move-warning": "{process} moved[ to {to}] with a warning.",
	"move-failed": "{process} did not move[ to {to}].",
	"pair-protected": "{process} has a standby[ on {to}].",
	"pair-unprotected": "{process} has no standby.",
	"pair-takeover": "The standby[ on {to}] took over {process}.",
	"pair-lost": "The standby could not take over {process}.",
	"job-added": "The job {declared} was declared.",
	"job-removed": "The job {declared} was removed.",
	"job-changed": "The job {declared} was {order}.",
	"copy-ready": "The job {declared}[ (copy {copy})] runs[ on {node}].",
	"copy-finished": "The job {declared}[ (copy {copy})] finished[ on {node}].",
	"copy-failed": "The job {declared}[ (copy {copy})] failed[ on {node}].",
	"copy-stopped": "The job {declared}[ (copy {copy})] was stopped[ on {node}].",
	"copy-lost": "The job {declared}[ (copy {copy})] was lost[ with {node}].",
	"node-joined": "The node {node} joined the cluster.",
	"node-removed": "The node {node} was removed from the cluster.",
	"node-up": "The node {node} came up.",
	"node-down": "The node {node} went down.",
	"node-drained": "The node {node} is being drained.",
	"node-undrained": "The node {node} is back in service.",
	"key-replaced": "The node {node} has a new key.",
	"ca-replaced": "The cluster's certificate authority has a new key.",
	"disk-filling": "The disk[ {disk}] of {node} is nearly full[: {room} are free].",
	"disk-recovered": "The disk[ {disk}] of {node} has space again[: {room} are free].",
	"disk-failed": "The disk[ {disk}] of {node} failed.",
	"disk-returned": "The disk[ {disk}] of {node} works again.",
	"fs-created": "The filesystem {fs} was created.",
	"fs-renamed": "The filesystem[ {old_name}] was renamed to {fs}.",
	"fs-destroyed": "The filesystem {fs} was destroyed.",
	"snapshot-created": "The snapshot[ {snapshot}] of {fs} was taken.",
	"snapshot-removed": "The snapshot[ {snapshot}] of {fs} was removed.",
	"snapshot-failed": "The snapshot[ {snapshot}] of {fs} could not be taken.",
	"fs-moved": "The filesystem {fs} was handed over[ from {from}][ to {to}].",
	"fs-failover": "The filesystem {fs} failed over[ from {from}][ to {to}].",
	"fs-unavailable": "The filesystem {fs} became unavailable.",
	"fs-available": "The filesystem {fs} is available again.",
	"replica-added": "The filesystem {fs} got a replica on {node}.",
	"replica-removed": "The replica of {fs} on {node} was removed.",
	"replica-lost": "The replica of {fs} on {node} fell out of sync.",
	"replica-synced": "The replica of {fs} on {node} is in sync.",
	"fs-uncertain-blocks": "The filesystem {fs} has blocks that a power loss left unverified.",
	"fs-conflict":
		"Changes that {node} made in {fs} conflict with another node's[, and are in {path}].",
	"fs-data-loss": "The filesystem {fs} has or may have lost data.",
	"fs-loss-acknowledged": "The loss of data in {fs} was acknowledged.",
	"hook-failed": "The hook {hook} failed[ on {node}].",
	"hook-ignored": "The hook {hook} was not run[ on {node}].",
	lost: "Some events[ of {node}] are missing[ ({count})].",
	"log-start": "CFS started on {node}, whose earlier events are gone.",
	unreachable: "The events of {node} cannot be fetched.",
	reachable: "The events of {node} can be fetched again.",
};
const NO_DETAIL = new Set(["time", "event", "job", "node_id", "reason"]);

/** For an event of a later release. */
function listing(event: ClusterEvent) {
	const fields = Object.entries(event).filter(([name]) => !NO_DETAIL.has(name));
	return [event.event, ...fields.map(([name, value]) => `${name} ${value}`)].join(", ");
}

/** `users` maps user ids to names. */
export function sentenceOf(event: ClusterEvent, users: Map<number, string>) {
	const template = SENTENCES[event.event];
	if (typeof template !== "string") return listing(event);
	const { uid, name, command, pid, wish, free, copy } = event;
	const user = users.get(Number(uid)) ?? (Number(uid) ? `user ${uid}` : "root");
	const fields: Record<string, string | number | undefined> = {
		...event,
		process: `${command ?? "a process"} (pid ${pid} of ${user})`,
		declared: `${name} of ${user}`,
		order: wish === "stop" ? "told to stop" : "changed or told to run",
		copy: Number(copy) > 1 ? copy : undefined,
		room: free === undefined ? undefined : bytes(Number(free)),
	};
	const FIELD = /\{(\w+)\}/g;
	const isKnown = (part: string) =>
		[...part.matchAll(FIELD)].every(([, key = ""]) => fields[key] !== undefined);
	return template
		.replace(/\[(.*?)\]/g, (_, part) => (isKnown(part) ? part : ""))
		.replace(FIELD, (_, key) => String(fields[key] ?? "?"));
}
