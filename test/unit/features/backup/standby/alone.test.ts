import { expect, test } from 'vitest';
import { promoteFromStandby } from '../../../../../src/features/backup/restore.ts';
import { large, strings, TINY_PAGES } from '../backup-world.ts';
import { drain } from '../restore/readers.ts';
import { beforeCalls, imageOf, startFollower, twoSites } from './two-sites.ts';

// A standby that is promoted without its backups.

/** An original with every kind of state, and an open transaction. */
async function busySites(nodes = 1) {
  const sites = await twoSites({ paging: TINY_PAGES }, { nodes });
  const { original, store } = sites;
  const { run, admin, client, producer } = original;
  await original.cluster.addTopic('t');
  await run(admin.createEventStore('s'));
  await run(admin.createQueue('q', { topics: ['t'] }));
  await run(admin.createUser('alice', 'a long password'));
  let serial = 0;
  const change = async () => {
    await original.send('t', [`k=${++serial}`]);
    await run(client.eventStore('s', strings).append('a', [`${serial}`], { expected: 'any' }));
    await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
    await run(producer.schedule({ topic: 't', value: `later ${serial}`, delayMs: 3_600_000 }));
  };
  /** The plain restore that the standby is compared with still gets the backups. */
  const promoteWithoutDestination = () => {
    const calls = [];
    const { promoteAlone, standby } = sites;
    store.before = (_, name) => imageOf(standby).standby.isPromoted || calls.push(name);
    return promoteAlone().finally(() => expect(calls).toEqual([]));
  };
  return { ...sites, change, promoteWithoutDestination };
}

test('three nodes open as a plain restore of their last backup, and tell its age', async () => {
  const { original, standby, sync, change, promoteWithoutDestination } = await busySites(3);
  for (let round = 0; round < 12; round++) {
    await change();
    if (round === 5) await drain(original, 'q');
    await sync();
  }
  const open = original.client.producer({ ...strings, transactionalId: 'open' });
  void open.transaction((tx) =>
    tx.send({ topic: 't', value: 'open' }).then(() => new Promise(() => {})),
  );
  await original.pass(500);
  await change();
  const { id } = await sync();
  standby.cluster.servers.scheduler.skippedMs += 600_000;
  const { plan, records, groups, users, jobs } = await promoteWithoutDestination();
  expect([plan.backup, records['t'].length, users]).toEqual([id, 13, ['alice']]);
  expect([groups['g'][0] > 0, jobs['q'].length]).toEqual([true, 7 + 13]);
  expect(plan.warnings).toContainEqual(
    expect.stringMatching(/opens as the original was at .* ago/),
  );
});

test('a follower that dies within a backup has kept the rest of it', async () => {
  const { original, standby, sync, change, promoteWithoutDestination } = await busySites();
  await sync();
  await change();
  await original.send(
    't',
    large(40).map((value) => `k=${value}`),
  );
  const { id } = await original.backUp();
  const follower = startFollower(standby, standby.client);
  beforeCalls(
    follower.deps.cluster,
    () => imageOf(standby).standby.backup === id && follower.abort(),
  );
  expect(await follower.next()).toBe('stopped');
  expect(standby.log('t').logEndOffset).toBe(0);
  expect((await promoteWithoutDestination()).records['t']).toHaveLength(41);
});

test('a killed promotion whose backup is pruned names the way on', async () => {
  const { original, standby, store, sync, change, kill } = await busySites();
  await sync();
  await change();
  const { id } = await original.backUp();
  await kill(Number.POSITIVE_INFINITY);
  await original.backUp({ full: true });
  for (const name of store.objects.keys())
    if (name.startsWith('leases/')) store.objects.delete(name);
  await original.prune();
  await expect(standby.restore()).rejects.toThrow('varve backup restore --from-standby');
  const { plan } = await standby.run(promoteFromStandby(standby.depsOf(standby.client), {}));
  expect(plan.backup).toBe(id);
  expect(await standby.cluster.records('t', 0)).toHaveLength(1);
});

test('a lost destination names the way on', async () => {
  const { standby, store, sync } = await busySites();
  await sync();
  store.objects.clear();
  await expect(standby.restore()).rejects.toThrow(/--from-standby" promotes .* as of 20/);
});

test('the kept files do not grow with the backups that have passed', async () => {
  const { original, standby, sync } = await busySites();
  for (let round = 0; round < 10; round++) {
    await original.send(
      't',
      large(4).map((value) => `k=${value}`),
    );
    await sync();
  }
  const { logStartOffset, logEndOffset } = standby.log('__standby_files');
  expect(logEndOffset - logStartOffset).toBeLessThan(logEndOffset / 3);
});

test('no client reads the kept files', async () => {
  const { standby, sync } = await busySites();
  await sync();
  const consumer = standby.client.consumer({
    topics: ['__standby_files'],
    from: 'earliest',
    until: 'end',
    requestTimeoutMs: 2_000,
  });
  await expect(standby.run(Array.fromAsync(consumer))).rejects.toThrow('is closed');
});

test('a standby whose files were deleted says so, and its follower keeps them again', async () => {
  const { standby, sync, change, promoteWithoutDestination } = await busySites();
  await sync();
  await standby.run(standby.admin.deleteTopic('__standby_files'));
  await expect(standby.run(promoteFromStandby(standby.depsOf(standby.client), {}))).rejects.toThrow(
    'needs the destination',
  );
  await change();
  await sync();
  expect((await promoteWithoutDestination()).records['t']).toHaveLength(1);
});
