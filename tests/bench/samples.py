# SPDX-License-Identifier: GPL-2.0-or-later
"""The processor time of daemons, and how far a series of samples can be trusted."""
import collections
import contextlib
import math
import pathlib
import statistics
from collections.abc import Iterable, Sequence

TOLERANCE = 0.1
# The two-sided 95 % quantiles of Student's distribution, for 1, 2, ... degrees of freedom.
STUDENT_95 = [12.71, 4.30, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26, 2.23, 2.20, 2.18, 2.16, 2.14, 2.13]


def interval(samples: Sequence[float]) -> float:
    """Half of the 95 % interval of the mean, as a part of the mean. It is infinite for one sample."""
    if len(samples) < 2:
        return math.inf
    error = statistics.stdev(samples) / math.sqrt(len(samples))
    return error and STUDENT_95[min(len(samples) - 1, len(STUDENT_95)) - 1] * error / statistics.mean(samples)


class ProcessorClock:
    """Counts the time that the threads of some processes run. A thread that ends between two readings is missed."""

    def __init__(self, pids: Iterable[str]) -> None:
        self.pids = list(pids)
        self.nanoseconds = self.read()

    def read(self) -> collections.Counter[pathlib.Path]:
        times: collections.Counter[pathlib.Path] = collections.Counter()
        for pid in self.pids:
            with contextlib.suppress(OSError):
                for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
                    with contextlib.suppress(OSError):
                        times[task] = int((task / "schedstat").read_text().split()[0])
        return times

    def lap_by_thread(self) -> dict[pathlib.Path, float]:
        """The seconds of each thread since the last reading, by its directory in /proc."""
        before, self.nanoseconds = self.nanoseconds, self.read()
        return {task: used / 1e9 for task, used in (self.nanoseconds - before).items()}

    def lap(self) -> tuple[float, float]:
        """The seconds of all threads, and of the busiest one, since the last reading."""
        used = self.lap_by_thread().values()
        return sum(used), max(used, default=0)


def kind_of_thread(task: pathlib.Path) -> str:
    """The names of its program and of the thread, without numbers."""
    try:
        program, name = ((directory / "comm").read_text().strip() for directory in (task.parents[1], task))
    except OSError:
        return "threads that have ended"
    if task.name == task.parents[1].name:
        return f"{program}, main loop"
    return f"{program}, {'other threads' if name == program else name.rstrip('-0123456789')}"
