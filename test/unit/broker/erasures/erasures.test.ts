import { expect, test, vi } from 'vitest';
import { Log } from '../../../../src/log/log.ts';
import { erasureWorld } from './erasure-world.ts';

test('a new leader whose high watermark is below an erase marker lists no erased job', async () => {
  const { append, erase, admin, cluster, run, pass } = await erasureWorld({}, 3);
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
    const listed = admin.listJobs('q');
    await pass(500);
    lagging.mockRestore();
    expect((await run(listed)).jobs.map(({ value }) => value)).toEqual([null]);
  } finally {
    lagging.mockRestore();
  }
});
