"""Reads a partition from a follower, seeks to an offset outside the log, and prints the offsets that come then.

Arguments: a broker, the topic, the follower's id, its rack, and the offset.
"""

import json
import sys
import time

from confluent_kafka import Consumer, TopicPartition, libversion

broker, topic, follower, rack, offset = sys.argv[1:]
assert libversion()[0] == "2.0.2", libversion()
sources = []


def note_source(text):
    partitions = json.loads(text)["topics"].get(topic, {}).get("partitions", {})
    sources.append(partitions.get("0", {}).get("broker"))


consumer = Consumer(
    {
        "bootstrap.servers": broker,
        "group.id": topic,
        "enable.auto.commit": False,
        "auto.offset.reset": "earliest",
        "client.rack": rack,
        "statistics.interval.ms": 100,
        "stats_cb": note_source,
    }
)


def read_until(what, is_done):
    # A stalled client would go on after five minutes, when it returns to the leader by itself.
    deadline = time.monotonic() + 60
    offsets = []
    while not is_done(offsets):
        assert time.monotonic() < deadline, f"{what}: only {offsets}, from broker {sources[-1:]}"
        message = consumer.poll(0.1)
        if message is not None:
            assert message.error() is None, message.error()
            offsets.append(message.offset())
    return offsets


consumer.assign([TopicPartition(topic, 0, 3)])
read_until("before the seek", lambda offsets: len(offsets) == 2 and int(follower) in sources)
consumer.seek(TopicPartition(topic, 0, int(offset)))
print(read_until("after the seek", lambda offsets: len(offsets) == 2))
consumer.close()
