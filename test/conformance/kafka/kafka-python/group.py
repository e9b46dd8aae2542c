"""kafka-python as a member of a group, and its admin client."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "harness"))

from kafka import KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import KafkaAdminClient
from kafka.coordinator.assignors.cooperative_sticky import CooperativeStickyAssignor
from kafka.coordinator.assignors.range import RangePartitionAssignor
from kafka.errors import NoError
from kafka.structs import OffsetAndMetadata
from group import Unsupported, assigned, group_id, job, positions, read, serve, topic

RECONNECT = {"reconnect_backoff_max_ms": 500}
servers = job["server"].split(",")
admin = KafkaAdminClient(bootstrap_servers=servers, **RECONNECT)
consumer = None
producer = None


def join(instanceId=None, isCooperative=False, isModern=False):
    global consumer
    if isModern:
        raise Unsupported("kafka-python has only the classic protocol")
    consumer = KafkaConsumer(
        topic, bootstrap_servers=servers, group_id=group_id, enable_auto_commit=False,
        auto_offset_reset="earliest", fetch_max_wait_ms=100, group_instance_id=instanceId,
        session_timeout_ms=job["sessionTimeoutMs"], heartbeat_interval_ms=500,
        partition_assignment_strategy=[CooperativeStickyAssignor if isCooperative else RangePartitionAssignor],
        isolation_level="read_committed", **RECONNECT,
    )


def poll():
    if consumer is None:
        return
    # The client never learns its assignment if it comes between two polls. Transactions begin after that.
    found = consumer.poll(timeout_ms=1_500 if producer is None else 50)
    assigned([each.partition for each in consumer.assignment()])
    for records in found.values():
        for each in records:
            read(each.partition, each.offset, each.value)


def offsets_with(metadata):
    return {TopicPartition(topic, at): OffsetAndMetadata(offset, metadata, -1) for at, offset in positions.items()}


def commit(metadata=""):
    consumer.commit(offsets_with(metadata))


def leave():
    global consumer
    consumer.close()
    consumer = None


def committed():
    found = admin.list_group_offsets(group_id)[group_id]
    return sorted([at.partition, each.offset, each.metadata] for at, each in found.items())


def list_groups():
    return [each["group_id"] for each in admin.list_groups()]


def describe():
    group = admin.describe_groups([group_id])[group_id]
    members = [
        sorted(at for each in member["member_assignment"]["assigned_partitions"] for at in each["partitions"])
        for member in group["members"]
    ]
    return {"state": group["group_state"], "members": members}


def reset(offsets):
    wanted = {TopicPartition(topic, at): OffsetAndMetadata(offset, "", -1) for at, offset in offsets}
    for error in admin.alter_group_offsets(group_id, wanted).values():
        if error is not NoError:
            raise error()


def delete():
    [(_, outcome)] = admin.delete_groups([group_id]).items()
    if outcome != "OK":
        raise RuntimeError(outcome)


def begin():
    global producer
    if producer is None:
        producer = KafkaProducer(bootstrap_servers=servers, transactional_id=group_id, **RECONNECT)
        producer.init_transactions()
    producer.begin_transaction()


def send(partition, value):
    producer.send(topic, value.encode(), partition=partition).get(30)


def send_offsets():
    producer.send_offsets_to_transaction(offsets_with(""), consumer.group_metadata())


def end(commits):
    (producer.commit_transaction if commits else producer.abort_transaction)()


serve({
    "join": join, "commit": commit, "leave": leave, "committed": committed, "list": list_groups,
    "describe": describe, "reset": reset, "delete": delete,
    "begin": begin, "send": send, "sendOffsets": send_offsets, "end": end,
}, poll)
