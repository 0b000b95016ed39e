// SPDX-License-Identifier: GPL-2.0-or-later
// The fields of `cfs ... --json` that the page reads. The man pages describe them.

export interface Status {
	cluster: string;
	leader: string | null;
	health: "healthy" | "degraded" | "down";
	problems: { severity: string; kind: string; text: string; remedy?: string }[];
	risks: { node: string; filesystem: string | null; remedy: string }[];
	nodes: Member[];
	disks: { node: string; dir: string; size?: number; free?: number; error?: string | null }[];
	filesystems: { name: string; snapshots?: { count: number; newest: number | null } | null }[];
}

export interface Member {
	name: string;
	state: string;
	use: string;
	disk_filling: boolean;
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
	type: "cfs" | "shared";
	unserved: boolean;
	pending: string | null;
	members: { node: string; state: string }[];
	bytes?: number;
	used?: number;
	size?: number;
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

export interface SnapshotList {
	filesystems: { snapshots: { name: string; created: number }[] }[];
}
