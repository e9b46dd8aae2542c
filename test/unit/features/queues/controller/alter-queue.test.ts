import { expect, test } from 'vitest';
import { hang, queueWorld } from '../../../../support/queue-world.ts';

async function twoTopics(spec = {}) {
  const world = await queueWorld();
  const { admin, run, cluster } = world;
  await cluster.addTopic('u');
  const create = (more = {}) =>
    run(admin.createQueue('q', { topics: ['t', 'u'], ...spec, ...more }));
  const alter = (changes, options = {}) => run(admin.alterQueue('q', changes, options));
  return { ...world, create, alter, created: await create() };
}

test('createQueue sets limits and priorities, and takes back its own', async () => {
  const spec = { rate: { jobs: 9 }, concurrency: 3, priorities: { u: 2 } };
  const { created, admin, run } = await twoTopics(spec);
  expect(created).toMatchObject({ ...spec, rate: { jobs: 9, perMs: 1_000 }, paused: false });
  const { name: _, ...copied } = created;
  expect(await run(admin.createQueue('q', copied))).toEqual(created);
  const none = { rate: null, concurrency: null, priorities: { u: 0 } };
  const plain = await run(admin.createQueue('q', { topics: ['t', 'u'], ...none }));
  expect(plain).toEqual({ ...created, rate: null, concurrency: null, priorities: {} });
});

test('alterQueue changes only what it names, and null lifts a limit', async () => {
  const { created, alter, admin, run } = await twoTopics({
    attempts: 9,
    backoff: { firstMs: 5, maxMs: 50 },
    filter: { key: 'a*' },
    concurrency: 3,
    priorities: { t: 1, u: 2 },
  });
  await alter({ attempts: 1 }, { validateOnly: true });
  const changes = [{ backoff: { maxMs: 70 } }, { priorities: { t: 7 } }];
  await run(Promise.all(changes.map((each) => admin.alterQueue('q', each))));
  const expected = { ...created, backoff: { firstMs: 5, maxMs: 70 }, priorities: { t: 7, u: 2 } };
  expect(await run(admin.listQueues())).toEqual([expected]);
  const lifted = await alter({ concurrency: null, priorities: { u: null } });
  expect(lifted).toEqual({ ...expected, concurrency: null, priorities: { t: 7 } });
  expect((await alter({ priorities: null })).priorities).toEqual({});
});

test('a start of the service neither resumes a queue nor undoes alterQueue', async () => {
  const { create, alter, admin, run, warnings } = await twoTopics({ concurrency: 50 });
  await run(admin.pauseQueue('q'));
  const altered = await alter({
    concurrency: 5,
    rate: { jobs: 2 },
    attempts: 7,
    priorities: { u: 3 },
  });
  expect(await create({ paused: false, attempts: 7 })).toEqual({ ...altered, paused: true });
  expect(warnings()).toEqual([]);
  expect((await run(admin.describeQueue('q'))).altered).toEqual([
    'attempts',
    'rate',
    'concurrency',
    'priorities.u',
  ]);
  await alter({ concurrency: null });
  await run(admin.resumeQueue('q'));
  expect(await create({ paused: true })).toEqual({ ...altered, concurrency: 50, paused: false });
});

test('a version that was rolled back keeps the topics of the newer one', async () => {
  const { created, admin, run, warnings } = await twoTopics({ priorities: { u: 1 } });
  expect(await run(admin.createQueue('q', { topics: ['t'] }))).toEqual(created);
  expect(warnings()).toEqual([]);
});

test('a topic with unfinished jobs is removed only with dropJobs', async () => {
  const { alter, admin, send, work, failure, pass } = await twoTopics({ priorities: { t: 1 } });
  await send([1, 2]);
  work(hang);
  await pass(1_000);
  const refusal = await failure(admin.alterQueue('q', { removeTopics: ['t'], attempts: 2 }));
  expect(refusal.message).toContain('2 unfinished jobs in topic t');
  expect(await alter({ removeTopics: ['t'], dropJobs: true })).toMatchObject({
    topics: ['u'],
    attempts: 5,
  });
  expect((await alter({ addTopics: ['t'] })).priorities).toEqual({});
});

test('a topic that comes back repeats no finished job, and a new one begins at `from`', async () => {
  const { alter, send, work, pass } = await twoTopics();
  const { seen } = work();
  await send([1]);
  await pass(1_000);
  await alter({ removeTopics: ['t'] });
  await send([2]);
  await pass(1_000);
  expect(seen).toEqual(['1#1']);
  await alter({ addTopics: ['t'] });
  await pass(10_000);
  await alter({ removeTopics: ['t'] });
  await send([3]);
  await alter({ addTopics: ['t'], from: 'latest' });
  await send([4]);
  await pass(10_000);
  expect(seen).toEqual(['1#1', '2#1', '4#1']);
});

test('a wrong change is refused as a whole', async () => {
  const { created, admin, run, failure } = await twoTopics();
  for (const [changes, text] of [
    [{ topics: ['t'] }, 'addTopics'],
    [{ addTopics: ['missing'] }, 'does not exist'],
    [{ removeTopics: ['typo'] }, 'cannot remove topic "typo"'],
    [{ removeTopics: ['t', 'u'] }, 'from 1 to 100'],
    [{ priorities: { typo: null } }, 'no setting "priorities.typo"'],
    [{ backoff: { maxMs: 1 } }, 'from 1000 to'],
    [{ from: 'latest' }, 'only for `addTopics`'],
    [{ paused: null }, 'true or false'],
    [{ deadLetters: 't' }, 'its own dead letters'],
  ])
    expect((await failure(admin.alterQueue('q', { attempts: 2, ...changes }))).message).toContain(
      text,
    );
  expect(await run(admin.listQueues())).toEqual([created]);
  expect((await failure(admin.pauseQueue('x'))).code).toBe('UNKNOWN_QUEUE');
});
