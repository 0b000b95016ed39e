/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-sim: a cluster in one process, seed after seed. Exit 0: nothing found; 1: something found (the seed is printed,
 * and replays exactly with --seed N --trace); with --expect-failure the other way round.
 */
#include <argp.h>
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/log.h"
#include "tests/sim/balance_sim.h"
#include "tests/sim/declared_sim.h"
#include "tests/sim/director_sim.h"
#include "tests/sim/os/breaks.h"
#include "tests/sim/os/real.h"
#include "tests/sim/raft_sim.h"
#include "tests/sim/shutdown_sim.h"
#include "tests/sim/sim.h"

enum { JOBS_MAX = 256 };

/* In memory that all workers share. */
struct totals {
	_Atomic uint64_t seeds, virtual_us, calls, changes, local, lost, placed, in_conflict, catch_ups, salvages, objects[NR_OBJECT_COUNTS];
};

struct args {
	uint64_t first, last;
	uint32_t guards_off;
	unsigned jobs;
	bool trace, expect;
	bool (*run)(const struct sim_conf *conf, struct sim_result *ret_result);
	const char *scenario, *rule_scenario;
	uint64_t storm_s;
	struct totals *totals;
};

static const struct argp_option options[] = {
	{ "seed", 's', "N", 0, "run one seed", 0 },
	{ "seeds", 'S', "A-B", 0, "run these seeds", 0 },
	{ "raft", 'r', NULL, 0, "only consensus, with changing membership", 0 },
	{ "shutdown", 'd', NULL, 0, "only the wait of nodes whose machines power off", 0 },
	{ "director", 'v', NULL, 0, "only the lease of a cluster address", 0 },
	{ "declared", 'D', NULL, 0, "only the placement and the lease of declared jobs", 0 },
	{ "balance", 'B', NULL, 0, "only the policy that balances processes", 0 },
	{ "scenario", 'c', "KIND[/WORK]", 0, "this one of os/scenarios.c instead of the seed's own", 0 },
	{ "break", 'b', "RULE", 0, "break a rule, in the scenario that shows it unless another is given", 0 },
	{ "rules", 'l', NULL, 0, "list the rules that can be broken", 0 },
	{ "guard-off", 'g', "N", 0, "switch guard GN of the consensus core off", 0 },
	{ "expect-failure", 'x', NULL, 0, "succeed when something is found, at the first", 0 },
	{ "storm", 't', "SECONDS", 0, "how long faults strike (virtual time; default 6)", 0 },
	{ "trace", 'T', NULL, 0, "print everything that happens", 0 },
	{ "jobs", 'j', "N", 0, "processes at once (default: cores)", 0 },
	{ 0 },
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	switch (key) {
	case 's':
		a->first = a->last = strtoull(arg, NULL, 10);
		return 0;
	case 'S':
		if (sscanf(arg, "%" SCNu64 "-%" SCNu64, &a->first, &a->last) != 2 || a->first > a->last)
			argp_error(state, "not a range: %s", arg);
		return 0;
	case 'r':
		a->run = raft_sim_run;
		return 0;
	case 'd':
		a->run = shutdown_sim_run;
		return 0;
	case 'B':
		a->run = balance_sim_run;
		return 0;
	case 'D':
		a->run = declared_sim_run;
		return 0;
	case 'v':
		a->run = director_sim_run;
		return 0;
	case 'b':
		a->rule_scenario = breaks_set(arg);
		if (!a->rule_scenario)
			argp_error(state, "no such rule: %s (--rules lists them)", arg);
		return 0;
	case 'l':
		breaks_list();
		exit(0);
	case 'c':
		a->scenario = arg;
		return 0;
	case ARGP_KEY_END:
		if (!a->scenario)
			a->scenario = a->rule_scenario;
		if (a->scenario && (a->run == declared_sim_run ? strcmp(a->scenario, "lease-ignored") != 0 : !scenario_exists(a->scenario)))
			argp_error(state, "no such scenario: %s (tests/sim/README.md lists them)", a->scenario);
		return 0;
	case 'g':
		a->guards_off |= RAFT_GUARD(strtoul(arg, NULL, 10));
		return 0;
	case 'x':
		a->expect = true;
		return 0;
	case 't':
		a->storm_s = strtoull(arg, NULL, 10);
		return 0;
	case 'T':
		a->trace = true;
		return 0;
	case 'j':
		a->jobs = (unsigned)strtoul(arg, NULL, 10);
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

static bool run_seed(const struct args *a, uint64_t seed)
{
	struct sim_conf conf = { .seed = seed,
				 .scenario = a->scenario,
				 .guards_off = a->guards_off,
				 .trace = a->trace ? stdout : NULL,
				 .storm_us = a->storm_s * 1000 * MS,
				 .calm_us = 30 * 1000 * MS };
	struct sim_result result = { 0 };
	bool ok = a->run(&conf, &result);

	a->totals->seeds++;
	a->totals->virtual_us += result.virtual_us;
	a->totals->calls += result.nr_calls;
	a->totals->changes += result.changes.all;
	a->totals->local += result.changes.local;
	a->totals->lost += result.changes.lost;
	a->totals->placed += result.changes.placed;
	a->totals->in_conflict += result.changes.in_conflict;
	a->totals->catch_ups += result.changes.catch_ups;
	a->totals->salvages += result.changes.salvages;
	for (size_t i = 0; i < NR_OBJECT_COUNTS; i++)
		a->totals->objects[i] += result.changes.objects[i];
	if (!ok)
		printf("seed %" PRIu64 ": %s\n", seed, result.why);
	/* A seed that crashed has no time. It does not show that a broken rule would be noticed. */
	return ok || (a->expect && a->run == real_run && !result.virtual_us);
}

/* Worker J of the jobs takes every jobs'th seed. Exit: 0 nothing found, 1 found. */
static int worker(const struct args *a, unsigned j)
{
	bool found = false;

	for (uint64_t seed = a->first + j; seed <= a->last; seed += a->jobs) {
		found |= !run_seed(a, seed);
		if (found && a->expect)
			break;
	}
	fflush(stdout);
	return found;
}

/* One has found what was expected: what the others are at is not needed. */
static int end_others(const pid_t *workers, unsigned n)
{
	for (unsigned j = 0; j < n; j++)
		if (workers[j])
			kill(workers[j], SIGKILL);
	while (wait(NULL) > 0)
		;
	return 1;
}

static void forget_ended(pid_t *workers, unsigned n, pid_t pid)
{
	for (unsigned j = 0; j < n; j++)
		if (workers[j] == pid)
			workers[j] = 0;
}

static int run_all(const struct args *a)
{
	pid_t workers[JOBS_MAX], pid;
	unsigned running = a->jobs;
	int status, found = 0;

	for (unsigned j = 0; j < a->jobs; j++) {
		workers[j] = fork();
		if (workers[j] < 0) {
			perror("fork");
			return 2;
		}
		if (!workers[j])
			exit(worker(a, j));
	}
	for (; running && (pid = wait(&status)) > 0; running--) {
		forget_ended(workers, a->jobs, pid);
		if (!WIFEXITED(status)) {
			printf("a worker died of signal %d\n", WTERMSIG(status));
			return 2;
		}
		found |= WEXITSTATUS(status);
		if (found && a->expect)
			return end_others(workers, a->jobs);
	}
	return found;
}

static double seconds(struct timeval t)
{
	return (double)t.tv_sec + (double)t.tv_usec / 1e6;
}

static void print_objects(const struct totals *t)
{
	static const char *const words[NR_OBJECT_COUNTS] = { "uploads", "direct reads", "moves", "fetches", "inline rows", "rows written back",
							     "cuts", "deletions", "swept", "tier puts", "tier gets", "repacks",
							     "packs", "packed heads", "coded", "decodes", "rebuilt shards", "moves between disks",
							     "reads from former volumes" };

	for (size_t i = 0; i < NR_OBJECT_COUNTS; i++)
		fprintf(stderr, "%s %" PRIu64 " %s", i == COUNT_PACKS ? "\nstorage:" : i ? "," : "objects:", (uint64_t)t->objects[i], words[i]);
	fputc('\n', stderr);
}

/* On standard error, so that what a seed prints is the same each time. */
static void print_speed(const struct totals *t, struct timeval began)
{
	double seeds = (double)t->seeds, virtual_s = (double)t->virtual_us / 1e6, cpu_s;
	struct rusage self, children;
	struct timeval now;

	gettimeofday(&now, NULL);
	getrusage(RUSAGE_SELF, &self);
	getrusage(RUSAGE_CHILDREN, &children);
	cpu_s = seconds(self.ru_utime) + seconds(self.ru_stime) + seconds(children.ru_utime) + seconds(children.ru_stime);
	fprintf(stderr, "%.0f virtual seconds per real second; a seed: %.1f virtual s, %.0f calls, %.1f ms of processor time\n",
		virtual_s / (seconds(now) - seconds(began)), virtual_s / seeds, (double)t->calls / seeds, 1000 * cpu_s / seeds);
	if (t->changes)
		fprintf(stderr, "%" PRIu64 " changes; mounts made %" PRIu64 " of them by themselves, and %" PRIu64 " of those were cut off; "
			"they stored %" PRIu64 " of these in place and %" PRIu64 " in conflict files\n",
			(uint64_t)t->changes, (uint64_t)t->local, (uint64_t)t->lost, (uint64_t)t->placed, (uint64_t)t->in_conflict);
	if (t->catch_ups)
		fprintf(stderr, "%" PRIu64 " resyncs fetched only changes, %" PRIu64 " of them after a power loss\n", (uint64_t)t->catch_ups,
			(uint64_t)t->salvages);
	if (t->objects[COUNT_UPLOADS] || t->objects[COUNT_MOVES])
		print_objects(t);
}

int main(int argc, char **argv)
{
	static const struct argp argp = {
		options, parse, NULL, "Simulates a cluster with faults and checks what clients saw.", NULL, NULL, NULL
	};
	long cores = sysconf(_SC_NPROCESSORS_ONLN);
	struct args a = { .first = 1, .last = 100, .jobs = cores > 0 ? (unsigned)cores : 1, .storm_s = 6, .run = real_run };
	struct timeval began;
	int found;

	argp_parse(&argp, argc, argv, 0, NULL, &a);
	a.totals = mmap(NULL, sizeof(*a.totals), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (a.totals == MAP_FAILED) {
		perror("mmap");
		return 2;
	}
	/* A trace shall go up to the assertion that ends it. */
	setlinebuf(stdout);
	gettimeofday(&began, NULL);
	log_set_level(LOG_LEVEL_ERROR);
	if (a.jobs < 1 || a.first == a.last)
		a.jobs = 1;
	if (a.jobs > JOBS_MAX)
		a.jobs = JOBS_MAX;
	found = a.jobs == 1 ? worker(&a, 0) : run_all(&a);
	printf("seeds %" PRIu64 "-%" PRIu64 ": %s\n", a.first, a.last, found ? "FOUND" : "nothing found");
	if (!a.expect)
		print_speed(a.totals, began);
	return a.expect && found < 2 ? !found : found;
}
