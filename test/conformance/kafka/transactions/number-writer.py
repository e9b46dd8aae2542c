"""See compressed-topics.ts."""

import itertools
import select
import sys

from confluent_kafka import Producer

servers, topic, codec, mode = sys.argv[1:]
is_transactional = mode == "transactional"
settings = {"bootstrap.servers": servers, "compression.type": codec, "enable.idempotence": True, "linger.ms": 0}
producer = Producer({**settings, "transactional.id": topic} if is_transactional else settings)


def check(error, _):
    assert error is None, error


if is_transactional:
    producer.init_transactions()
count = 0
for turn in itertools.count(1):
    if is_transactional:
        producer.begin_transaction()
    for number in range(count, count + 60):
        producer.produce(topic, str(number), "k" * 2000, number % 3, on_delivery=check)
        producer.poll(0)
        has_ended = select.select([sys.stdin], [], [], 0.002)[0]
    if is_transactional and turn % 4 == 0:
        producer.flush()
        producer.abort_transaction()
        continue
    if is_transactional:
        producer.commit_transaction()
    count += 60
    if has_ended:
        break
producer.flush()
print(count)
