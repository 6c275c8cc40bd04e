"""No seat is sold twice, and every confirmed reservation is in the last list."""

import json
import sys
from typing import Any

done = [op for op in map(json.loads, sys.stdin) if op["type"] == "ok"]
last = [op for op in done if op["f"] == "list"][-1]
sold: dict[int, Any] = {}
verdict: dict[str, Any] = {"valid": True}
for op in (op for op in done if op["f"] == "reserve"):
    seat, passenger = op["value"]["seat"], op["value"]["passenger"]
    if seat in sold:
        indexes = [sold[seat]["index"], op["index"]]
        verdict = {"valid": False, "message": f"seat {seat} was sold twice", "operations": indexes}
        break
    if last["result"].get(str(seat)) != passenger:
        verdict = {"valid": False, "message": f"seat {seat} was lost", "operations": [op["index"]]}
    sold[seat] = op
print(json.dumps(verdict))
