import { expect, test } from 'vitest';
import { delay } from '../../../../../src/base/env/abortable.ts';
import { NodeRandom } from '../../../../../src/base/env/node-random.ts';
import { S3Store } from '../../../../../src/base/object-store/s3-store.ts';
import { StoreError } from '../../../../../src/base/object-store/store.ts';
import { manifestName } from '../../../../../src/features/backup/archive.ts';
import { pruneBackups } from '../../../../../src/features/backup/prune.ts';
import { restoreBackup } from '../../../../../src/features/backup/restore.ts';
import { backupWorld } from '../backup-world.ts';

/** The error of a read to which S3 always gives this answer. */
function errorOf(status: number, code: string): Promise<unknown> {
  const store = new S3Store('s3://bucket', {
    http: async () => ({ status, headers: {}, body: Buffer.from(`<Code>${code}</Code>`) }),
    timers: {
      after(_, fire) {
        setImmediate(fire);
        return { cancel() {}, unref() {} };
      },
      nextTurn() {},
    },
    random: new NodeRandom(),
    variables: {
      AWS_ACCESS_KEY_ID: 'id',
      AWS_SECRET_ACCESS_KEY: 'secret',
      AWS_ENDPOINT_URL: 'http://127.0.0.1:1',
    },
  });
  return store.get('x').catch((error) => error);
}

async function withBackups(count: number) {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  for (let n = 0; n < count; n++) {
    await world.send('t', [`k=${n}`]);
    await world.backUp();
  }
  return { world, ids: await world.archive.ids() };
}

test.for([
  [503, 'SlowDown'],
  [502, 'BadGateway'],
  [400, 'ExpiredToken'],
] as const)('a store that answers %i %s ends the plan at once', async ([status, code]) => {
  const error = await errorOf(status, code);
  const { world, ids } = await withBackups(4);
  const older = ids.slice(0, -1).map(manifestName);
  let failures = 0;
  world.store.before = (_, name) =>
    (failures > 0 || older.includes(name)) && ++failures && Promise.reject(error);
  const result = await world
    .restore({ topic: 't', as: 'u', isDryRun: true })
    .catch((thrown) => thrown);
  expect(failures).toBe(2);
  expect(result).toBe(error);
});

test.for([
  [500, 'InternalError'],
  [503, 'SlowDownRead'],
] as const)('%i %s for one other backup stops no restore', async ([status, code]) => {
  const error = await errorOf(status, code);
  const { world, ids } = await withBackups(2);
  world.store.before = (_, name) => name === manifestName(ids[0]!) && Promise.reject(error);
  const { plan } = await world.restore({ topic: 't', as: 'u' });
  expect(plan.warnings.join()).toMatch(code);
});

test('a broken connection for one other backup stops no restore', async () => {
  const error = new StoreError('it does not answer', { cause: new Error('aborted') });
  const { world, ids } = await withBackups(2);
  world.store.before = (_, name) => name === manifestName(ids[0]!) && Promise.reject(error);
  const { plan } = await world.restore({ topic: 't', as: 'u', backup: ids[1]! });
  expect(plan.warnings.join()).toMatch(error.message);
});

test('archived progress stops no restore of only the records', async () => {
  const error = await errorOf(403, 'InvalidObjectState');
  const { world } = await withBackups(1);
  await world.run(world.admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  const { topicId } = (await world.backUp()).topics.find(({ name }) => name === 't')!;
  world.store.before = (_, name) =>
    name.startsWith('data/') && !name.includes(topicId) && Promise.reject(error);
  const other = await world.another();
  await expect(other.restore({ topic: 't' })).rejects.toBe(error);
  await other.restore({ topic: 't', recordsOnly: true });
  expect(await other.read('t')).toEqual(['0:k=0']);
  expect(other.warnings.join()).toMatch('the plan lacks groups');
});

test('a restore changes nothing if its backup was pruned during an outage', async () => {
  const { world, ids } = await withBackups(2);
  const { store, archive, env } = world;
  store.nowMs = () => env.clock.wallMs();
  const outage = async () => {
    store.before = () => Promise.reject(new Error('no route'));
    await delay(65_000, env.timers);
    store.heal();
    await pruneBackups({ archive, env, warn() {} }, { stays: () => false });
  };
  const options = { topic: 't', as: 'u', backup: ids[0]! };
  const restoring = restoreBackup(world.depsOf(world.client), options, outage);
  const error = await world.run(restoring.catch(String));
  expect(await world.run(world.admin.listTopics())).toHaveLength(1);
  expect(error).toMatch(`has no backup ${ids[0]}`);
});
