/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Runs the real members and managers on simulated memory, links and a file, while links break and
 * processes and nodes die. Each page has one counter per process, so every load shows whose stores
 * it contains. Usage: sim_shm [FIRST-SEED [LAST-SEED]]
 */
#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "shm/core/manager.h"
#include "shm/core/member.h"
#include "shm/core/message_queue.h"

enum { NODES = 4, PROCESSES = 6, PAGES = 6, ROUNDS = 4, SEEDS = 1000 };
enum { FAULTY_STEPS = 40000, STEPS_MAX = 2000000 };

union page {
	uint32_t stores[PROCESSES];
	uint8_t bytes[SHM_PAGE];
};

struct node {
	struct shm_member *member;
	uint32_t slot;
	bool is_dead, is_expelled; /* An expelled node runs on until it learns of that. */
	bool is_linked, has_joined, is_cut; /* the member's view; the manager's; the network */
	struct message_queue up, down;
	enum shm_access access[PAGES];
	union page memory[PAGES];
};

struct process {
	struct node *node;
	enum shm_op op; /* the next or the open call */
	bool is_calling, is_dead, has_finished;
	uint32_t round, arrived, deaths, nr_accesses, page;
	enum shm_access access;
	uint32_t stored[PAGES], published[PAGES], seen[PAGES][PROCESSES];
};

static struct {
	unsigned seed, random, step;
	struct node nodes[NODES], *manager_node;
	struct process processes[PROCESSES], *holder;
	struct process *unlocker; /* whose unlock has not returned */
	struct shm_manager *manager;
	const struct shm_commit *commit;
	uint32_t nr_written; /* parts of the commit */
	unsigned nr_attached, nr_dead;
	struct shm_state state; /* This and the next two are the file. */
	uint64_t versions[PAGES];
	union page pages[PAGES];
} w;

static struct {
	unsigned manager_deaths, torn_commits, refusals, abandoned, broken_barriers, shared_reads;
} coverage;

#define CHECK(condition) check(condition, #condition, __LINE__)

static void check(bool holds, const char *text, int line)
{
	if (holds)
		return;
	fprintf(stderr, "seed %u, step %u, line %d: %s\n", w.seed, w.step, line, text);
	exit(1);
}

static uint32_t below(uint32_t n)
{
	return (uint32_t)rand_r(&w.random) % n;
}

static uint64_t now_us(void)
{
	return (uint64_t)w.step * 4;
}

/* ---- memory ---- */

static void set_access(struct node *n, uint32_t page, bool is_writable)
{
	n->access[page] = is_writable ? SHM_WRITE : SHM_READ;
	for (const struct node *other = w.nodes; other < w.nodes + NODES; other++) {
		if (other == n || other->is_dead || !other->access[page])
			continue;
		CHECK(!is_writable && other->access[page] == SHM_READ);
		CHECK(!memcmp(n->memory[page].bytes, other->memory[page].bytes, SHM_PAGE));
		coverage.shared_reads++;
	}
}

static void map_page(void *node, uint32_t page, const void *data, bool is_writable)
{
	struct node *n = node;

	CHECK(!n->access[page] && !n->is_expelled);
	memcpy(&n->memory[page], data, SHM_PAGE);
	set_access(n, page, is_writable);
}

static void set_writable(void *node, uint32_t page, bool is_writable)
{
	CHECK(((struct node *)node)->access[page]);
	set_access(node, page, is_writable);
}

static void read_page(void *node, uint32_t page, void *ret_data)
{
	const struct node *n = node;

	CHECK(n->access[page] == SHM_READ);
	memcpy(ret_data, &n->memory[page], SHM_PAGE);
}

static void unmap_pages(void *node, uint32_t first, uint32_t count)
{
	while (count--)
		((struct node *)node)->access[first++] = SHM_NONE;
}

/* ---- processes ---- */

static bool is_lost(const struct node *n)
{
	return n->is_dead || n->is_expelled;
}

/* Only a lost node's stores may be missing, and only if they were neither published nor seen. */
static void check_load(struct process *p, uint32_t page)
{
	for (unsigned i = 0; i < PROCESSES; i++) {
		uint32_t value = p->node->memory[page].stores[i];
		const struct process *writer = &w.processes[i];

		CHECK(value >= writer->published[page] && value <= writer->stored[page]);
		CHECK(value == writer->stored[page] || is_lost(writer->node));
		for (const struct process *q = w.processes; q < w.processes + PROCESSES; q++)
			CHECK(value >= q->seen[page][i] || is_lost(q->node));
		p->seen[page][i] = value;
	}
}

static void choose_access(struct process *p)
{
	p->page = below(3) ? (p->page + 1) % PAGES : below(PAGES);
	p->access = below(2) ? SHM_WRITE : SHM_READ;
}

static void access_memory(struct process *p)
{
	if (p->node->access[p->page] < p->access) {
		shm_member_fault(p->node->member, p->page, p->access);
		return;
	}
	check_load(p, p->page);
	if (p->access == SHM_WRITE)
		p->node->memory[p->page].stores[p - w.processes] = ++p->stored[p->page];
	p->nr_accesses--;
	choose_access(p);
}

static void call(struct process *p, enum shm_op op, uint32_t argument)
{
	struct shm_request request = { .op = op, .argument = argument, .deaths = p->deaths };

	p->is_calling = true;
	CHECK(!shm_member_call(p->node->member, (uint64_t)(p - w.processes) + 1, &request));
}

static void run_process(struct process *p)
{
	if (p->is_dead || p->has_finished || p->is_calling)
		return;
	if (p->nr_accesses) {
		access_memory(p);
	} else if (p->op == SHM_OP_BARRIER) {
		p->arrived = p->round + 1;
		call(p, p->op, PROCESSES - p->deaths);
	} else {
		if (p->op == SHM_OP_UNLOCK)
			w.unlocker = TAKE_PTR(w.holder);
		call(p, p->op, p->op != SHM_OP_DETACH);
	}
}

static enum shm_op after_lock(struct process *p, int status)
{
	CHECK(!w.holder || (w.holder->is_dead && status == -EOWNERDEAD));
	coverage.abandoned += w.holder != NULL;
	if (!status && w.unlocker)
		memcpy(w.unlocker->published, w.unlocker->stored, sizeof(p->stored));
	w.holder = p;
	return SHM_OP_UNLOCK;
}

static enum shm_op after_barrier(struct process *p, int status, uint32_t deaths)
{
	if (status) {
		CHECK(deaths > p->deaths && deaths <= w.nr_dead);
		p->deaths = deaths;
		coverage.broken_barriers++;
		return SHM_OP_BARRIER;
	}
	p->round++;
	for (const struct process *q = w.processes; q < w.processes + PROCESSES; q++)
		CHECK(q->is_dead || q->arrived >= p->round);
	return p->round < ROUNDS ? SHM_OP_LOCK : SHM_OP_DETACH;
}

static void on_done(void *node, uint64_t id, uint64_t tag, int status, uint32_t deaths)
{
	struct process *p = &w.processes[id - 1];

	(void)tag;
	CHECK(p->node == node && p->is_calling);
	CHECK(!status || (status == -EOWNERDEAD && w.nr_dead));
	p->is_calling = false;
	if (p == w.unlocker)
		w.unlocker = NULL;
	if (p->is_dead || p->op != SHM_OP_LOCK)
		memcpy(p->published, p->stored, sizeof(p->stored));
	p->nr_accesses = below(6);
	w.nr_attached += p->op == SHM_OP_ATTACH;
	if (p->is_dead || p->op == SHM_OP_DETACH)
		p->has_finished = true;
	else if (p->op == SHM_OP_LOCK)
		p->op = after_lock(p, status);
	else if (p->op == SHM_OP_BARRIER)
		p->op = after_barrier(p, status, deaths);
	else
		p->op = below(2) ? SHM_OP_LOCK : SHM_OP_BARRIER;
}

/* ---- deaths ---- */

static void note_dead(struct process *p)
{
	w.nr_dead += !p->is_dead;
	p->is_dead = true;
}

static void note_all_dead(const struct node *n)
{
	for (struct process *p = w.processes; p < w.processes + PROCESSES; p++)
		if (p->node == n)
			note_dead(p);
}

static void kill_process(struct process *p)
{
	if (p->is_dead || p->op == SHM_OP_DETACH)
		return;
	note_dead(p);
	call(p, SHM_OP_DETACH, 1);
}

/* Messages that are on their way may still arrive. */
static void kill_node(struct node *n)
{
	n->is_dead = n->is_cut = true;
	note_all_dead(n);
	if (n != w.manager_node)
		return;
	coverage.manager_deaths++;
	coverage.torn_commits += w.commit && w.nr_written;
	shm_manager_free(w.manager);
	w.manager = NULL;
	w.manager_node = NULL;
	w.commit = NULL;
	for (n = w.nodes; n < w.nodes + NODES; n++) {
		n->is_cut = true;
		n->has_joined = false;
		message_queue_clear(&n->up);
	}
}

static void close_at_manager(struct node *n)
{
	if (n->has_joined)
		shm_manager_disconnect(w.manager, n->slot);
	n->has_joined = false;
	message_queue_clear(&n->up);
}

static void expel(struct node *n)
{
	if (!w.manager || n == w.manager_node || !w.manager->sync.state.members[n->slot].id)
		return;
	close_at_manager(n);
	shm_manager_expel(w.manager, n->slot);
}

static void strike(struct node *n)
{
	uint32_t kind = w.nr_attached == PROCESSES ? below(12) : 0;

	if (kind == 1)
		kill_node(n);
	else if (kind == 2 && w.manager_node)
		kill_node(w.manager_node);
	else if (kind == 3)
		kill_process(&w.processes[below(PROCESSES)]);
	else
		n->is_cut = true;
}

/* ---- links ---- */

static void send_up(void *node, enum msg_type type, const void *msg)
{
	struct node *n = node;

	CHECK(n->is_cut || !message_queue_push(&n->up, type, msg));
}

static void send_down(void *ctx, uint32_t slot, enum msg_type type, const void *msg)
{
	struct node *n = &w.nodes[slot];

	(void)ctx;
	CHECK(n->is_cut || !n->has_joined || !message_queue_push(&n->down, type, msg));
}

static void deliver_up(void *node, enum msg_type type, const void *msg)
{
	struct node *n = node;

	if (type != MSG_shm_join) {
		CHECK(!n->has_joined || !shm_manager_receive(w.manager, n->slot, type, msg));
		return;
	}
	n->has_joined = !shm_manager_join(w.manager, msg);
	CHECK(!n->has_joined || !n->is_expelled);
	if (!n->has_joined) {
		coverage.refusals++;
		kill_node(n);
	}
}

static void deliver_down(void *node, enum msg_type type, const void *msg)
{
	CHECK(!shm_member_receive(((struct node *)node)->member, type, msg, now_us()));
}

/* ---- the manager and the file ---- */

static void take_over(struct node *n)
{
	w.manager_node = n;
	w.manager = shm_manager_new(PAGES, (struct shm_outlet){ send_down });
	w.manager->commit_pages = 1 + below(PAGES);
	w.manager->sync.state = w.state;
	memcpy(w.manager->directory.versions, w.versions, sizeof(w.versions));
	for (uint32_t page = 0; page < PAGES; page++)
		if (w.versions[page])
			memcpy(w.manager->directory.data + shm_bytes(page), &w.pages[page],
			       SHM_PAGE);
	shm_manager_start(w.manager);
}

static void write_state(const struct shm_commit *c)
{
	memcpy((uint8_t *)&w.state + c->state_offset, c->state, c->state_len);
	for (struct node *n = w.nodes; n < w.nodes + NODES; n++) {
		if (w.nr_attached == PROCESSES && !w.state.members[n->slot].id) {
			n->is_expelled = true;
			note_all_dead(n);
		}
	}
}

static void write_next_part(void)
{
	const struct shm_commit *c = w.commit;
	uint32_t i = w.nr_written++;

	if (!c) {
		w.commit = shm_manager_next_commit(w.manager);
		w.nr_written = 0;
	} else if (i < c->nr_pages) {
		memcpy(&w.pages[c->pages[i]], c->data + shm_bytes(i), SHM_PAGE);
	} else if (i < 2 * c->nr_pages) {
		w.versions[c->pages[i - c->nr_pages]] = c->versions[i - c->nr_pages];
	} else if (i == 2 * c->nr_pages) {
		write_state(c);
	} else {
		w.commit = NULL;
		shm_manager_committed(w.manager, w.step);
	}
}

/* ---- a run ---- */

/* One step of what timeouts and file locks do for a node without a working link. */
static void recover(struct node *n)
{
	if (n->is_dead || (!n->is_linked && w.nr_attached == PROCESSES && !below(8))) {
		expel(n);
	} else if (n->is_cut && !below(4)) {
		close_at_manager(n);
	} else if (n->is_cut && n->is_linked) {
		n->is_linked = false;
		message_queue_clear(&n->down);
		shm_member_disconnect(n->member);
	} else if (!n->is_linked) {
		if (!w.manager)
			take_over(n);
		message_queue_clear(&n->up);
		n->is_linked = true;
		n->is_cut = n->has_joined = false;
		shm_member_connect(n->member, now_us());
	}
}

static void step(void)
{
	struct node *n = &w.nodes[below(NODES)];
	uint32_t kind = below(20);

	if (w.step < FAULTY_STEPS && !below(300 + w.seed % 8 * 300))
		strike(n);
	else if (kind < 5)
		message_queue_pop(&n->up, deliver_up, n);
	else if (kind < 9)
		run_process(&w.processes[below(PROCESSES)]);
	else if (kind == 9)
		recover(n);
	else if (kind == 10 && w.manager)
		write_next_part();
	else if (kind < 15 && !n->is_dead)
		message_queue_pop(&n->down, deliver_down, n);
	else if (kind < 18 && !n->is_dead)
		shm_member_send_next(n->member);
	else if (!n->is_dead)
		shm_member_expire(n->member, now_us());
}

static bool is_over(void)
{
	for (const struct process *p = w.processes; p < w.processes + PROCESSES; p++)
		if (!p->has_finished && !is_lost(p->node))
			return false;
	return true;
}

static void set_up(unsigned seed)
{
	static const struct shm_member_ops ops = {
		send_up, on_done, map_page, set_writable, read_page, unmap_pages,
	};

	memset(&w, 0, sizeof(w));
	w.seed = w.random = seed;
	for (uint32_t i = 0; i < NODES; i++) {
		struct shm_member_conf conf = { i + 1, i, i + 1, PAGES, &ops, &w.nodes[i] };

		w.nodes[i].slot = i;
		w.nodes[i].member = shm_member_new(&conf);
	}
	for (unsigned i = 0; i < PROCESSES; i++) {
		w.processes[i] = (struct process){ &w.nodes[i % NODES], SHM_OP_ATTACH };
		choose_access(&w.processes[i]);
	}
}

static void run(unsigned seed)
{
	for (set_up(seed); !is_over(); w.step++) {
		CHECK(w.step < STEPS_MAX);
		step();
	}
	for (unsigned page = 0; page < PAGES; page++)
		for (unsigned i = 0; i < PROCESSES; i++)
			CHECK(w.pages[page].stores[i] >= w.processes[i].published[page]);
	for (struct node *n = w.nodes; n < w.nodes + NODES; n++) {
		shm_member_free(n->member);
		message_queue_clear(&n->up);
		message_queue_clear(&n->down);
	}
	shm_manager_free(w.manager);
}

int main(int argc, char **argv)
{
	unsigned first = argc > 1 ? (unsigned)atoi(argv[1]) : 1;
	unsigned last = argc > 1 ? (unsigned)atoi(argv[argc - 1]) : SEEDS;

	for (unsigned seed = first; seed <= last; seed++)
		run(seed);
	printf("# %u managers died, %u in a commit; %u expelled members refused; %u mutexes "
	       "abandoned\n",
	       coverage.manager_deaths, coverage.torn_commits, coverage.refusals,
	       coverage.abandoned);
	CHECK(argc > 1 || (coverage.torn_commits && coverage.refusals && coverage.abandoned &&
			   coverage.broken_barriers && coverage.shared_reads));
	printf("1..1\nok 1 - seeds %u to %u\n", first, last);
	return 0;
}
