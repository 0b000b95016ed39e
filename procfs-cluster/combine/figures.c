/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/combine/figures.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "common/bytes.h"
#include "procfs-cluster/combine/aggregate.h"
#include "procfs-cluster/files.h"
#include "wire/text.h"

enum join { JOIN_SUM, JOIN_MIN, JOIN_MAX };
enum { USER, NICE, SYSTEM, IDLE, IOWAIT, IRQ, SOFTIRQ, STEAL };

static const struct line {
	const char *key, *unit;
	unsigned file;
	enum join join;
} lines[] = {
#define LINE(file, key, unit, join) { key, unit, NODE_FILE_##file, JOIN_##join },
#include "procfs-cluster/combine/figures.def"
#undef LINE
};

static const struct stat_line {
	const char *key;
	unsigned first, nr;
} stat_lines[] = {
	{ "intr", FIGURE_INTR, 1 },
	{ "ctxt", FIGURE_CTXT, 1 },
	{ "btime", FIGURE_BTIME, 1 },
	{ "processes", FIGURE_FORKS, 1 },
	{ "procs_running", FIGURE_RUNNING, 1 },
	{ "procs_blocked", FIGURE_BLOCKED, 1 },
	{ "softirq", FIGURE_SOFTIRQ, SOFTIRQ_COLUMNS },
};

bool figures_cover(unsigned file)
{
	return file == NODE_FILE_stat || file == NODE_FILE_meminfo || file == NODE_FILE_loadavg ||
	       file == NODE_FILE_uptime || file == NODE_FILE_vmstat;
}

void figures_set(struct figures *f, unsigned figure, uint64_t value)
{
	f->v[figure] = value;
	f->has[figure] = true;
}

/* ---- from the kernel's files ---- */

/* Takes NR numbers off WORDS. */
static void take(struct figures *f, struct text *words, unsigned first, unsigned nr,
		 bool (*parse)(struct text word, uint64_t *ret))
{
	struct text word;

	for (unsigned i = first; i < first + nr && text_word(words, &word); i++)
		f->has[i] = parse(word, &f->v[i]);
}

static void take_line(struct figures *f, struct text text, const char *key, unsigned first,
		      unsigned nr)
{
	struct text rest;

	if (text_find(text, key, &rest))
		take(f, &rest, first, nr, text_u64);
}

static void parse_loadavg(struct figures *f, struct text line)
{
	const char *slash = memchr(line.p, '/', text_len(line));
	struct text before = { line.p, slash };

	if (!slash)
		return;
	take(f, &before, FIGURE_LOADS, 3, aggregate_hundredths);
	take(f, &before, FIGURE_RUNNABLE, 1, text_u64);
	take(f, &(struct text){ slash + 1, line.end }, FIGURE_THREADS, 2, text_u64);
}

void figures_parse(struct figures *f, unsigned file, struct text text)
{
	struct text line;

	for (unsigned i = 0; i < ARRAY_LEN(lines); i++)
		if (lines[i].file == file)
			take_line(f, text, lines[i].key, FIGURE_LINES + i, 1);
	if (file == NODE_FILE_stat) {
		figures_set(f, FIGURE_CPUS, aggregate_cpus(text));
		take_line(f, text, "cpu", FIGURE_TICKS, CPU_COLUMNS);
		for (size_t i = 0; i < ARRAY_LEN(stat_lines); i++)
			take_line(f, text, stat_lines[i].key, stat_lines[i].first,
				  stat_lines[i].nr);
	} else if (file == NODE_FILE_meminfo) {
		take_line(f, text, "MemTotal:", FIGURE_MEMORY_KIB, 1);
		take_line(f, text, "MemAvailable:", FIGURE_AVAILABLE_KIB, 1);
	} else if (file == NODE_FILE_loadavg && text_line(&text, &line)) {
		parse_loadavg(f, line);
	} else if (file == NODE_FILE_uptime && text_line(&text, &line)) {
		take(f, &line, FIGURE_UPTIME, 2, aggregate_hundredths);
	}
}

uint64_t figures_busy_ticks(const uint64_t *ticks)
{
	return ticks[USER] + ticks[NICE] + ticks[SYSTEM] + ticks[IRQ] + ticks[SOFTIRQ] +
	       ticks[STEAL];
}

uint64_t figures_total_ticks(const uint64_t *ticks)
{
	return figures_busy_ticks(ticks) + ticks[IDLE] + ticks[IOWAIT];
}

void figures_follow(struct figures *f, const struct figures *previous)
{
	const uint64_t *now = &f->v[FIGURE_TICKS], *before = &previous->v[FIGURE_TICKS];
	uint64_t busy = figures_busy_ticks(now) - figures_busy_ticks(before);
	uint64_t total = figures_total_ticks(now) - figures_total_ticks(before);

	figures_set(f, FIGURE_BUSY_PERMILLE, total ? MIN(1000 * busy / total, 1000) : 0);
	/* The kernel's rounding changes btime by a second, and start times would jump with it. */
	if (f->v[FIGURE_BTIME] + 1 - previous->v[FIGURE_BTIME] <= 2)
		f->v[FIGURE_BTIME] = previous->v[FIGURE_BTIME];
}

/* ---- sums ---- */

void figures_age(struct figures *f, uint64_t age_ms)
{
	f->v[FIGURE_UPTIME] += age_ms / 10;
}

static enum join join_of(unsigned figure)
{
	if (figure >= FIGURE_LINES)
		return lines[figure - FIGURE_LINES].join;
	if (figure == FIGURE_UPTIME || figure == FIGURE_LAST_PID)
		return JOIN_MAX;
	return figure == FIGURE_BTIME ? JOIN_MIN : JOIN_SUM;
}

void figures_add(struct figures *sums, const struct figures *f)
{
	for (unsigned i = 0; i < FIGURES_NR; i++) {
		if (!f->has[i])
			continue;
		if (!sums->has[i] || join_of(i) == JOIN_SUM)
			figures_set(sums, i, sums->v[i] + f->v[i]);
		else if (join_of(i) == JOIN_MIN ? f->v[i] < sums->v[i] : f->v[i] > sums->v[i])
			sums->v[i] = f->v[i];
	}
}

/* ---- to the kernel's format ---- */

static void show_hundredths(const uint64_t *v, unsigned nr, struct wire_writer *out)
{
	for (unsigned i = 0; i < nr; i++)
		text_printf(out, "%s%" PRIu64 ".%02" PRIu64, i ? " " : "", v[i] / 100, v[i] % 100);
}

static void show_stat(const struct figures *f, struct wire_writer *out)
{
	for (const struct stat_line *l = stat_lines; l < stat_lines + ARRAY_LEN(stat_lines); l++) {
		text_printf(out, "%s", l->key);
		for (unsigned i = 0; i < l->nr; i++)
			text_printf(out, " %" PRIu64, f->v[l->first + i]);
		text_put(out, "\n", 1);
	}
}

int figures_show(const struct figures *f, unsigned file, struct wire_writer *out)
{
	const bool is_padded = file == NODE_FILE_meminfo;

	for (unsigned i = 0; i < ARRAY_LEN(lines); i++)
		if (lines[i].file == file && f->has[FIGURE_LINES + i])
			text_printf(out, "%-*s %*" PRIu64 "%s\n", is_padded ? 15 : 0, lines[i].key,
				    is_padded ? 8 : 0, f->v[FIGURE_LINES + i], lines[i].unit);
	if (file == NODE_FILE_stat) {
		show_stat(f, out);
	} else if (file == NODE_FILE_loadavg) {
		show_hundredths(&f->v[FIGURE_LOADS], 3, out);
		text_printf(out, " %" PRIu64 "/%" PRIu64 " %" PRIu64 "\n", f->v[FIGURE_RUNNABLE],
			    f->v[FIGURE_THREADS], f->v[FIGURE_LAST_PID]);
	} else if (file == NODE_FILE_uptime) {
		show_hundredths(&f->v[FIGURE_UPTIME], 2, out);
		text_put(out, "\n", 1);
	}
	return out->err;
}

/* ---- on the wire: the version, a count, and each figure plus 1 (0: absent), in LEB128 ---- */

static void put_varint(struct wire_writer *w, uint64_t v)
{
	for (; v > 0x7f; v >>= 7)
		wire_put_u8(w, &(uint8_t){ (uint8_t)(v | 0x80) });
	wire_put_u8(w, &(uint8_t){ (uint8_t)v });
}

static int get_varint(struct wire_reader *r, uint64_t *ret)
{
	uint64_t v = 0;

	for (unsigned shift = 0; shift < 64 && r->p < r->end; shift += 7) {
		v |= (uint64_t)(*r->p & 0x7f) << shift;
		if (*r->p++ <= 0x7f) {
			*ret = v;
			return 0;
		}
	}
	return -EBADMSG;
}

int figures_put(struct wire_writer *w, const struct figures *f, unsigned nr)
{
	wire_put_name(w, &(const char *){ f->version });
	put_varint(w, nr);
	for (unsigned i = 0; i < nr; i++)
		put_varint(w, f->has[i] ? f->v[i] + 1 : 0);
	return w->err;
}

int figures_get(struct wire_reader *r, struct figures *ret)
{
	struct figures f = { 0 };
	const char *version;
	uint64_t nr, v;

	if (wire_get_name(r, &version) < 0 || get_varint(r, &nr) < 0)
		return -EBADMSG;
	snprintf(f.version, sizeof(f.version), "%s", version);
	for (unsigned i = 0; i < nr; i++) {
		if (get_varint(r, &v) < 0)
			return -EBADMSG;
		if (v && i < FIGURES_NR)
			figures_set(&f, i, v - 1);
	}
	*ret = f;
	return 0;
}
