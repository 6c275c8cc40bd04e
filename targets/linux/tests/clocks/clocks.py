"""Answers every line with what it was shown when it began, and what its clocks show now."""

import sys
import time

began = time.time_ns()
for _ in sys.stdin:
    print(began, time.time_ns(), time.monotonic_ns(), flush=True)
