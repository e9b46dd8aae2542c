import { expect, test } from 'vitest';
import { createBackup } from '../../../../../src/features/backup/create.ts';
import { type RestoreOptions, restoreBackup } from '../../../../../src/features/backup/restore.ts';
import { anotherClient } from '../../../../support/client-world.ts';
import { type BackupWorld, strings } from '../backup-world.ts';
import { drain, offsetsOf } from '../restore/readers.ts';
import { beforeCalls, COMPACTED, imageOf, topicsOf, twoSites } from './two-sites.ts';

const AT_END = Number.POSITIVE_INFINITY;

/** Topic t has a group, a scheduled record, and a queue that has finished one of two jobs. */
async function followed() {
  const sites = await twoSites();
  const { original } = sites;
  const { run, admin, producer } = original;
  await original.cluster.addTopic('t');
  await run(admin.createQueue('q', { topics: ['t'], deadLetters: 'dead' }));
  await original.send('t', ['k=1']);
  await drain(original, 'q');
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  await original.send('t', ['k=2']);
  await run(producer.schedule({ topic: 't', id: 'a', key: 'k', value: 'a', delayMs: 3_600_000 }));
  await sites.sync();
  const exclude = (name: string) =>
    run(createBackup({ ...original.depsOf(original.client), excluded: [name] }));
  return { ...sites, exclude };
}

test.for(['t', 'dead'])('a repeated promotion restores the deleted topic %s', async (name) => {
  const { standby, kill, promote } = await followed();
  await kill(AT_END);
  await standby.run(standby.admin.deleteTopic(name));
  await standby.pass(10_000);
  await promote();
});

test.for(['t', 'dead'])(
  'a promotion without the excluded topic %s can be repeated',
  async (name) => {
    const { standby, kill, exclude } = await followed();
    await exclude(name);
    await kill(AT_END);
    await standby.pass(10_000);
    await standby.restore();
    expect(topicsOf(standby).filter(({ restore }) => restore?.isRunning)).toEqual([]);
  },
);

test('a repeated promotion adds the state that --records-only has left out', async () => {
  const { standby, kill, promote } = await followed();
  await kill(AT_END, { recordsOnly: true });
  await standby.pass(10_000);
  await promote();
});

test('a promotion keeps the old records of an excluded topic', async () => {
  const { standby, kill, exclude } = await followed();
  await exclude('t');
  await kill(AT_END);
  standby.cluster.servers.scheduler.skippedMs += 30 * 86_400_000;
  await standby.restore();
  await standby.pass(310_000);
  const { name } = topicsOf(standby).find(({ name }) => name.startsWith('t.'))!;
  expect(await standby.read(name)).toEqual(['0:k=1', '1:k=2']);
});

test('records that the --config of an interrupted promotion has compacted come back', async () => {
  const { original, standby, sync, kill } = await twoSites();
  await original.cluster.addTopic('t');
  await original.send('t', ['k=1', 'k=2']);
  await sync();
  await kill(AT_END, { configs: { ...COMPACTED, 'max.compaction.lag.ms': '1000' }, force: true });
  await standby.pass(20_000);
  await expect(standby.restore()).rejects.toThrow('"varve topic delete t"');
  await standby.run(standby.admin.deleteTopic('t'));
  await standby.restore();
  expect(await standby.read('t')).toEqual(['0:k=1', '1:k=2']);
});

test('a repeated promotion keeps the defaults of the original in force', async () => {
  const { original, standby, sync, kill } = await followed();
  await original.run(original.admin.alterBrokerConfigs({ set: { 'log.retention.ms': -1 } }));
  await sync();
  await kill(AT_END);
  await kill(AT_END);
  await standby.run(
    standby.admin.alterBrokerConfigs({ set: { 'log.retention.ms': 1000 } }, { force: true }),
  );
  await standby.pass(310_000);
  await standby.restore();
  await standby.pass(310_000);
  expect(await standby.read('t')).toEqual(['0:k=1', '1:k=2']);
});

test.for(['NoteBackup', 'RestoreJobs', 'Schedule'])(
  'a promotion that hung before %s undoes nothing after another has completed',
  async (method) => {
    const { standby } = await followed();
    const { run, admin, producer } = standby;
    const [reached, held] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const deps = standby.depsOf(await anotherClient(standby));
    const hang = ({ path }) => {
      if (!path.endsWith(`/${method}`)) return;
      reached.resolve();
      return held.promise;
    };
    beforeCalls(deps.cluster, hang);
    const hung = restoreBackup(deps, { promotes: true }).catch(({ message }) => message);
    await run(reached.promise);
    await standby.restore();
    await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
    await run(producer.cancel({ topic: 't', id: 'a' }));
    await drain(standby, 'q');
    held.resolve();
    expect(await run(hung)).toMatch(/was promoted with backup \S+ already/);
    standby.cluster.servers.scheduler.skippedMs += 2 * 3_600_000;
    expect([await offsetsOf(standby, 'g'), await drain(standby, 'q')]).toEqual([[2], []]);
  },
);

test.for(['old', 'copy'])(
  'a repeated promotion keeps the cutover of a copied store after the deletion of %s',
  async (name) => {
    const { original, standby, sync, kill, promote } = await twoSites();
    const { run, admin, client } = original;
    for (const store of ['old', 'copy']) {
      await run(admin.createEventStore(store));
      await run(client.eventStore(store, strings).append('k', ['1'], { expected: 'none' }));
    }
    await run(admin.createQueue('q', { topics: ['old'] }));
    const { topicId } = await run(admin.describeTopic('old'));
    const set = { 'copy.source': topicId, 'copy.cutover': '1/1' };
    await run(admin.alterConfigs([{ name: 'copy', set }]));
    await sync();
    await kill(AT_END, { configs: { 'segment.ms': '999999999' } });
    await standby.run(standby.admin.deleteTopic(name));
    await promote();
    const copy = topicsOf(standby).find((each) => each.name === 'copy')!;
    expect(Object.fromEntries(copy.configs)).toMatchObject(set);
  },
);

/** Pauses a promotion after its plan, or before a call. Returns a function that lets it end. */
async function paused(standby: BackupWorld, where: string, options: RestoreOptions = {}) {
  const [reached, held] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const deps = standby.depsOf(await anotherClient(standby));
  const pass = async (place: string) => {
    if (!place.endsWith(where)) return;
    reached.resolve();
    await held.promise;
  };
  beforeCalls(deps.cluster, ({ path }) => pass(path));
  const ended = restoreBackup(deps, { ...options, promotes: true }, () => pass('plan')).then(
    () => 'promoted',
    String,
  );
  await standby.run(reached.promise);
  return () => {
    held.resolve();
    return standby.run(ended);
  };
}

test.for([
  ['plan', false],
  ['plan', true],
  ['ChangeStandby', false],
  ['NoteBackup', false],
] as const)(
  'a promotion that wakes at %s leaves a later run its --config (resumed: %s)',
  async ([where, isResumed]) => {
    const { original, standby, sync, kill } = await twoSites();
    await original.cluster.addTopic('t');
    await original.send('t', ['k=1', 'k=2']);
    await sync();
    standby.cluster.servers.scheduler.skippedMs += 30 * 86_400_000;
    if (isResumed) await kill(AT_END);
    const first = await paused(standby, where);
    const second = await paused(standby, 'NoteBackup', { configs: { 'retention.ms': '-1' } });
    const outcomes = [await first(), await second()];
    await standby.pass(310_000);
    expect(await standby.read('t')).toEqual(['0:k=1', '1:k=2']);
    expect(outcomes).toEqual([expect.stringContaining('run only one'), 'promoted']);
  },
);

test.for([false, true])(
  'a repeated promotion warns of a newer backup (topics taken over: %s)',
  async (isLate) => {
    const { original, standby, kill } = await followed();
    await original.backUp();
    for (let calls = 0; !imageOf(standby).standby!.promotion; calls++)
      await kill(isLate ? AT_END : calls);
    expect(standby.warnings.join()).not.toContain('the newer backup');
    await original.send('t', ['k=3']);
    const { id } = await original.backUp();
    const { plan } = await standby.restore({ isDryRun: true });
    const advice = isLate ? 'restore it into a new cluster' : `add --backup ${id}`;
    expect(plan.warnings.join()).toContain(`the newer backup ${id}; to get that, ${advice}`);
    await standby.restore(isLate ? {} : { backup: id });
    expect(await standby.read('t')).toHaveLength(isLate ? 2 : 3);
  },
);

test('a switch after an abandoned one is not advised to leave out its last backup', async () => {
  const { original, standby, kill } = await followed();
  await kill(AT_END);
  await original.send('t', ['k=3']);
  const { id } = await original.backUp();
  await expect(standby.restore({ backup: id })).rejects.toThrow(
    `to lose nothing, restore ${id} into a new cluster`,
  );
});
