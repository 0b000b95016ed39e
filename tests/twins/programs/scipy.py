# SPDX-License-Identifier: GPL-2.0-or-later
# Integrates an oscillator. It imports a module late.
# needs: python3-scipy
import sys

import scipy.integrate

state = [1, 0]
for step in map(int, sys.stdin):
    state = scipy.integrate.solve_ivp(lambda _, y: [y[1], (1 - y[0] ** 2) * y[1] - y[0]], (0, 3), state).y[:, -1]
    print(step, state)
    if step == 20:
        import scipy.io
        scipy.io.mmwrite("state.mtx", [state])
