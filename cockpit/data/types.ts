// SPDX-License-Identifier: GPL-2.0-or-later
// The fields of `cfs ... --json` that the page reads. The man pages describe them.

export interface Status {
	cluster: string;
	leader: string | null;
	health: "healthy" | "degraded" | "down";
	problems: Problem[];
	warnings?: Problem[];
	risks: { node: string; filesystem: string | null; remedy: string }[];
	nodes: Member[];
	disks: Disk[];
	filesystems: Integrity[];
	data_volumes: Integrity[];
	transports?: { not_asked: number; links: Link[] } | null;
}

/** An older node gives no `id`, `cause` and `since`. */
export interface Problem {
	severity: string;
	kind: string;
	text: string;
	remedy?: string | null;
	id?: string;
	cause?: string | null;
	since?: number | null;
}

export interface Disk {
	node: string;
	dir: string;
	state: "ok" | "failed" | "emptying" | "unused";
	error: string | null;
	size: number;
	free: number;
	replicas: string[];
	obstacle: string | null;
	moving: { filesystem: string; to: string; copied: number; total: number } | null;
	class?: string | null;
	class_guessed?: boolean;
}

export interface ScrubRun {
	bytes: number;
	blocks_repaired: number;
}

export interface Integrity {
	name: string;
	members: string[];
	in_sync: string[];
	damaged?: boolean | null;
	snapshots?: { count: number; newest: number | null } | null;
	space?: { used: number; available: number } | null;
	scrub?: {
		interval_seconds: number | null;
		running: (ScrubRun & { bytes_total: number }) | null;
		last: (ScrubRun & { ended: number; complete: boolean }) | null;
	} | null;
}

export interface Link {
	from: string;
	to: string;
	kind: string;
	rdma_bytes: number;
	tcp_bytes: number;
}

export interface Member {
	name: string;
	state: string;
	use: string;
	disk_filling: boolean;
	disk_full: boolean;
}

export interface Figures {
	cpus: number | null;
	cpu_percent: number | null;
	load: number | null;
	memory_bytes: number | null;
	memory_used_bytes: number | null;
	memory_percent: number | null;
}

export interface Sample {
	totals: Figures & { processes: number | null; requests_per_second: number };
	nodes: (Figures & { name: string; state: string })[];
	processes: Process[];
}

export interface Process {
	pid: number;
	node: string;
	uid: number;
	user: string;
	name: string;
	command: string;
	cpu_percent: number | null;
	memory_bytes: number;
}

export interface Filesystem {
	name: string;
	path: string | null;
	directory?: string | null;
	type: "cfs" | "shared";
	unserved: boolean;
	pending: string | null;
	members: { node: string; state: string; copied?: number | null }[];
	in_sync: string[];
	bytes?: number;
	files?: number;
	data: {
		tiers: { name: string; bytes: number }[];
		coded?: number;
		under_replicated: number;
		to_move: number;
	} | null;
	stripe?: { lacks_shards: boolean };
	copies: number;
	ack: string;
	rate: number | null;
	spread: string;
	spread_after_seconds: number;
	class: string;
	data_class: string;
	pack: string;
	pack_after_seconds: number;
	code: string;
	code_after_seconds: number;
}

export interface Tier {
	name: string;
	state: string;
	problem: string | null;
	url: string;
	default: boolean;
	bytes: number;
	garbage: number;
	complete: boolean;
	filesystems: { name: string; cold_after: number }[];
}

export interface Usage {
	used: number;
	soft: number | null;
	hard: number | null;
	grace_s: number | null;
}

export interface Quota {
	filesystem: string | null;
	type: string;
	id: string;
	name: string | null;
	bytes: Usage;
	files: Usage;
}

export interface Job {
	name: string;
	owner: string;
	uid: number;
	state: string;
	reason: string | null;
	down: boolean;
	running: number;
	count: number;
	description: string | null;
	calendar?: string | null;
	every_seconds?: number | null;
	copies: { node: string | null }[];
}

export interface Service {
	name: string;
	address: string;
	port: number | null;
	protocol: string;
	state: string;
	director: string | null;
	connections: number;
}

export interface ClusterEvent {
	time: number;
	event: string;
	[field: string]: string | number;
}

export interface MoveCheck {
	can_move: boolean;
	reasons: string[];
	warning: string | null;
	depends: { kind: string; node: string; detail: string }[] | null;
}

export interface MoveProgress {
	phase: string;
	sent?: number;
	left?: number;
}

export interface DrainCheck {
	/** An older node gives none. */
	verdict?: string;
}

export interface Snapshot {
	name: string;
	created: number;
	frees_bytes: number | null;
	scheduled: boolean;
	held: boolean;
	in_doubt: boolean;
}

export interface Snapshots {
	mode: string;
	schedule: Record<string, number>;
	snapshots: Snapshot[];
}

export interface Change {
	change: "added" | "removed" | "modified" | "renamed";
	path: string;
	from?: string;
}

export interface Token {
	token: string;
	uses: number;
	expires: number;
}
