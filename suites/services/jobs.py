"""A Celery task that works for WORK seconds. As a program, it is the client that submits it."""

import importlib
import json
import os
import sys
import time

BROKER = "redis://broker"
app = importlib.import_module("celery").Celery(broker=BROKER)
# Otherwise the tasks that a killed worker had only prefetched would stay away for an hour.
app.conf.broker_transport_options = {
    "visibility_timeout": 10,
    "unacked_restore_interval": 2,
    "unacked_restore_throttle": 1,
}
results = importlib.import_module("redis").from_url(BROKER)


def work(value: int) -> None:
    time.sleep(float(os.environ["WORK"]))
    results.rpush("done", value)


# By default, a worker acknowledges a task before it runs it.
task = app.task(work, name="work")

if __name__ == "__main__":
    broker_error = importlib.import_module("kombu.exceptions").OperationalError
    for request in map(json.loads, sys.stdin):
        outcome = {"type": "ok"}
        try:
            task.apply_async([request["value"]], task_id=str(request["value"]), retry=False)
        except broker_error as error:
            outcome = {"type": "info", "error": str(error)}
        print(json.dumps({"id": request["id"]} | outcome), flush=True)
