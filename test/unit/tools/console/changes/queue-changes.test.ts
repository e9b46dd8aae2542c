import { expect, test } from 'vitest';
import { consoleWorld } from '../console-world.ts';

/** The queue `q` on `t`. `kill` sends jobs, which fail at both their attempts. */
async function queueWorld() {
  const world = await consoleWorld();
  const { client, admin } = world.context.session;
  const spec = { topics: ['t'], attempts: 2, backoff: { firstMs: 10 } };
  await world.cluster.run(admin.createQueue('q', spec));
  async function kill(count: number): Promise<void> {
    await world.send(count);
    const queue = client.queue('q', { key: 'string' });
    const running = queue.run(({ key }) => Promise.reject(new Error(`${key} is bad`)));
    await world.pass(2_000);
    await world.cluster.run(Promise.all([queue.close(), running]));
  }
  return { ...world, client, admin, kill };
}

test('the list counts the jobs of each queue, and marks one that is held up', async () => {
  const { call, cluster, admin, kill, make, pass, send } = await queueWorld();
  await kill(2);
  await send(3);
  await make('createTopic', { topic: 'u', partitions: 1 });
  await cluster.run(admin.createQueue('r', { topics: ['u'] }));
  await make('deleteTopic', { topic: 'u' });
  await pass(10_000);
  expect(await call('queues', {})).toMatchObject([
    { name: 'q', topics: ['t'], waiting: 3, running: 0, retrying: 0, dead: 2, isHeldUp: false },
    { name: 'r', isHeldUp: true },
  ]);
});

test('a dead letter tells its error, origin and attempts, whatever a producer puts into them', async () => {
  const { call, cluster, client, kill } = await queueWorld();
  await kill(2);
  const topic = (await call('queue', { queue: 'q' })).deadLetters;
  const letters = async () =>
    (await call('messages', { topic, order: 'newest' })).messages.map((each) => each.deadLetter);
  expect(await letters()).toContainEqual({
    topic: 't',
    partition: 1,
    offset: 0,
    attempts: 2,
    error: 'Error: k1 is bad',
  });
  const forged = {
    '__dlq.errors.group': 'q',
    '__dlq.errors.offset': '1e9',
    '__dlq.errors.message': 'x'.repeat(5_000),
  };
  const records = [{}, forged].map((headers) => ({ topic, partition: 0, value: '', headers }));
  await cluster.run(client.producer().sendBatch(records));
  expect((await letters()).slice(0, 2)).toEqual([
    { topic: '', partition: -1, offset: -1, attempts: -1, error: 'x'.repeat(400) },
    null,
  ]);
});

test('a redrive moves as many dead letters as its preview says, although more jobs have died', async () => {
  const { call, kill, make, preview } = await queueWorld();
  await expect(preview('redrive', { queue: 'q' })).rejects.toThrow('q has no dead letters');
  await expect(preview('redrive', { queue: 'r' })).rejects.toThrow('queue r does not exist');
  await kill(3);
  const { token, summary } = await preview('redrive', { queue: 'q' });
  expect(summary).toContain('3 of 3 dead letters');
  await kill(2);
  expect(await call('confirm', { token })).toEqual({ done: 'Gave 3 dead letters back to q.' });
  await expect(preview('redrive', { queue: 'q', limit: 0 })).rejects.toThrow('limit must be');
  await make('redrive', { queue: 'q', limit: 1 });
  expect(await call('queue', { queue: 'q' })).toMatchObject({ waiting: 4, dead: 1 });
});

test('jobs come in pages, and one is opened, retried or dropped', async () => {
  const { call, cluster, client, make, preview, pass, send, lines } = await queueWorld();
  await make('alterQueue', { queue: 'q', changes: { backoff: { firstMs: 3e6, maxMs: 3e6 } } });
  await send(60);
  const waiting = await call('jobs', { queue: 'q', state: 'waiting' });
  const rest = await call('jobs', { queue: 'q', state: 'waiting', cursor: waiting.cursor });
  expect([waiting.rows.length, rest.rows.length, rest.cursor]).toEqual([50, 10, null]);
  await make('dropJob', { queue: 'q', id: 't/2/7' });
  await expect(preview('dropJob', { queue: 'q', id: 't/2/7' })).rejects.toThrow(
    'no unfinished job',
  );
  await expect(preview('dropJob', { queue: 'q', id: '7' })).rejects.toThrow('id must be TOPIC/');

  const done: string[] = [];
  const worker = client.queue('q', { key: 'string' });
  const running = worker.run({ onError() {} }, ({ key, attempt }) => {
    if (attempt === 1) throw new Error(`${key} is bad`);
    done.push(key);
  });
  await pass(2_000);
  expect((await call('workers', { queue: 'q' })).rows).toHaveLength(1);
  expect((await call('jobs', { queue: 'q', state: 'retrying' })).rows[0]).toMatchObject({
    id: 't/0/0',
    failures: 1,
    lastError: 'Error: k0 is bad',
  });
  expect((await call('job', { queue: 'q', id: 't/1/0' })).value.base64).toBe(btoa('v1.'));
  const late = await preview('dropJob', { queue: 'q', id: 't/1/0' });
  expect(late.typed).toBe('drop');
  await make('retryJob', { queue: 'q', id: 't/1/0' });
  expect(done).toEqual(['k1']);
  await expect(call('confirm', { token: late.token })).rejects.toThrow('unchanged: it is finished');
  await make('pauseQueue', { queue: 'q' });
  expect(await call('queues', {})).toMatchObject([{ paused: true }]);
  expect((await preview('retryAllJobs', { queue: 'q' })).warnings[0]).toContain('is paused');
  expect(await make('retryAllJobs', { queue: 'q' })).toBe('Ended the back-off of 58 jobs.');
  expect(done).toHaveLength(1);
  await make('resumeQueue', { queue: 'q' });
  expect(done).toHaveLength(59);
  expect(JSON.stringify(lines)).not.toContain('is bad');
  await cluster.run(Promise.all([worker.close(), running]));
});

test('chosen letters are redriven or discarded, and "all" spares those that die after the preview', async () => {
  const { call, kill, make, preview } = await queueWorld();
  const letters = async () => (await call('deadLetters', { queue: 'q' })).rows;
  await kill(5);
  const [first, second, third] = await letters();
  await make('discardChosen', { queue: 'q', ids: [second.id] });
  expect(await make('redriveChosen', { queue: 'q', ids: [second.id, third.id] })).toBe(
    'Gave 1 dead letter back to q. 1 of the chosen had gone already.',
  );
  expect(await letters()).toMatchObject([first, {}, {}]);
  const [{ id }] = (await call('jobs', { queue: 'q', state: 'waiting' })).rows;
  expect((await preview('dropJob', { queue: 'q', id })).warnings[0]).toContain('no other copy');
  await make('dropJob', { queue: 'q', id });
  await expect(preview('discardChosen', { queue: 'q', ids: [] })).rejects.toThrow('ids must name');
  const { token, typed, warnings } = await preview('discardAll', { queue: 'q' });
  expect([typed, warnings[0]]).toEqual(['discard', expect.stringContaining('3 dead letters')]);
  await kill(1);
  expect(await call('confirm', { token })).toEqual({ done: 'Discarded 3 dead letters.' });
  expect(await letters()).toMatchObject([{ error: 'Error: k5 is bad' }]);
});

test('a change of settings shows before and after, and warns of what it gives up', async () => {
  const { call, make, preview } = await queueWorld();
  const alter = (changes: object) => preview('alterQueue', { queue: 'q', changes });
  const changes = { rate: { jobs: 5, perMs: 60_000 }, priorities: { t: 2 } };
  expect(await alter(changes)).toMatchObject({
    warnings: [],
    table: [
      expect.anything(),
      ['rate', 'no limit', '5 per minute'],
      ['priorities', 'none', 't: 2'],
    ],
  });
  expect((await call('queue', { queue: 'q' })).rate).toBeNull();
  await make('alterQueue', { queue: 'q', changes });
  await make('alterQueue', { queue: 'q', changes: { priorities: { t: null } } });
  expect(await call('queue', { queue: 'q' })).toMatchObject({
    rate: changes.rate,
    attempts: 2,
    altered: ['rate'],
  });
  for (const harmful of [{ holdRetention: false }, { filter: { key: 'a*' } }])
    expect((await alter(harmful)).typed).toBe('q');
  await expect(alter({})).rejects.toThrow('must name a setting');
  await expect(alter({ concurrency: 0 })).rejects.toThrow('changes.concurrency must be');
  await expect(alter({ removeTopics: ['t'], dropJobs: true })).rejects.toThrow('changes.dropJobs');
});
