import { expect, test, vi } from 'vitest';
import { Log } from '../../../../../../src/core/log/log.ts';
import { openStore } from '../../../../../../src/tools/operations/stores/store.ts';
import { erasureWorld } from './erasure-world.ts';

/** Calls `ask` while a new leader's high watermark lies between an event and its erase marker. */
async function askNewLeader(ask) {
  const world = await erasureWorld({}, 3);
  const { append, erase, cluster, run, pass } = world;
  await cluster.move('s', 0, 1);
  await append('a', 'SECRET');
  await erase('a');
  await pass(1_000);
  // As after a failover, until the followers have reported how far they are.
  const actual = Object.getOwnPropertyDescriptor(Log.prototype, 'highWatermark').get;
  const lagging = vi.spyOn(Log.prototype, 'highWatermark', 'get').mockImplementation(function () {
    return this.topicPartition.topic === 's' ? 1 : actual.call(this);
  });
  try {
    await cluster.move('s', 0, 2);
    const response = ask(world);
    await pass(500);
    lagging.mockRestore();
    return await run(response);
  } finally {
    lagging.mockRestore();
  }
}

test('a new leader whose high watermark is below an erase marker lists no erased job', async () => {
  const { jobs } = await askNewLeader(({ admin }) => admin.listJobs('q'));
  expect(jobs.map(({ value }) => value)).toEqual([null]);
});

test('such a leader tells a copy of the store that the event is erased', async () => {
  const pieces = await askNewLeader(async ({ client }) => {
    const deps = { client, signal: new AbortController().signal, warn() {} };
    return await Array.fromAsync((await openStore(deps, 's')).read(0, 0, 2));
  });
  expect(pieces.flatMap(({ erasedOffsets }) => erasedOffsets)).toEqual([0]);
});
