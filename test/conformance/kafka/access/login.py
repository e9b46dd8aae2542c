"""The Python clients at a secured listener; see attempts.ts."""

import io
import json
import logging
import sys
import time


def confluent_kafka(attempt):
    from confluent_kafka import Consumer, KafkaException, Producer

    topic, errors = attempt["topic"], []
    settings = {**attempt["librdkafka"], "log_level": 0, "error_cb": errors.append}
    if "token" in attempt:
        settings["oauth_cb"] = lambda _: (attempt["token"], time.time() + 600)
    producer = Producer(settings)
    producer.produce(topic, topic, on_delivery=lambda error, _: error and errors.append(error))
    while producer.flush(0.1) > 0 and not errors:
        pass
    if errors:
        producer.purge()
        raise KafkaException(errors[0])
    consumer = Consumer({**settings, "group.id": topic, "auto.offset.reset": "earliest"})
    try:
        consumer.subscribe([topic])
        return consumer.poll(30).value().decode()
    finally:
        consumer.close()


def kafka_python(attempt):
    from kafka import KafkaConsumer, KafkaProducer
    from kafka.net.sasl.oauth import AbstractTokenProvider

    class Provider(AbstractTokenProvider):
        def token(self):
            return attempt["token"]

    topic = attempt["topic"]
    settings = {"bootstrap_servers": attempt["server"], "ssl_cafile": attempt["ca"]}
    if "cert" in attempt:
        settings.update(security_protocol="SSL", ssl_certfile=attempt["cert"], ssl_keyfile=attempt["key"])
    else:
        settings.update(
            security_protocol="SASL_SSL",
            sasl_mechanism=attempt["mechanism"],
            sasl_plain_username=attempt.get("username"),
            sasl_plain_password=attempt.get("password"),
            sasl_oauth_token_provider=Provider(),
        )
    # It only logs a failed login, and tries again until its time is over.
    log = io.StringIO()
    logging.basicConfig(stream=log, level=logging.ERROR, force=True)
    try:
        producer = KafkaProducer(**settings, bootstrap_timeout_ms=3_000)
    except Exception as error:
        raise RuntimeError(log.getvalue()) from error
    try:
        producer.send(topic, topic.encode()).get(30)
    finally:
        producer.close(1)
    consumer = KafkaConsumer(topic, **settings, group_id=topic, auto_offset_reset="earliest", consumer_timeout_ms=30_000)
    try:
        return next(consumer).value.decode()
    finally:
        consumer.close()


run = {"confluent-kafka": confluent_kafka, "kafka-python": kafka_python}[sys.argv[1]]
for each in json.loads(sys.argv[2]):
    try:
        outcome = run(each)
    except Exception as error:
        outcome = repr(error)
    print(json.dumps({"outcome": outcome}), flush=True)
