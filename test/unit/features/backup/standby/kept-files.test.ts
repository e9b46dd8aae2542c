import { expect, test, vi } from 'vitest';
import { backupMethods } from '../../../../../src/base/rpc/api/services.ts';
import { KeptArchive } from '../../../../../src/features/backup/standby/kept-archive.ts';
import { anotherClient } from '../../../../support/client-world.ts';
import { large } from '../backup-world.ts';
import { beforeCalls, imageOf, startFollower, twoSites } from './two-sites.ts';

const keptLogs = ({ cluster }) =>
  [0, 1].map((at) =>
    cluster.servers.node(1).server.broker.services.replicas.partition('__standby_files', at),
  );
const keptOffsets = (world) =>
  keptLogs(world).reduce((sum, { log }) => sum + log.logEndOffset - log.logStartOffset, 0);

/** The result lets a follower run up to a call, and holds it there. */
function pauser(follower, standby) {
  let due, reached, released;
  beforeCalls(follower.deps.cluster, async (method, request) => {
    if (!due?.(method, request)) return;
    due = undefined;
    reached.resolve();
    await released.promise;
  });
  return (when) => {
    const old = released;
    [due, reached, released] = [when, Promise.withResolvers(), Promise.withResolvers()];
    old?.resolve();
    return when && standby.run(reached.promise);
  };
}

test('a paused follower does not trim the files of a newer backup', async () => {
  const { original, standby, sync, promoteAlone } = await twoSites();
  await original.cluster.addTopic('t');
  await original.send('t', ['k=0']);
  await sync();
  await original.send('t', ['k=1']);
  const n = await original.backUp();
  const a = startFollower(standby, await anotherClient(standby));
  const runA = pauser(a, standby);
  await runA((method) => method === backupMethods.restoreBatches);
  await original.send('t', large(3));
  const m = await original.backUp();
  const b = startFollower(standby, await anotherClient(standby));
  const runB = pauser(b, standby);
  await runB((_, request) => request.standby?.backup === m.id);
  await runA(() => imageOf(standby).standby.appliedMs === n.timeMs);
  runB(undefined);
  await b.next();
  await b.next();
  runA(undefined);
  await a.next();
  a.abort();
  await standby.pass(60_000);
  b.abort();
  expect(imageOf(standby).standby.backup).toBe(m.id);
  expect((await promoteAlone()).records['t']).not.toEqual([]);
});

test('a running follower keeps the files again, without a new backup', async () => {
  const { original, standby, promoteAlone } = await twoSites();
  await original.cluster.addTopic('t');
  await original.send('t', ['k=0']);
  await original.backUp();
  const a = startFollower(standby, await anotherClient(standby));
  await a.next();
  await standby.run(standby.admin.deleteTopic('__standby_files'));
  await standby.pass(60_000);
  a.abort();
  expect((await promoteAlone()).records['t']).not.toEqual([]);
});

test('records that the copies have leave the kept topic', async () => {
  const { original, standby, sync } = await twoSites();
  await original.run(original.admin.createTopic({ name: 't', partitionCount: 4 }));
  await sync();
  for (const partition of [0, 1, 2, 3]) await original.send('t', large(10), { partition });
  await sync();
  expect(keptOffsets(standby)).toBeLessThan(10);
});

test('a follower that waits for a missing file keeps each other file once', async () => {
  const { original, standby, store, sync } = await twoSites();
  await original.cluster.addTopic('t');
  await original.cluster.addTopic('u');
  await original.send('u', ['k=0']);
  await sync();
  const old = new Set(store.dataFiles);
  for (let n = 0; n < 12; n++) {
    await original.send('t', large(12));
    await original.backUp();
  }
  const before = new Set(store.dataFiles);
  await original.send('u', large(12));
  await original.backUp();
  for (const name of store.dataFiles) if (!before.has(name)) store.objects.delete(name);
  const stored = store.dataFiles
    .filter((name) => !old.has(name))
    .reduce((sum, name) => sum + store.objects.get(name).length, 0);
  store.before = (action, name) =>
    action === 'get' &&
    name.startsWith('data/') &&
    store.objects.has(name) &&
    new Promise((resolve) => standby.env.timers.after(8_000, resolve));
  const a = startFollower(standby, await anotherClient(standby));
  await standby.pass(200_000);
  a.abort();
  const bytes = keptLogs(standby).reduce((sum, { totalBytes }) => sum + totalBytes, 0);
  expect(bytes).toBeLessThan(1.5 * stored);
});

test('a long catch-up is not kept, and no promotion without the destination begins within it', async ({
  onTestFinished,
}) => {
  const { original, standby, sync, follow, promoteAlone } = await twoSites();
  const { keep } = KeptArchive.prototype;
  const spy = vi.spyOn(KeptArchive.prototype, 'keep').mockImplementation(function (...all) {
    this.maxRecordBytes = 100;
    return keep.apply(this, all);
  });
  onTestFinished(() => spy.mockRestore());
  await original.cluster.addTopic('t');
  await sync();
  await original.send('t', large(3));
  const { id } = await original.backUp();
  const follower = startFollower(standby, standby.client);
  beforeCalls(
    follower.deps.cluster,
    () => imageOf(standby).standby.backup === id && follower.abort(),
  );
  expect(await follower.next()).toBe('stopped');
  expect(standby.warnings).toContainEqual(expect.stringContaining('far behind'));
  await expect(promoteAlone()).rejects.toThrow('is not kept on the standby');
  await follow();
  expect((await promoteAlone()).records['t']).toHaveLength(3);
});
