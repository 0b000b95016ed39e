# SPDX-License-Identifier: GPL-2.0-or-later
"""The result of compare as tables, as a picture, and judged against the goals."""
import html
import math
import statistics
from typing import Any

from samples import interval

QUIET = 0.1  # Others may use so much of one processor.
COLOURS = ["#999999", "#e69f00", "#f0e442", "#0072b2", "#56b4e9", "#009e73", "#cc79a7", "#d55e00"]
SMALL = ["create", "create_4k", "mkdir", "rename", "unlink", "read_4k"]
PREVIOUS, OLDEST = "the first --also", "the second --also"  # The goals mean the last release and 19acdda.

# Each is (rows, the column that CFS is held against, must, aim): how many times as fast CFS has to be.
GOALS = [
    ([f"{op}.1" for op in SMALL], "passthrough", 1.5, 2.5),
    ([f"{op}.1" for op in SMALL], "pinned", 0.7, None),
    ([f"{op}.1" for op in SMALL], "moosefs", 3, None),
    (["create.8", "create_4k.8", "mkdir.8", "read_4k.8"], "passthrough", 1, 1.5),
    (["rename.8", "unlink.8"], "passthrough", 0.6, 1),
    ([f"{op}.8" for op in SMALL], "moosefs", 2, None),
    (["stat.cold", "ls.cold"], "passthrough", 1, 1.5),
    (["untar", "cp", "rm", "git.clone"], "passthrough", 0.67, 1),
    (["rand_write.1", "rand_write.16"], "moosefs", 1.5, 3),
    (["fsync_4k"], "moosefs", 1.1, 2),
    (["pgbench"], "moosefs", 0.9, 1.5),
    (["sqlite"], "moosefs", 1.15, 2),
    (["mariadb"], "moosefs", 1, 2),
    (["seq_write"], "moosefs", 1.15, 1.5),
    (["seq_write", "remote.seq_write"], "cephfs", 1.1, 1.5),
    (["seq_write", "remote.seq_write"], "moosesync", 1, 1.5),
    (["two.turns"], "moosefs", 0.8, 1.2),
    (["seq_read.cold"], "moosefs", 1.5, 2),
    (["remote.seq_read"], "moosefs", 1, 1.5),
    (["rand_read.1"], "moosefs", 2, 3),
    (["two.turns", "two.writer", "two.looker"], OLDEST, 1, 2),
    (["ls.cold", "ls.warm"], OLDEST, 0.95, 1.2),
    (["remote.seq_write", "remote.rand_write", "remote.rand_read", "remote.fsync_4k"], OLDEST, 0.95, 1.2),
]
NO_SLOWER = 0.95  # This is the must of every row against PREVIOUS.
STAT_WARM_MORE_US = 0.7
# Each is (row, must, aim): the most that the median of CFS may be.
LIMITS = [("git.requests", 500, 100), ("git.requests.long", 500, 100), ("failover", 400, 150),
          ("failover.machine", 500, 250)]


def is_time(row):
    return row["unit"] in ("s", "ms", "us", "requests")


def median(row, column, field="value"):
    values = [s[field] for s in row["samples"].get(column, {}).values() if field in s]
    return statistics.median(values) if values else None


def spread(row: dict[str, Any], column: str) -> float | None:
    values = [s["value"] for s in row["samples"].get(column, {}).values()]
    return interval(values) if values else None


def pairs(row, column, field="value"):
    """The figures of CFS and of that column, round by round."""
    ours, theirs = row["samples"].get("cfs", {}), row["samples"].get(column, {})
    return [(ours[n][field], theirs[n][field]) for n in ours if n in theirs]


def figure(value):
    if value is None:
        return "-"
    if value >= 1e4:
        return f"{value / 1e3:.0f}k" if value >= 1e5 else f"{value / 1e3:.1f}k"
    return f"{value:.0f}" if value >= 100 else f"{value:.3g}"


def judge_ratio(row, column, must, aim):
    ratios = [b / a if is_time(row) else a / b for a, b in pairs(row, column)]
    goal = {"row": row["title"], "against": column, "must": f"{must:.3g} x", "aim": f"{aim:.3g} x" if aim else "-"}
    if not ratios:
        return dict(goal, measured="-", range="-", verdict="not measured")
    ratio = statistics.median(ratios)
    return dict(goal, measured=f"{ratio:.2f} x", range=f"{min(ratios):.2f} to {max(ratios):.2f}",
                verdict="aim" if aim and ratio >= aim else "must" if ratio >= must else "MISSED")


def judge_stat_warm(row):
    more = [a - b for a, b in pairs(row, "local", "p50_us")]
    goal = {"row": row["title"], "against": "local", "must": f"+{STAT_WARM_MORE_US} us", "aim": "-"}
    if not more:
        return dict(goal, measured="-", range="-", verdict="not measured")
    return dict(goal, measured=f"{statistics.median(more):+.2f} us", range=f"{min(more):+.2f} to {max(more):+.2f}",
                verdict="must" if statistics.median(more) <= STAT_WARM_MORE_US else "MISSED")


def judge_limit(row: dict[str, Any], must: int, aim: int) -> dict[str, str]:
    values = [s["value"] for s in row["samples"].get("cfs", {}).values()]
    goal = {"row": row["title"], "against": "-", "must": f"{must} {row['unit']}", "aim": f"{aim} {row['unit']}"}
    if not values:
        return dict(goal, measured="-", range="-", verdict="not measured")
    value = statistics.median(values)
    return dict(goal, measured=f"{value:.0f} {row['unit']}", range=f"{min(values):.0f} to {max(values):.0f}",
                verdict="aim" if value <= aim else "must" if value <= must else "MISSED")


def judge(result):
    rows, also = result["rows"], dict(zip([PREVIOUS, OLDEST], result["also"]))
    goals = [judge_ratio(rows[key], also.get(column, column), must, aim)
             for keys, column, must, aim in GOALS for key in keys if key in rows]
    goals += [judge_limit(rows[key], must, aim) for key, must, aim in LIMITS if key in rows]
    goals += [judge_ratio(row, also[PREVIOUS], NO_SLOWER, None) for row in rows.values() if also]
    return goals + ([judge_stat_warm(rows["stat.warm"])] if "stat.warm" in rows else [])


def table(lines):
    """It is Markdown, and readable as it is."""
    widths = [max(len(line[i]) for line in lines) for i in range(len(lines[0]))]
    lines = [lines[0], ["-" * w for w in widths], *lines[1:]]
    return "".join("| " + " | ".join(c.rjust(w) if i else c.ljust(w) for i, (c, w) in enumerate(zip(line, widths))) + " |\n"
                   for line in lines)


def quietness(result):
    turns = result["turns"]
    others = sum(t["others_s"] for t in turns) / max(sum(t["seconds"] for t in turns), 1e-3)
    noisy = [t for t in turns if t["others_s"] > QUIET * t["seconds"] + 0.1]
    text = f"others used {max(others, 0):.0%} of a processor, and disturbed {len(noisy)} of {len(turns)} turns."
    if others > QUIET or len(noisy) > len(turns) / 10:
        return f"THE MACHINE WAS NOT QUIET, THESE ARE NO FIGURES: {text}"
    return f"The machine was quiet: {text}"


def cost_line(row: dict[str, Any], columns: list[str]) -> list[str]:
    """Each operation of a row in MB/s moves one MiB."""
    unit, factor = {"MB/s": ("s/GiB", 1024 / 1e6), "s": ("ms", 1e-3)}.get(row["unit"], ("us", 1))
    costs = [(median(row, c, "cpu_us"), median(row, c, "busiest_us")) for c in columns]
    return [f'{row["title"]}, {unit}',
            *(f"{figure(total * factor)} / {figure(busiest * factor)}" if total else "-" for total, busiest in costs)]


def spread_line(row: dict[str, Any], columns: list[str]) -> list[str]:
    spreads = [spread(row, c) for c in columns]
    return [row["title"], *("-" if s is None or s == math.inf else f"{s:.0%}" for s in spreads),
            str(max(map(len, row["samples"].values()), default=0))]


def text(result):
    columns, rows = list(result["columns"]), result["rows"].values()
    rates = [[f'{r["title"]}, {r["unit"]}', *(figure(median(r, c)) for c in columns)] for r in rows]
    latencies = [[r["title"], *(f'{figure(median(r, c, "p50_us"))} / {figure(median(r, c, "p99_us"))}' for c in columns)]
                 for r in rows if any(median(r, c, "p50_us") for c in columns)]
    fields = ["row", "against", "measured", "range", "must", "aim", "verdict"]
    parts = [f'`{result["command"]}`\n{result["machine"]}; rounds: {result["rounds"]} or more; {result["seconds"]:.0f} s.\n',
             "".join(f"* {name}: {about}\n" for name, about in result["columns"].items()),
             table([["medians of the rounds", *columns], *rates])]
    if costs := [cost_line(r, columns) for r in rows if any(median(r, c, "cpu_us") for c in columns)]:
        parts.append(table([["processor time of the daemons, all / busiest thread", *columns], *costs]))
    parts.append(table([["95 % interval of the mean, ±", *columns, "rounds"], *(spread_line(r, columns) for r in rows)]))
    if latencies:
        parts.append(table([["one call, median / p99, us", *columns], *latencies]))
    if result["failures"]:
        parts.append("".join(f"* FAILED: {failure}\n" for failure in result["failures"]))
    if result["goals"]:
        parts.append(table([["how many times as fast CFS is", *fields[1:]], *([g[f] for f in fields] for g in result["goals"])]))
    return "\n".join([*parts, quietness(result) + "\n"])


def svg(result):
    """A panel for each row. A bar is a speed, as a share of the best one that is not the local disk's."""
    columns, rows = list(result["columns"]), list(result["rows"].values())
    per_line, width, bar = 3, 400, 210
    height = 30 + 14 * len(columns)
    shapes = [f'<text x="10" y="18">{html.escape(quietness(result))} Longer is faster; the local bar is cut off.</text>']
    for n, row in enumerate(rows):
        x, y = 10 + n % per_line * width, 45 + n // per_line * height
        values = {c: median(row, c) for c in columns}
        speeds = {c: 1 / v if is_time(row) else v for c, v in values.items() if v}
        best = max((s for c, s in speeds.items() if c != "local"), default=1)
        shapes.append(f'<text x="{x}" y="{y}" font-weight="bold">{html.escape(row["title"])}, {row["unit"]}</text>')
        for i, column in enumerate(columns):
            top, length = y + 5 + 14 * i, min(speeds.get(column, 0) / best, 1.15) * bar
            shapes.append(f'<text x="{x}" y="{top + 10}">{column}</text>'
                          f'<rect x="{x + 80}" y="{top}" width="{length:.1f}" height="12" fill="{COLOURS[i % len(COLOURS)]}"/>'
                          f'<text x="{x + 84 + length:.1f}" y="{top + 10}">{figure(values[column])}</text>')
    size = f'width="{per_line * width}" height="{40 + -(-len(rows) // per_line) * height}"'
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="11">',
                      f'<rect {size} fill="white"/>', *shapes, "</svg>\n"])
