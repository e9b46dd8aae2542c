import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { stringify } from 'yaml';
import { aclsOf } from '../../src/base/model/grants.ts';
import { covers, unionOf } from '../../src/base/model/queue-filter.ts';
import { filterOf, jobFilterOf } from '../../src/client/admin/queue-spec.ts';
import { printFile } from '../../src/tools/apply/print-file.ts';
import { readCluster } from '../../src/tools/apply/read-cluster.ts';
import { clientWorld } from '../support/client-world.ts';
import { effort } from '../support/effort.ts';
import '../support/property-seed.ts';
import { apply } from '../unit/tools/apply/applying.ts';

const of = fc.constantFrom;
const some = (model: object, ...requiredKeys: string[]) => fc.record(model, { requiredKeys });
const named = (names: string[], value) =>
  some(Object.fromEntries(names.map((name) => [name, value])));
const size = { 'max.message.bytes': of(5_000, 8_388_608) };
const keyedConfigs = some({
  ...size,
  'max.compaction.lag.ms': of(700_000, 86_400_000),
  durability: of('durable'),
});

const files = some(
  {
    prefixes: fc.subarray(['a.', 'b.'], { minLength: 1 }),
    topics: named(
      ['a.t', 'b.t', 'ba.t', 'a.q.dead-letters'],
      some({
        partitionCount: of(2),
        configs: some({ ...size, 'retention.ms': of(-1, 60_000, '9223372036854775807') }),
      }),
    ),
    stores: named(['a.s', 'b.s'], some({ snapshots: fc.boolean(), configs: keyedConfigs })),
    tables: named(['a.k', 'a.s.snapshots'], some({ configs: keyedConfigs })),
    queues: named(
      ['b.q', 'a.q'],
      some(
        {
          topics: fc.shuffledSubarray(['a.t', 'b.t', 'a.s'], { minLength: 1 }),
          order: of('key', 'none'),
          concurrency: of(1, 2),
          backoff: some({ firstMs: of(5), maxMs: of(50) }),
          filter: some({
            key: of(['x'], ['y*', 'x'], ['x', 'y*']),
            headers: of({ kind: ['007', 'null'] }),
          }),
        },
        'topics',
      ),
    ),
    acls: fc.array(
      some(
        {
          user: of('u', '*'),
          consumer: of('a.t', 'a.*', 'a*', 'b.*', '*'),
          deny: fc.boolean(),
          host: of('::1'),
        },
        'user',
        'consumer',
      ),
      { maxLength: 3 },
    ),
    quotas: fc.uniqueArray(
      some(
        {
          user: of('a.u', 'b.u', '*'),
          producerByteRate: of(1e6, 2e6),
          controllerMutationRate: of(1000.5),
        },
        'user',
        'producerByteRate',
      ),
      { selector: ({ user }) => user },
    ),
  },
  'prefixes',
  'topics',
  'stores',
  'tables',
  'queues',
).map((drawn) => {
  const file = JSON.parse(JSON.stringify(drawn));
  for (const queue of Object.values(file.queues)) {
    for (const name of queue.topics) file[name === 'a.s' ? 'stores' : 'topics'][name] ??= {};
    if (queue.order === 'none') queue.priorities = { [queue.topics[0]]: 3 };
  }
  if (file.queues['a.q']?.concurrency === 1) file.queues['b.q']?.topics.push('a.q.dead-letters');
  return file;
});

const deploys = fc.array(
  fc.record({ file: files, prune: fc.boolean(), stopAfter: fc.nat(8), isAltered: fc.boolean() }),
  { minLength: 2, maxLength: 4 },
);

/** Everything that exists, each as a text that begins with its name. */
const inventory = async (admin): Promise<string[]> => [
  ...(await admin.listTopics()).flatMap(({ name }) => (name.startsWith('__') ? [] : name)),
  ...(await admin.listQueues()).flatMap(({ name, topics }) =>
    topics.map((topic) => `${name} reads ${topic}.`),
  ),
  ...(await admin.listAcls()).map((acl) => `${acl.name} ${JSON.stringify(acl)}`),
  ...(await admin.listQuotas()).map(({ user }) => user),
];

const print = async (admin, prefixes: string[] = []) =>
  printFile(await readCluster({ admin, nowMs: 0 }, { acls: true, quotas: true }), prefixes).text;

/** Asks the cluster itself, as the planner could be blind to a difference. */
async function expectMatch(admin, file) {
  for (const [name, { configs = {}, partitionCount }] of Object.entries({
    ...file.topics,
    ...file.stores,
    ...file.tables,
  })) {
    const [{ entries }] = await admin.describeConfigs([name]);
    const values = Object.fromEntries(entries.map((each) => [each.name, each.value]));
    for (const [key, value] of Object.entries(configs)) expect(values[key]).toBe(`${value}`);
    if (!configs['max.message.bytes']) expect(values['max.message.bytes']).not.toBe('5000');
    if (partitionCount)
      expect((await admin.describeTopic(name)).partitions).toHaveLength(partitionCount);
  }
  for (const [name, { topics, ...spec }] of Object.entries(file.queues))
    expect(await admin.describeQueue(name)).toMatchObject({
      order: 'none',
      concurrency: null,
      ...spec,
      topics: expect.arrayContaining(topics),
    });
  expect(await admin.listQuotas()).toEqual(expect.arrayContaining(file.quotas ?? []));
  expect(await admin.listAcls()).toEqual(expect.arrayContaining((file.acls ?? []).flatMap(aclsOf)));
}

async function deploy(admin, { file, prune, stopAfter, isAltered }) {
  const text = stringify(file);
  for (const { name, topics } of isAltered ? await admin.listQueues() : [])
    await admin.alterQueue(name, {
      concurrency: 7,
      filter: { key: 'z' },
      priorities: { [topics[0]]: 9 },
    });
  const before = await inventory(admin);
  const expected = structuredClone(file);
  for (const { name, filter } of await admin.listQueues()) {
    const queue = expected.queues[name];
    if (!queue?.filter || covers(filterOf(queue.filter), filterOf(filter))) continue;
    if (prune && file.prefixes.some((prefix) => name.startsWith(prefix))) continue;
    const union = unionOf(filterOf(filter), filterOf(queue.filter));
    if (!union) return await expect(apply(admin, text, prune)).rejects.toThrow('cannot combine');
    queue.filter = jobFilterOf(union);
  }
  await apply(admin, text, prune, stopAfter);
  await apply(admin, text, prune);
  await expectMatch(admin, expected);
  expect((await apply(admin, text, prune)).steps).toEqual([]);
  const after = await inventory(admin);
  for (const gone of before.filter((each) => !after.includes(each))) {
    expect(prune && file.prefixes.some((prefix) => gone.startsWith(prefix)), gone).toBe(true);
    expect(gone).not.toMatch(/dead-letters$/);
    expect(after).not.toContain(gone.replace(/\.snapshots$/, ''));
  }
  expect((await apply(admin, await print(admin))).steps).toEqual([]);
  expect((await apply(admin, await print(admin, file.prefixes), true)).steps).toEqual([]);
}

const AUDITED = { settings: { 'access.mode': 'audit' } };

test('an interrupted apply converges, prunes only its own, and prints back', async () => {
  await fc.assert(
    fc.property(deploys, async (all) => {
      const { run, client } = await clientWorld(AUDITED);
      for (const each of all) await run(deploy(client.admin(), each));
      const printed = await run(print(client.admin()));
      const empty = await clientWorld(AUDITED);
      await empty.run(apply(empty.client.admin(), printed));
      expect((await empty.run(apply(empty.client.admin(), printed))).steps).toEqual([]);
      expect((await empty.run(inventory(empty.client.admin()))).sort()).toEqual(
        (await run(inventory(client.admin()))).sort(),
      );
    }),
    { numRuns: effort(75), endOnFailure: true },
  );
});
