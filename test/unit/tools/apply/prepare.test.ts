import { expect, test } from 'vitest';
import { printFile } from '../../../../src/tools/apply/print-file.ts';
import { readCluster } from '../../../../src/tools/apply/read-cluster.ts';
import { queueWorld } from '../../../support/queue-world.ts';
import { securedWorld } from '../../../support/secured-world.ts';
import { backupWorld } from '../../features/backup/backup-world.ts';
import { apply } from './applying.ts';

test('what the cluster cannot take is refused with its line, before any change', async () => {
  const { run, admin, failure, send } = await queueWorld({}, { partitions: 2 });
  await send([1]);
  for (const [line, message] of [
    ['  t: { partitionCount: 1 }', 'can only grow'],
    ['  u: { replicationFactor: 3 }', 'cannot create topic u'],
    ['stores: { t: }', 'cannot become a store'],
    ['queues: { r: { topics: nowhere } }', 'does not exist'],
    ['queues: { r: { topics: first, deadLetters: q.dead-letters } }', 'those of queue q'],
    ['queues: { r: { topics: first, deadLetters: t } }', 'jobs of another queue'],
    ['queues: { a.b: { topics: first }, a_b: { topics: first } }', 'collides with topic "a.b.dead'],
    [
      'queues: { r: { topics: first, deadLetters: q_dead-letters } }',
      'collides with topic "q.dead',
    ],
    ['queues: { a: { topics: b.dead-letters }, b: { topics: a.dead-letters } }', 'in a circle'],
    ['queues: { q: { topics: first } }', '1 unfinished job in t'],
  ])
    expect(
      (await failure(apply(admin, `prefixes: q\ntopics:\n  first:\n${line}`, true))).message,
    ).toMatch(new RegExp(`^f:4: .*${message}`));
  expect((await run(admin.listTopics())).map(({ name }) => name)).not.toContain('first');
});

test('a queue chooses a topic for its dead letters before another begins to read it', async () => {
  const { run, admin } = await queueWorld();
  await run(admin.createTopic({ name: 'failed', partitionCount: 1 }));
  await run(
    apply(admin, 'queues: { a: { topics: failed }, b: { topics: t, deadLetters: failed } }'),
  );
  expect((await run(admin.listQueues())).map(({ name }) => name).sort()).toEqual(['a', 'b', 'q']);
});

test('a queue gets the settings of the file after a warning, and stays paused', async () => {
  const { run, admin } = await queueWorld({ filter: { key: 'a' } });
  const wider = await run(
    apply(admin, 'queues: { q: { topics: t, concurrency: 2, filter: { key: [a, b] } } }'),
  );
  expect(wider.warnings).toEqual([]);
  await run(admin.alterQueue('q', { attempts: 9, paused: true }));
  const { warnings } = await run(
    apply(admin, 'prefixes: q\nqueues: { q: { topics: t, filter: { key: a } } }', true),
  );
  expect(warnings.join()).toMatch(/new filter.*concurrency.*overrides the attempts/);
  expect(await run(admin.listQueues())).toMatchObject([
    { attempts: 5, paused: true, concurrency: null, filter: { key: ['a'] } },
  ]);
});

test('replicas follow the file, with a warning if they get fewer', async () => {
  const { run, admin, pass } = await queueWorld({}, { nodes: 2 });
  const to = (count: number) =>
    run(apply(admin, `topics: { t: { partitionCount: 2, replicationFactor: ${count} } }`));
  expect((await to(2)).warnings).toEqual([]);
  expect((await to(2)).steps).toEqual([]);
  await pass(2_000);
  expect((await to(1)).warnings.join()).toContain('1 copy instead of 2');
});

test('prune spares what others need, and a store comes back only after a warning', async () => {
  const { run, admin } = await queueWorld();
  await run(
    apply(
      admin,
      `
topics: { ta: { configs: { deletion.protection: true } }, tb: }
stores: { ts: { snapshots: true }, tt: }
queues: { tq: { topics: tb, deadLetters: td } }`,
    ),
  );
  await run(admin.alterConfigs([{ name: 'ts', set: { 'allowed.writes': 'none' } }]));
  const file = 'prefixes: t\nstores: { ts: { configs: { allowed.writes: appends } } }';
  const { steps, notes } = await run(apply(admin, file, true));
  expect(steps).toEqual(['delete queue tq', 'delete topic tb', 'delete store tt']);
  expect(notes).toEqual([
    'topic t stays: queue q uses it',
    'topic ta stays: it has deletion.protection',
  ]);
  expect((await run(apply(admin, file, true))).steps).toEqual([]);
  expect((await run(apply(admin, 'stores: { tt: }'))).warnings.join()).toContain('undelete tt');
});

test('prune deletes no topic where that would purge it', async () => {
  const { run, admin } = await queueWorld({}, { settings: { 'delete.topic.retention.ms': '0' } });
  expect((await run(apply(admin, 'prefixes: [q, t]', true))).steps).toEqual(['delete queue q']);
});

test('the caller keeps its rights, and a file without ACLs needs none on the cluster', async () => {
  const { run, user, grant, failure } = await securedWorld();
  const admin = (await user('team', { operation: 'All', topic: 'a.*', group: 'a.*' })).admin();
  const file = 'prefixes: a.\ntopics: { a.t: }\nqueues: { a.q: { topics: a.t } }\n';
  expect((await run(apply(admin, file, true))).steps).toHaveLength(2);
  await grant('team', { operation: 'Alter', cluster: true });
  await grant('other', { group: ['a.q', 'b.q'] });
  expect((await run(apply(admin, `${file}acls:`, true))).steps).toEqual([
    'delete ACL: allow User:other Read on group "a.q"',
  ]);
  const denying = (who: string) =>
    apply(admin, `${file}acls: [{ user: '${who}', group: a.q, deny: true }]`);
  expect((await failure(denying('team'))).message).toContain('f:4: this denies');
  expect((await run(denying('*'))).warnings.join()).toMatch(/also applies to you.*retention/);
});

test('prune spares a topic that a hidden queue holds, and warns that others may be read', async () => {
  const { run, user, admin: root } = await securedWorld();
  const admin = (await user('team', { operation: 'All', topic: 'a.*', group: 'a.*' })).admin();
  await run(apply(root, 'topics: { a.held: , a.read: { configs: { retention.ms: -1 } }, c.t: }'));
  await run(root.createQueue('b.q', { topics: ['a.held', 'a.read'] }));
  expect(await run(apply(admin, 'prefixes: a.', true, 0))).toEqual({
    steps: ['delete topic a.read'],
    notes: ['topic a.held stays: queue b.q uses it'],
    warnings: [expect.stringContaining('may read a.read')],
  });
  expect((await run(apply(root, 'prefixes: c.', true))).warnings).toEqual([]);
});

test.each([
  ['queues: { b.q: { topics: a.t } }', 'AlterConfigs on group "b.q"'],
  ['queues: { a.q: { topics: a.t, deadLetters: b.dead } }', 'Create on topic "b.dead"'],
  ['quotas: [{ user: u, producerByteRate: 1000 }]', 'AlterConfigs on the cluster'],
  ['acls: [{ user: u, group: g, deny: true }]', 'Alter on the cluster'],
  ['', 'Delete on topic "c.t"'],
])('a missing right is found before the first change: %s', async (line, right) => {
  const { run, user, admin: root, failure } = await securedWorld();
  await run(root.createTopic({ name: 'c.t' }));
  const team = await user(
    'team',
    { operation: 'All', topic: 'a.*', group: 'a.*' },
    ...['Describe', 'DescribeConfigs'].map((operation) => ({
      operation,
      cluster: true,
      topic: 'c.t',
    })),
  );
  const file = `prefixes: c.\ntopics: { a.t: }\n${line}`;
  expect((await failure(apply(team.admin(), file, line === ''))).message).toContain(right);
  expect((await run(root.listTopics())).map(({ name }) => name)).not.toContain('a.t');
});

test('a right that the file grants to its caller is not missing', async () => {
  const { run, user } = await securedWorld();
  const team = await user('team', { operation: 'All', topic: '*', cluster: true });
  const file =
    'topics: { t: }\nqueues: { q: { topics: t } }\nacls: [{ user: team, operation: All, group: q }]';
  expect((await run(apply(team.admin(), file))).steps).toHaveLength(3);
});

test('a file sets and lifts the limits per key, also against alterQueue', async () => {
  const { run, admin } = await queueWorld();
  const perKey = async () => (await run(admin.listQueues()))[0].perKey;
  const file = 'queues: { q: { topics: t, perKey: { rate: { jobs: 2, perMs: 1m, burst: 5 } } } }';
  await run(apply(admin, file));
  expect(await perKey()).toEqual({ concurrency: null, rate: { jobs: 2, perMs: 60_000, burst: 5 } });
  expect((await run(apply(admin, file))).steps).toEqual([]);
  await run(admin.alterQueue('q', { perKey: { concurrency: 1 } }));
  await run(apply(admin, 'queues: { q: { topics: t, perKey: {} } }'));
  expect(await perKey()).toEqual({ concurrency: null, rate: null });
  const state = await run(readCluster({ admin, nowMs: 0 }, { acls: false, quotas: false }));
  expect((await run(apply(admin, printFile(state, []).text))).steps).toEqual([]);
  await run(apply(admin, 'queues: { q: { topics: t } }'));
  expect(await perKey()).toBeUndefined();
});

test('a limit per key is lifted only after a warning', async () => {
  const perKey = { concurrency: 2, rate: { jobs: 5 } };
  const { run, admin } = await queueWorld({ perKey });
  const warningsOf = async (more) =>
    (await run(apply(admin, `queues: { q: { topics: t${more} } }`, false, 0))).warnings.join();
  expect(await warningsOf('')).toMatch(/rate per key .* concurrency per key will no longer/);
  expect(await warningsOf(', perKey: { rate: { jobs: 9 } }')).toMatch(/^[^,]*concurrency per key/);
});

test('a new denial that matches nothing is refused, and other such ACLs are notes', async () => {
  const { run, admin } = await queueWorld();
  await run(admin.alterBrokerConfigs({ set: { 'access.mode': 'audit' } }));
  const text = 'acls:\n- { user: a, consumer: "x, y" }';
  const denying = apply(admin, `${text}\n- { user: a, consumer: s.*.p, deny: true }`);
  await expect(run(denying)).rejects.toThrow(/^f:3: this denial .* stands for itself/);
  expect(await run(admin.listAcls())).toEqual([]);
  expect(await run(apply(admin, text))).toMatchObject({
    warnings: [],
    notes: [expect.stringMatching(/^f:2: "x, y" matches no topic/)],
  });
});

test.for(['1d', '30d'])('a restored topic with a window of %s matches its file', async (window) => {
  const text = `topics: { t: { configs: { deduplication.window.ms: ${window} } } }`;
  const world = await backupWorld();
  await world.run(apply(world.admin, text));
  await world.backUp();
  const other = await world.another();
  await other.restore();
  expect((await other.run(apply(other.admin, text))).steps).toEqual([]);
});

test('a queue takes a topic that it gives up for its dead letters, unless it also gets a new one', async () => {
  const { run, admin } = await queueWorld();
  const file = (queue) => `prefixes: [s.]\ntopics: { s.a:, s.b:, s.c: }\nqueues: { s.q: ${queue} }`;
  await run(apply(admin, file('{ topics: [s.a, s.b] }')));
  await expect(run(apply(admin, file('{ topics: s.c, deadLetters: s.a }'), true))).rejects.toThrow(
    'change its topics first',
  );
  await run(apply(admin, file('{ topics: s.b, deadLetters: s.a }'), true));
  expect((await run(admin.describeQueue('s.q'))).deadLetters).toBe('s.a');
});

test('a file with ACLs changes nothing while the mode is off', async () => {
  const { run, admin } = await queueWorld();
  const text = 'topics: { fresh: }\nacls: [{ user: a, consumer: s, deny: true }]';
  await expect(run(apply(admin, text))).rejects.toThrow(/^f:2: .*access.mode is off/);
  await expect(run(admin.describeTopic('fresh'))).rejects.toThrow('fresh');
});

test('a denial for a super user is refused before any step', async () => {
  const { run, user, admin: root, failure } = await securedWorld();
  const { principal } = await run(root.describeCaller());
  const admin = (await user('ops', { admin: true })).admin();
  const text = `topics: { fresh: }\nacls: [{ user: '${principal}', group: g, deny: true }]`;
  expect((await failure(apply(admin, text))).message).toMatch(/^f:2: .*is in super.users/);
  expect(await run(admin.listTopics())).toEqual([]);
});
