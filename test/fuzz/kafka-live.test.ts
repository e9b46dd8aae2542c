import { expect, test } from 'vitest';
import { effort } from '../support/effort.ts';
import { fuzzKafkaLive } from './kafka-live.ts';

test('mutated requests of Kafka clients hurt neither the broker nor anybody else', async () => {
  const totals = await fuzzKafkaLive({ seed: 1, inputs: effort(3000, 1000) });
  expect(totals.violations).toEqual([]);
  expect(Math.min(...totals.bystanderRecords)).toBeGreaterThan(10);
  // Something got through, and something ended its connection.
  expect(totals.appended).toBeGreaterThan(0);
  expect(totals.ended['malformed request']).toBeGreaterThan(effort(100, 30));
});
