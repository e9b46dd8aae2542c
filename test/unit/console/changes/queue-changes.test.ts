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
