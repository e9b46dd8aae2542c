import { expect, test } from 'vitest';
import { PrometheusMetrics } from '../../../../../src/base/telemetry/prometheus-metrics.ts';
import { PartitionMeters } from '../../../../../src/core/broker/monitoring/partition-meters.ts';

/** Meters of logs with names such as `a0`, of 10 bytes each. */
function metered(limit: number, names: string[]) {
  const metrics = new PrometheusMetrics({ processMetrics: false });
  const place = (name: string) => ({ topic: name[0], partition: Number(name[1]) });
  const meters = new PartitionMeters(metrics, limit, () =>
    names.map((name) => ({ topicPartition: place(name), sizeInBytes: 10 })),
  );
  const series = async (name: string) => {
    const line = new RegExp(`^varve_partition_${name}\\{topic="(.*)",partition="(.*)"} (.*)`, 'gm');
    return [...(await metrics.expose()).matchAll(line)].map((found) => found.slice(1).join(' '));
  };
  for (const name of names) meters.of(place(name)).producedBytes.add(10);
  return series;
}

test('partitions and topics beyond the limit share series, and no byte is left out', async () => {
  const series = metered(2, ['a0', 'a1', 'a2', 'a3', 'b0', 'c0', 'd0']);
  const expected = ['a 0 10', 'a 1 10', 'a (other) 20', 'b (other) 10', '(other) (other) 20'];
  expect(await series('size_bytes')).toEqual(expected);
  expect(await series('produced_bytes_total')).toEqual(expected);
});

test('a replica that leaves the broker makes room for another', async () => {
  const names = ['a0', 'b0'];
  const series = metered(1, names);
  names.shift();
  expect(await series('produced_bytes_total')).toEqual(['(other) (other) 10']);
  expect(await series('size_bytes')).toEqual(['(other) (other) 0', 'b 0 10']);
});

test('the limit 0 leaves one sum', async () => {
  expect(await metered(0, ['a0', 'b0'])('size_bytes')).toEqual(['(other) (other) 20']);
});
