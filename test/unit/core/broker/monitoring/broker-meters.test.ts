import { expect, test } from 'vitest';
import { Errors } from '../../../../../src/base/model/errors.ts';
import { NO_LEADER_EPOCH } from '../../../../../src/base/model/ids.ts';
import { PrometheusMetrics } from '../../../../../src/base/telemetry/prometheus-metrics.ts';
import { BrokerMeters } from '../../../../../src/core/broker/monitoring/broker-meters.ts';
import { PartitionMeters } from '../../../../../src/core/broker/monitoring/partition-meters.ts';
import { makeBatch } from '../../log/log-world.ts';

const topicPartition = { topic: 't', partition: 0 };
const logs = () => [{ topicPartition, sizeInBytes: 0 }];

function meters() {
  let nowMs = 1_000;
  const metrics = new PrometheusMetrics({ processMetrics: false });
  const clock = { monotonicMs: () => nowMs, wallMs: () => nowMs };
  return {
    metrics,
    meters: new BrokerMeters(metrics, clock, new PartitionMeters(metrics, 1, logs)),
    pass: (ms: number) => {
      nowMs += ms;
    },
  };
}

const item = (bytes: number) => ({
  topic: 't',
  partition: 0,
  topicId: new Uint8Array(0),
  records: new Uint8Array(bytes),
});

const result = (error = Errors.NONE) => ({
  error,
  detail: '',
  baseOffset: 0,
  logAppendTimeMs: -1,
  logStartOffset: 0,
  leaderId: -1,
  leaderEpoch: NO_LEADER_EPOCH,
});

test('produced bytes, the time to the answer, and errors by name are counted', async () => {
  const { metrics, meters: counted, pass } = meters();
  const beganMs = counted.produceBegun([item(100), item(20)]);
  pass(250);
  counted.produceEnded(beganMs, [result(), result(Errors.MESSAGE_TOO_LARGE)]);
  const text = await metrics.expose();
  expect(text).toContain('varve_broker_produced_bytes_total 120');
  expect(text).toContain('varve_broker_produce_seconds_sum 0.25');
  expect(text).toContain('varve_broker_produce_errors_total{error="MESSAGE_TOO_LARGE"} 1');
  expect(text).not.toContain('error="NONE"');
});

test('fetched bytes and the records of all batches are counted', async () => {
  const { metrics, meters: counted } = meters();
  const batch = makeBatch();
  counted.fetched(topicPartition, [Buffer.concat([batch, batch]), batch]);
  const text = await metrics.expose();
  expect(text).toContain(`varve_broker_fetched_bytes_total ${3 * batch.length}\n`);
  expect(text).toContain('varve_partition_fetched_records_total{topic="t",partition="0"} 3\n');
});
