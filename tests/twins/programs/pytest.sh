#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Runs 40 tests in two workers of pytest -n. Each test waits for its step.
# needs: python3-xdist
cat >test_steps.py <<'END'
import os, time, pytest

@pytest.mark.parametrize("step", range(1, 41))
def test_step(step, tmp_path, capfd):
    print(step)
    (tmp_path / "square").write_text(str(step * step))
    open(".started", "w").close()
    while not os.path.exists(f"step{step}"):
        time.sleep(0.1)
    assert capfd.readouterr().out == f"{step}\n"
    assert int((tmp_path / "square").read_text()) == step * step
END
{
	until [[ -e .started ]]; do sleep 0.2; done
	pace | while read -r step; do : >"step$step"; done
} >/dev/null &
PYTHONDONTWRITEBYTECODE=1 python3 -m pytest -n 2 -q -rA | grep -E '^(PASSED|FAILED|ERROR)' | sort
wait
