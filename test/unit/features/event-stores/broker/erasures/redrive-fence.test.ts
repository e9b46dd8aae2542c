import { expect, test, vi } from 'vitest';
import { delay } from '../../../../../../src/base/env/abortable.ts';
import { Archive } from '../../../../../../src/features/backup/archive.ts';
import { Cluster } from '../../../../../../src/features/backup/cluster.ts';
import { createBackup } from '../../../../../../src/features/backup/create.ts';
import { restoreBackup } from '../../../../../../src/features/backup/restore.ts';
import { Transfer } from '../../../../../../src/features/backup/transfer.ts';
import { DeadLetterLog } from '../../../../../../src/features/queues/broker/dead-letters/dead-letter-log.ts';
import { MemoryStore } from '../../../backup/backup-world.ts';
import { erasureWorld } from './erasure-world.ts';

type World = Awaited<ReturnType<typeof erasureWorld>>;

/** Begins a redrive that stalls with letters in a broker's memory, until the result is called. */
async function stalledRedrive(world: World): Promise<() => Promise<number>> {
  const stalled = Promise.withResolvers<void>();
  const { find } = DeadLetterLog.prototype;
  using spy = vi.spyOn(DeadLetterLog.prototype, 'find').mockImplementation(async function (
    ...args
  ) {
    const found = await find.apply(this, args);
    await stalled.promise;
    return found;
  });
  const redriving = world.admin.redrive('q', { timeoutMs: 60_000 });
  await world.pass(100);
  expect(spy).toHaveBeenCalled();
  return () => {
    stalled.resolve();
    return redriving;
  };
}

async function jobsOf(world: World): Promise<string[]> {
  const { seen } = world.work();
  await world.pass(1_000);
  return seen;
}

test.for(['the purge', 'its check'])(
  'a redrive that stalls until after %s returns no erased event, though the controller is slow',
  async (stall) => {
    const world = await erasureWorld();
    const { run, admin } = world;
    // Each of these becomes a batch of dead letters, and the redrive reads the second ahead.
    for (const key of ['b', 'a']) {
      await world.append(key, key);
      await world.append('a', 'SECRET');
      await world.rejectAll();
    }
    await world.erase('a');
    const goOn = await stalledRedrive(world);
    await run(admin.deleteTopic('s'));
    const { controller } = world.cluster.servers.node(1).server.broker.services;
    const purge = controller.purgeTopics.bind(controller);
    using _ = vi.spyOn(controller, 'purgeTopics').mockImplementation(async (...args) => {
      await delay(25_000, world.env.timers);
      if (stall === 'its check') void goOn();
      await delay(100, world.env.timers);
      return await purge(...args);
    });
    const gone = new AbortController();
    admin.purgeTopic('s', { signal: gone.signal }).catch(() => {});
    await world.pass(2_000);
    gone.abort();
    await world.pass(25_000);
    await run(goOn());
    expect(await jobsOf(world)).toEqual(['b#1']);
  },
);

test('the same holds for the purge of a restored store whose original is still there', async () => {
  const world = await erasureWorld();
  const { run, admin, client, env } = world;
  const warn = () => {};
  const deps = {
    warn,
    archive: new Archive(new MemoryStore()),
    transfer: new Transfer(env),
    cluster: new Cluster(client, env, undefined, warn),
  };
  await world.append('b', 'b');
  await world.append('a', 'SECRET');
  await run(createBackup(deps));
  await run(admin.deleteTopic('s'));
  await run(restoreBackup(deps, { topic: 's' }));
  await world.rejectAll();
  await world.erase('a');
  const goOn = await stalledRedrive(world);
  await run(admin.deleteTopic('s', { purge: true }));
  await run(goOn());
  expect(await jobsOf(world)).toEqual(['b#1']);
});
