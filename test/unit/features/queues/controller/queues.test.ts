import { expect, test } from 'vitest';
import { queueWorld } from '../../../../support/queue-world.ts';

test('a queue gets safe defaults, and a second call sets its settings', async () => {
  const { admin, run } = await queueWorld();
  const defaults = {
    name: 'q',
    topics: ['t'],
    attempts: 5,
    backoff: { firstMs: 1_000, maxMs: 600_000 },
    deadLetters: 'q.dead-letters',
    lockMs: 30_000,
    holdRetention: true,
    order: 'none',
    filter: {},
    rate: null,
    concurrency: null,
    priorities: {},
    paused: false,
  };
  await run(admin.createQueue('q', { topics: ['t'], attempts: 9 }, { validateOnly: true }));
  expect(await run(admin.listQueues())).toEqual([defaults]);
  await run(admin.createQueue('q', { topics: ['t'], backoff: { maxMs: 10 } }));
  expect(await run(admin.listQueues())).toEqual([
    { ...defaults, backoff: { firstMs: 10, maxMs: 10 } },
  ]);
});

test('dead letters never expire, unless their topic has a retention of its own', async () => {
  const { admin, run } = await queueWorld();
  await run(admin.createTopic({ name: 'plain' }));
  await run(admin.createTopic({ name: 'brief', configs: { 'retention.ms': 1_000 } }));
  const retentionOf = async (deadLetters) => {
    await run(admin.createQueue(`to-${deadLetters}`, { topics: ['t'], deadLetters }));
    const [{ entries }] = await run(admin.describeConfigs([deadLetters]));
    return entries.find(({ name }) => name === 'retention.ms').value;
  };
  expect([
    await retentionOf('new'),
    await retentionOf('plain'),
    await retentionOf('brief'),
  ]).toEqual(['-1', '-1', '1000']);
});

test('a queue keeps its dead letters unless others are named', async () => {
  const { admin, run } = await queueWorld({ deadLetters: 'mine' });
  expect((await run(admin.createQueue('q', { topics: ['t'] }))).deadLetters).toBe('mine');
});

test('a queue that could drop jobs is refused, and leaves nothing behind', async () => {
  const { admin, run, failure } = await queueWorld();
  await run(admin.createTable('table'));
  const before = await run(admin.listTopics());
  for (const [name, spec, text] of [
    ['a b', {}, 'must have 1 to 200 characters'],
    ['x', { topics: [] }, 'from 1 to 100'],
    ['x', { topics: ['missing'] }, '"missing", which does not exist'],
    ['x', { topics: ['__redrive.q'] }, 'internal topic'],
    ['x', { attempts: 0 }, 'the attempts of queue "x" must be from 1'],
    ['x', { backoff: { firstMs: 9, maxMs: 8 } }, 'from 9 to'],
    ['x', { deadLetters: 't' }, 'its own dead letters'],
    ['x', { deadLetters: 'q.dead-letters' }, 'with another queue'],
    ['x', { deadLetters: 'table' }, 'needs an ordinary topic'],
    ['x', { deadLetters: 'a b' }, 'has characters other than'],
    ['x', { concurrency: 0 }, 'the concurrency of queue "x" must be from 1'],
    ['x', { rate: 100 }, 'rate must be an object such as'],
    ['x', { rate: { jobs: 1, perMs: 0 } }, 'the ms of the rate of queue "x" must be from 1'],
    ['x', { priorities: { t: 101 } }, 'priorities.t'],
    ['x', { priorities: { table: 1 } }, 'cannot give topic "table" a priority'],
  ])
    expect((await failure(admin.createQueue(name, { topics: ['t'], ...spec }))).message).toContain(
      text,
    );
  const own = (topics) => topics.filter(({ name }) => name !== '__queue_state');
  expect(own(await run(admin.listTopics()))).toEqual(own(before));
  expect((await failure(admin.deleteQueue('x'))).code).toBe('UNKNOWN_QUEUE');
});
