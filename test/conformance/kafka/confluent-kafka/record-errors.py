"""Sends one batch in which every other record is invalid, and prints each record's error."""

import json
import sys

from confluent_kafka import Producer

server, topic, count, fault = sys.argv[1:]
producer = Producer({"bootstrap.servers": server, "linger.ms": 60_000})
producer.list_topics(topic, timeout=30)
errors = [None] * int(count)


def delivered(error, message):
    errors[int(message.value())] = error and error.name()


for index in range(len(errors)):
    fields = {"key": "k"} | (json.loads(fault) if index % 2 else {})
    producer.produce(topic, str(index), partition=0, on_delivery=delivered, **fields)
producer.flush(30)
print(json.dumps(errors))
