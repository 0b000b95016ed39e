# SPDX-License-Identifier: GPL-2.0-or-later
"""The files in $DATA, which the programs read."""
import random


def write_inputs(data):
    chance = random.Random(1)
    words = ["".join(chance.choices("etaoinshrdlucmfw", k=chance.randint(2, 9))) for _ in range(2000)]
    lines = [" ".join(chance.choices(words, k=8)) + "\n" for _ in range(12000)]
    data.mkdir()
    (data / "text").write_text("".join(lines))
    (data / "table.csv").write_text("".join(f"{i},{chance.choice(words[:12])},{chance.randrange(1000)}\n" for i in range(8000)))
    for i in range(200):
        path = data / "tree" / f"dir{i // 10:02}" / f"file{i:03}.txt"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("".join(lines[i * 60:i * 60 + 60]))
