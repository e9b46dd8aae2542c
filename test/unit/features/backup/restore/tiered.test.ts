import { expect, test } from 'vitest';
import { Archive } from '../../../../../src/features/backup/archive.ts';
import { Cluster } from '../../../../../src/features/backup/cluster.ts';
import { createBackup } from '../../../../../src/features/backup/create.ts';
import { restoreBackup } from '../../../../../src/features/backup/restore.ts';
import { followBackups } from '../../../../../src/features/backup/standby/follow.ts';
import { Transfer } from '../../../../../src/features/backup/transfer.ts';
import { tierImpacts } from '../../../../../src/tools/operations/assess-impact.ts';
import { numbers, tierWorld } from '../../../../support/tier-world.ts';
import { backupWorld, MemoryStore } from '../backup-world.ts';

async function backedUp(store = new MemoryStore()) {
  // Another seed gives another cluster id than that of a `backupWorld`.
  const world = await tierWorld({ seed: 2 });
  await world.fill(100);
  const { env } = world.servers.clients;
  const warnings: string[] = [];
  const warn = (text: string) => void warnings.push(text);
  const cluster = new Cluster(world.client, env, undefined, warn);
  // The rate makes the requests of a restore small.
  const deps = { archive: new Archive(store), warn, cluster, transfer: new Transfer(env, 20_000) };
  await world.run(createBackup(deps));
  return { ...world, deps, warnings, store };
}

test('a restore onto a short disk waits for its uploads, however long, and says so', async () => {
  const { deps, bucket, services, replica, run, pass, replay, warnings } = await backedUp();
  services().logs.bytesToEvict = async () => 1e6;
  bucket.fateOf = ({ name }) => (name.endsWith('.chunk') ? { loses: 'request' } : undefined);
  const restored = restoreBackup(deps, { topic: 't', as: 'old' });
  await pass(70_000);
  expect(replica(1, 'old').log.logEndOffset).toBeLessThan(50);
  // Its suspended retention must not make every lifecycle rule look too early.
  expect(services().replicas.retentionMsOf(replica(1, 'old'))).toBe(7 * 86_400_000);
  expect(warnings.filter((text) => text.includes('waits for uploads'))).toHaveLength(1);
  bucket.fateOf = () => undefined;
  await run(restored);
  expect(await run(replay('old'))).toEqual(numbers(0, 100));
});

test('a promotion with little to copy does not wait for a bucket that is away', async () => {
  const { deps: original, warnings } = await backedUp();
  const { client, servers, admin, bucket, services, run, pass, replay } = await tierWorld({
    seed: 3,
  });
  await run(admin.deleteTopic('t'));
  services().logs.bytesToEvict = async () => 1e6;
  bucket.fateOf = ({ name }) => (name.endsWith('.chunk') ? { loses: 'request' } : undefined);
  const { env } = servers.clients;
  const deps = () => ({
    ...original,
    cluster: new Cluster(client, env, undefined, original.warn),
    transfer: new Transfer(env, 20_000),
  });
  const followed = followBackups(deps(), {}, async () => {});
  await pass(40_000);
  expect(`${warnings}`).toContain('waits for uploads');
  await run(restoreBackup(deps(), { promotes: true }));
  expect(await run(replay('t'))).toEqual(numbers(0, 100));
  expect(await run(followed)).toBe('promoted');
});

test('the plan for a new cluster says that the old bucket may have newer records', async () => {
  const { restore } = await backupWorld({}, (await backedUp()).store);
  expect(JSON.stringify(await restore())).toMatch(/bucket may have records of t that are newer/);
});

test('a backup fails under a rule that expires its files', async () => {
  const expiryOf = async (name: string) =>
    name.startsWith('data/') ? { atMs: Date.UTC(2040, 0, 2), rule: 'tidy' } : undefined;
  await expect(backedUp(Object.assign(new MemoryStore(), { expiryOf }))).rejects.toThrow(
    /rule "tidy".*2040-01-02/,
  );
});

test('tiering warns of an inherited retention.bytes', async () => {
  const { admin, run } = await tierWorld({ settings: { 'log.retention.bytes': '1000000' } });
  const impacts = async (set: Record<string, string>) =>
    (await run(tierImpacts({ admin, nowMs: 0 }, 't', { set }))).map(({ text }) => text);
  const forEver = { 'remote.storage.enable': 'true', 'retention.ms': '-1' };
  expect(await impacts(forEver)).toEqual([expect.stringContaining('log.retention.bytes=1000000')]);
  expect(await impacts({ ...forEver, 'retention.bytes': '-1' })).toEqual([]);
});
