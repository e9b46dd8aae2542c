import { expect, test } from 'vitest';
import { type ScaleEvent, type Size, scaleEvents } from './scale-events.ts';
import type { Traffic } from './traffic.ts';

async function trafficOf(size: Size): Promise<Record<ScaleEvent, Traffic>> {
  const costs = await Array.fromAsync(scaleEvents(size));
  const entries = costs.map(([event, { traffic }]) => [event, traffic]);
  return Object.fromEntries(entries);
}

test('the traffic of a cluster grows no faster than its job', async () => {
  const small = await trafficOf({ brokers: 6, partitions: 200 });
  const wide = await trafficOf({ brokers: 12, partitions: 200 });
  const deep = await trafficOf({ brokers: 6, partitions: 800 });

  // Heartbeats grow with the brokers, and not with their square.
  expect(wide.idle.raft.messages).toBeLessThan(2.4 * small.idle.raft.messages);
  expect(wide.idle.calls.messages).toBeLessThan(2.4 * small.idle.calls.messages);
  // An idle partition sends nothing. Each pair of brokers has a ping and its answer a second.
  for (const kind of ['raft', 'calls', 'replication'] as const) {
    expect(deep.idle[kind].bytes, kind).toBeLessThanOrEqual(1.2 * small.idle[kind].bytes);
  }
  expect(deep.idle.replication.messages).toBeGreaterThan(0);
  expect(deep.idle.replication.messages).toBeLessThanOrEqual(2 * 2 * 6 * 5);
  // The partitions of a lost node share messages, and each other node hears of each once.
  for (const event of ['kill a broker', 'kill the controller', 'stop a broker'] as const) {
    expect(deep[event].raft.messages, event).toBeLessThan(1.5 * small[event].raft.messages);
    expect(deep[event].raft.bytes, event).toBeLessThan(4 * small[event].raft.bytes);
  }
  // Only the new broker gets the metadata.
  expect(wide['a new broker'].raft.bytes).toBeLessThan(1.5 * small['a new broker'].raft.bytes);
});
