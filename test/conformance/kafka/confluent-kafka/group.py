"""librdkafka through confluent-kafka as a member of a group, and its admin client."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "harness"))

from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from group import assigned, group_id, job, positions, read, serve, topic

admin = AdminClient({"bootstrap.servers": job["server"]})
consumer = None
producer = None


def wait(futures):
    [future] = futures.values()
    return future.result(30)


def join(instanceId=None, isCooperative=False, isModern=False):
    global consumer
    classic = {
        "session.timeout.ms": job["sessionTimeoutMs"], "heartbeat.interval.ms": 500,
        "partition.assignment.strategy": "cooperative-sticky" if isCooperative else "range",
    }
    consumer = Consumer({
        "bootstrap.servers": job["server"], "group.id": group_id, "enable.auto.commit": False,
        "auto.offset.reset": "earliest", "fetch.wait.max.ms": 100, "reconnect.backoff.max.ms": 500,
        **({"group.protocol": "consumer"} if isModern else classic),
        **({"group.instance.id": instanceId} if instanceId else {}),
    })
    consumer.subscribe([topic])


def poll():
    if consumer is None:
        return
    messages = consumer.consume(100, 0.1)
    assigned([each.partition for each in consumer.assignment()])
    for message in messages:
        if message.error():
            print(message.error().str(), file=sys.stderr, flush=True)
        else:
            read(message.partition(), message.offset(), message.value())


def commit(metadata=""):
    offsets = [TopicPartition(topic, at, offset, metadata) for at, offset in positions.items()]
    for each in consumer.commit(offsets=offsets, asynchronous=False):
        if each.error:
            raise KafkaException(each.error)


def leave():
    global consumer
    consumer.close()
    consumer = None


def committed():
    found = wait(admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group_id)]))
    return sorted([each.partition, each.offset, each.metadata] for each in found.topic_partitions)


def list_groups():
    found = admin.list_consumer_groups().result(30)
    return [each.group_id for each in found.valid]


def describe():
    group = wait(admin.describe_consumer_groups([group_id]))
    members = [sorted(at.partition for at in each.assignment.topic_partitions) for each in group.members]
    return {"state": group.state.name.capitalize(), "members": members}


def reset(offsets):
    wanted = [TopicPartition(topic, *each) for each in offsets]
    for each in wait(admin.alter_consumer_group_offsets(
            [ConsumerGroupTopicPartitions(group_id, wanted)])).topic_partitions:
        if each.error:
            raise KafkaException(each.error)


def delete():
    wait(admin.delete_consumer_groups([group_id]))


def begin():
    global producer
    if producer is None:
        producer = Producer({"bootstrap.servers": job["server"], "transactional.id": group_id})
        producer.init_transactions(30)
    producer.begin_transaction()


def send(partition, value):
    errors = []
    producer.produce(topic, value, partition=partition, on_delivery=lambda error, _: errors.append(error))
    producer.flush(30)
    if errors != [None]:
        raise RuntimeError(errors)


def send_offsets():
    offsets = [TopicPartition(topic, at, offset) for at, offset in positions.items()]
    producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), 30)


def end(commits):
    (producer.commit_transaction if commits else producer.abort_transaction)(30)


serve({
    "join": join, "commit": commit, "leave": leave, "committed": committed, "list": list_groups,
    "describe": describe, "reset": reset, "delete": delete,
    "begin": begin, "send": send, "sendOffsets": send_offsets, "end": end,
}, poll)
