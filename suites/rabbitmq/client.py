"""A client of one RabbitMQ server: an operation a line, as docs/guides/write-a-client.md has it.

    client.py ADDRESS QUEUE-TYPE    a queue for each key, which can also be used as a set

A message that was confirmed is in the queue. An error is indeterminate only once a message or an
acknowledgment may have been sent. A read takes all messages, and closes its channel, which puts
them back.
"""

import json
import sys

import pika
from pika.exceptions import AMQPError

address, kind = sys.argv[1:]
connection = publisher = None
# Whether the current operation has come to the request that changes its queue.
may_have_effect = False


def connect():
    """A connection, and a channel on which the server confirms what it has."""
    global connection, publisher
    wanted = pika.ConnectionParameters(address, socket_timeout=1, connection_attempts=1)
    connection = pika.BlockingConnection(wanted)
    publisher = connection.channel()
    publisher.confirm_delivery()


def disconnect():
    """Ends the connection, since messages that a read has taken are not back before that."""
    global connection
    broken, connection = connection, None
    try:
        if broken and broken.is_open:
            broken.close()
    except (AMQPError, OSError):
        pass  # It has ended by itself.


def perform(f, key, value):
    """What became of the operation."""
    global may_have_effect
    queue, may_have_effect = f"k{key}", False
    if connection is None:
        connect()
    arguments = {"x-queue-type": kind}
    # Every read redelivers. Since RabbitMQ 4.0, a quorum queue drops a message after 20 of those
    # unless the limit is -1, which earlier versions refuse.
    if kind == "quorum" and int(connection._impl.server_properties["version"].split(".")[0]) >= 4:
        arguments["x-delivery-limit"] = -1
    publisher.queue_declare(queue, durable=True, arguments=arguments)
    if f == "dequeue":
        delivery, _, body = publisher.basic_get(queue)
        if delivery:
            may_have_effect = True
            publisher.basic_ack(delivery.delivery_tag)
        return {"type": "ok", "value": int(body) if delivery else None}
    if f in ("add", "enqueue"):
        lasting = pika.BasicProperties(delivery_mode=2)
        may_have_effect = True
        publisher.basic_publish("", queue, str(value), lasting, mandatory=True)
        return {"type": "ok"}
    reader, elements = connection.channel(), set()
    while (message := reader.basic_get(queue))[0]:
        elements.add(int(message[2]))
    reader.close()
    # The messages return a moment later, and the next read must find them.
    while publisher.queue_declare(queue, passive=True).method.message_count < len(elements):
        connection.sleep(0.01)
    return {"type": "ok", "value": sorted(elements)}


for line in sys.stdin:
    op = json.loads(line)
    try:
        outcome = perform(op["f"], op["key"], op["value"])
    except (AMQPError, OSError) as error:
        outcome = {"type": "info" if may_have_effect else "fail", "error": repr(error)}
    print(json.dumps({"id": op["id"]} | outcome), flush=True)
    if outcome["type"] != "ok":
        disconnect()
