#!/usr/bin/env -S cfs run --resume bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Runs a test suite, which captures output in removed files and has directories in /tmp.
# needs: pytest-3
set -e -o pipefail
module load simulate
export PYTHONDONTWRITEBYTECODE=1
cat >test_model.py <<'END'
import subprocess, pytest

@pytest.mark.parametrize("step", range(1, 9))
def test_step(step, tmp_path, capfd):
    print("before")
    (tmp_path / "input").write_text(str(step))
    subprocess.run(["simulate", str(step), tmp_path / "input"], check=True)
    assert capfd.readouterr().out.startswith(f"before\nstep {step} energy")
    assert len(list(tmp_path.parent.glob("*0/input"))) == step
END
pytest-3 -q -rA | sed 's/ in [0-9.]*s.*//'
