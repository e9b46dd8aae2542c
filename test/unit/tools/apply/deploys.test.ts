import { expect, test } from 'vitest';
import { copyWorld } from '../../../support/copy-world.ts';
import { queueWorld } from '../../../support/queue-world.ts';
import { apply } from './applying.ts';

test('rights are given before a queue needs them, and taken afterwards', async () => {
  const { run, admin } = await queueWorld();
  await run(admin.alterBrokerConfigs({ set: { 'access.mode': 'audit' } }));
  const file = (topics: string, ...acls: string[]) =>
    `prefixes: t\ntopics: { t: , t2: }\nqueues: { q: { topics: [${topics}] } }\nacls: [${acls.map((acl) => `{ operation: Read, ${acl} }`)}]`;
  await run(apply(admin, file('t', 'user: old, topic: t', 'user: v, topic: t2, deny: true')));
  const next = file(
    't, t2',
    'user: w, topic: t*',
    'user: w, topic: tx, deny: true',
    "user: '*', topic: other, deny: true",
  );
  expect((await run(apply(admin, next, true))).steps).toEqual(
    [
      'create ACL: deny User:w',
      'create ACL: allow User:w',
      'delete ACL: deny User:v',
      'change queue q',
      'create ACL: deny User:*',
      'delete ACL: allow User:old',
    ].map((text) => expect.stringContaining(text)),
  );
});

test('a queue leaves an open store after a warning, never during its copy, and then freely', async () => {
  const { run, admin, copy, failure } = await copyWorld();
  const file = 'prefixes: q\nstores: { b: }\nqueues: { q: { topics: [t, b] } }';
  expect((await run(apply(admin, file, true, 0))).warnings.join()).toContain(
    'a can still be written',
  );
  await copy('a', 'b', true);
  expect((await failure(apply(admin, file, true, 0))).message).toContain('finish the copy');
  expect((await run(apply(admin, 'prefixes: [a, q]', true, 0))).steps).toEqual(['delete queue q']);
  await copy('a', 'b');
  expect((await run(apply(admin, file, true))).warnings).toEqual([]);
});

test.each([
  ['earliest', [expect.stringContaining('may repeat or miss events')]],
  ['latest', []],
])('the plan warns of from: %s in a copy only if it applies', async (from, warnings) => {
  const { run, admin, append, copy } = await copyWorld();
  await append('a', 'x1');
  await copy('a', 'b');
  const file = `topics: { n: }\nqueues: { q: { topics: [b, n], from: ${from} } }`;
  expect((await run(apply(admin, file, false, 0))).warnings).toEqual(warnings);
  expect((await run(admin.describeQueue('q'))).topics).not.toContain('b');
});

test('deleting a drained queue is a warning', async () => {
  const { run, admin } = await queueWorld();
  expect((await run(apply(admin, 'prefixes: q', true))).warnings.join()).toContain(
    'finished jobs again',
  );
});

test('only prune narrows a filter', async () => {
  const { run, admin, failure } = await queueWorld({ filter: { key: 'a' } });
  const to = (filter: string, prune = false) =>
    apply(admin, `prefixes: q\nqueues: { q: { topics: t, filter: { ${filter} } } }`, prune);
  const keys = async () => (await run(admin.describeQueue('q'))).filter.key;
  await run(to('key: b'));
  for (const key of 'ab')
    expect(await run(to(`key: ${key}`))).toEqual({
      steps: [],
      warnings: [],
      notes: [expect.stringContaining('wider filter')],
    });
  expect(await keys()).toEqual(['a', 'b']);
  expect((await failure(to('headers: { x: y }'))).message).toMatch(/^f:2: .*--prune/);
  expect((await run(to('key: a', true))).warnings.join()).toContain('for good');
  expect(await keys()).toEqual(['a']);
});

test('more partitions under unfinished jobs in key order are a warning', async () => {
  const { run, admin, send } = await queueWorld({ order: 'key' });
  await send([1], { key: 'a' });
  const { warnings } = await run(apply(admin, 'topics: { t: { partitionCount: 9 } }'));
  expect(warnings.join()).toContain('queue q could run');
});

test('concurrent runs succeed, unless their files disagree', async () => {
  const { run, admin, failure } = await queueWorld({}, { nodes: 3 });
  const both = (...files: string[]) => Promise.all(files.map((file) => apply(admin, file, true)));
  for (const topics of ['x1: , x2: , x3: ', 'x1: { partitionCount: 9 }']) {
    const file = `prefixes: [q, x]\ntopics: { ${topics} }`;
    await run(both(file, file));
  }
  const files = [1, 2].map(
    (n) => `prefixes: y\ntopics: { y: { configs: { retention.ms: ${n}d } } }`,
  );
  expect((await failure(both(...files))).code).toBe('TOPIC_ALREADY_EXISTS');
});

test('a new topic that the workers of a queue may not read is a warning', async () => {
  const { run, admin } = await queueWorld();
  await run(admin.alterBrokerConfigs({ set: { 'access.mode': 'audit' } }));
  await run(apply(admin, 'acls: [{ user: w, consumer: t, group: q }, { user: v, group: q }]'));
  const warningsOf = async (acls: string) => {
    const file = `topics: { t2: }\nqueues: { q: { topics: [t, t2] } }\nacls: [${acls}]`;
    return (await run(apply(admin, file, false, 0))).warnings;
  };
  const grant = '{ user: w, consumer: t* }';
  expect(await warningsOf(grant)).toEqual([]);
  for (const acls of ['', `${grant}, { user: w, topic: t2, operation: Read, deny: true }`])
    expect(await warningsOf(acls)).toEqual([expect.stringContaining('User:w may not read t2')]);
});

test('taking a right from a user is a warning, and widening it is not', async () => {
  const { run, admin } = await queueWorld();
  await run(admin.alterBrokerConfigs({ set: { 'access.mode': 'audit' } }));
  const file = (acls: string) => `prefixes: [t, q]\nqueues: { q: { topics: t } }\nacls: [${acls}]`;
  const warningsOf = async (acls: string) =>
    (await run(apply(admin, file(acls), true, 0))).warnings;
  const worker = '{ user: w, consumer: t, group: q }';
  const producer = '{ user: p, producer: t }';
  await run(apply(admin, file(`${worker}, ${producer}`)));
  for (const [acls, user] of [
    [`{ user: w2, consumer: t, group: q }, ${producer}`, 'w'],
    [worker, 'p'],
    [`${worker}, ${producer}, { user: w, topic: t, operation: Read, deny: true }`, 'w'],
  ])
    expect
      .soft(await warningsOf(acls))
      .toEqual([expect.stringContaining(`User:${user} loses rights`)]);
  expect(await warningsOf(`{ user: w, consumer: t*, group: q }, ${producer}`)).toEqual([]);
});

test('a prune names the grants of its users that it cannot take back', async () => {
  const { run, admin } = await queueWorld();
  await run(admin.alterBrokerConfigs({ set: { 'access.mode': 'audit' } }));
  await run(apply(admin, 'prefixes: shop.\nacls: [{ user: shop.w, topic: t, operation: Read }]'));
  const { notes } = await run(apply(admin, 'prefixes: shop.\nacls: []', true));
  expect(notes).toContainEqual(expect.stringMatching(/an ACL stays.*User:shop.w/));
});

test('moving jobs to another queue is a warning, and adding a queue is not', async () => {
  const { run, admin } = await queueWorld();
  const warningsOf = async (file: string) => (await run(apply(admin, file, false, 0))).warnings;
  await run(apply(admin, 'topics: { u: }\nqueues: { r: { topics: u } }'));
  for (const file of [
    'queues: { q2: { topics: t } }',
    'prefixes: q\nqueues: { q2: { topics: t, from: latest } }',
    'queues: { q: { topics: u }, r: { topics: [t, u] } }',
    'queues: { q: { topics: t, filter: { key: a } }, q2: { topics: t, filter: { key: b } } }',
  ])
    expect.soft(await warningsOf(file)).toEqual([expect.stringContaining('where queue q is in t')]);
  expect(await warningsOf('queues: { q: { topics: t }, q2: { topics: t } }')).toEqual([]);
  expect(await warningsOf('prefixes: x\nqueues: { x: { topics: t } }')).toEqual([]);
});

test('renaming a queue while it moves to a copy is a warning', async () => {
  const { run, admin, copy } = await copyWorld();
  await copy('a', 'b');
  const { warnings } = await run(apply(admin, 'queues: { q2: { topics: b } }', false, 0));
  expect(warnings).toEqual([expect.stringContaining('where queue q is in a')]);
});

test('a queue that is renamed in two runs is warned of the old records, unless it has `from`', async () => {
  const { run, admin, send } = await queueWorld();
  await send([1, 2]);
  await run(apply(admin, 'prefixes: q', true));
  const warningsOf = async (more: string) =>
    (await run(apply(admin, `queues: { q2: { topics: t, ${more} } }`, false, 0))).warnings;
  expect(await warningsOf('')).toEqual([expect.stringContaining('begins with the 2 records')]);
  expect(await warningsOf('from: earliest')).toEqual([]);
});

test('a `from: latest` that skips records in an added topic is a warning', async () => {
  const { run, admin, send } = await queueWorld();
  await run(apply(admin, 'topics: { n: }'));
  const warningsOf = async (more: string) =>
    (await run(apply(admin, `queues: { q: { topics: [t, n], ${more} } }`, false, 0))).warnings;
  await send([1]);
  expect(await warningsOf('from: latest')).toEqual([]);
  await send([1, 2], { topic: 'n' });
  expect(await warningsOf('from: latest')).toEqual([
    expect.stringContaining('skips the 2 records'),
  ]);
  expect(await warningsOf('')).toEqual([]);
});

test.each(['topics', 'tables'])('pruning %s with records is a warning', async (section) => {
  const { run, admin, send } = await queueWorld();
  const full = '{ configs: { allowed.writes: all } }';
  await run(apply(admin, `${section}: { s.full: ${full}, s.empty: }`));
  await send([1], { topic: 's.full', key: 'k' });
  const { warnings } = await run(apply(admin, 'prefixes: s.', true, 0));
  expect(warnings).toEqual([expect.stringContaining('s.full has up to 1 record')]);
});

test('fewer attempts are a warning only if the file omits them', async () => {
  const { run, admin } = await queueWorld({ attempts: 100 });
  const warningsOf = async (more: string) =>
    (await run(apply(admin, `queues: { q: { topics: [t]${more} } }`))).warnings;
  expect(await warningsOf(', attempts: 50')).toEqual([]);
  expect(await warningsOf('')).toEqual([expect.stringContaining('5 attempts instead of 50')]);
});
