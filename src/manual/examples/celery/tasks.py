import os

from celery import Celery

app = Celery(broker=f"confluentkafka://{os.environ.get('KAFKA_BROKER', '127.0.0.1:9092')}")
app.conf.update(
    # Celery would create its topic with one copy. -1 takes the default of the cluster.
    broker_transport_options={
        "replication_factor": -1,
        "num_partitions": 4,
        # Celery does not wait for its topic, so the first task could create one with other settings.
        "kafka_producer_config": {"allow.auto.create.topics": False},
    },
    # An acknowledgement commits all that the worker has fetched. So it fetches one task at a time,
    # or a crash would lose the others.
    task_acks_late=True,
    worker_concurrency=1,
    worker_prefetch_multiplier=1,
    # Celery's Kafka transport has no broadcasts.
    worker_enable_remote_control=False,
)


@app.task
def add(a: int, b: int) -> int:
    return a + b
