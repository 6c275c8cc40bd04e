"""One Maelstrom node for kafka and broadcast.

maelstrom_responses.py DEFECT
"""

import json
import sys
import time

defect = sys.argv[1]
logs, due = {}, []


def respond(request):
    kind = request["type"]
    if kind == "send":
        log = logs.setdefault(request["key"], [])
        log.append(request["msg"])
        return {"offset": len(log) - 1}
    if kind == "poll":
        starts = request["offsets"]
        if defect == "shares-offset":
            starts = dict.fromkeys(starts, min(starts.values()))
        return {"msgs": {k: list(enumerate(logs.get(k, [])))[at:] for k, at in starts.items()}}
    if kind == "broadcast":
        delay = 0.2 if "lags" in defect else 0
        free = due[-1][0] if due else 0
        due.append((max(free, time.monotonic()) + delay, request["message"]))
    if kind == "read":
        visible = [message for at, message in due if at <= time.monotonic()]
        if defect == "invents":
            visible.append(999_999_999)
        return {"messages": visible[1:] if "loses" in defect else visible}
    return {}


for line in sys.stdin:
    message = json.loads(line)
    request = message["body"]
    body = respond(request) | {"type": request["type"] + "_ok"}
    if defect != "omits-id":
        body["in_reply_to"] = request["msg_id"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
