"""Prints the values of a topic, and its errors; see fetch-sessions.ts."""

import sys

from confluent_kafka import Consumer, TopicPartition

server, topic = sys.argv[1:]
consumer = Consumer({"bootstrap.servers": server, "group.id": topic, "fetch.wait.max.ms": 100})
consumer.assign([TopicPartition(topic, each, 0) for each in consumer.list_topics(topic).topics[topic].partitions])
while True:
    message = consumer.poll()
    print(f"error {message.error()}" if message.error() else f"value {message.value().decode()}", flush=True)
