import { expect, test, vi } from 'vitest';
import { PersistentMap } from '../../../../../src/base/model/persistent-map.ts';
import { RpcCode, RpcError } from '../../../../../src/base/rpc/transport.ts';
import { queueWorld, upTo } from '../../../../support/queue-world.ts';

async function manyQueues(count: number, nodes = 1) {
  const world = await queueWorld({}, { nodes, partitions: nodes });
  const { admin, run, pass, wire } = world;
  let made = 0;
  const add = async (more: number): Promise<void> => {
    for (const _ of upTo(more)) await run(admin.createQueue(`q${made++}`, { topics: ['t'] }));
  };
  await add(count);
  await pass(1_000);
  /** The problems of queues, and the calls that it took to find them. */
  const check = async () => {
    wire.calls.length = 0;
    const { problems } = await run(admin.checkHealth());
    const causes = problems
      .filter(({ kind }) => kind.startsWith('queue'))
      .map(({ cause }) => cause);
    return { causes, calls: wire.calls.toSorted() };
  };
  return { ...world, add, check };
}

/** How many entries of the metadata the nodes look up or walk through meanwhile. */
async function entriesRead(work: () => Promise<void>): Promise<number> {
  using get = vi.spyOn(PersistentMap.prototype, 'get');
  using walk = vi.spyOn(PersistentMap.prototype, Symbol.iterator);
  await work();
  return walk.mock.contexts.reduce((sum, { size }) => sum + size, get.mock.calls.length);
}

test('a new queue takes no more work among many than among few', async () => {
  const { add } = await manyQueues(5);
  const amongFew = await entriesRead(() => add(1));
  await add(60);
  expect(await entriesRead(() => add(1))).toBeLessThan(amongFew + 60);
});

test('health takes no more calls for many sound queues than for one', async () => {
  const { add, check, pass } = await manyQueues(0, 2);
  const ofOne = await check();
  expect(ofOne.calls).not.toContain('DescribeQueue');
  await add(8);
  await pass(1_000);
  expect(await check()).toEqual({ causes: [], calls: ofOne.calls });
});

test.each(['answers', 'ignores the choice, as 0.5.0 does', 'fails'])(
  'health finds each troubled queue if a broker %s',
  async (behaviour) => {
    const { admin, cluster, client, run, pass, wire, check } = await manyQueues(3, 2);
    await cluster.addTopic('held', 2);
    await run(admin.createQueue('holder', { topics: ['held'] }));
    await run(
      admin.alterConfigs([{ name: 'held', set: { 'retention.ms': '1000' } }], { force: true }),
    );
    // Only node 2 knows of this job.
    await run(client.producer().send({ topic: 'held', partition: 1, value: 'x' }));
    await run(admin.pauseQueue('q1'));
    await cluster.removeTopic('q2.dead-letters');
    await pass(10_000);
    // The first call lists all queues, and the next two ask the brokers for their troubled ones.
    let count = 0;
    let all: Uint8Array;
    wire.aroundCall = async (method, send) => {
      if (method !== 'ListQueues' || ++count > 3 || behaviour === 'answers') return await send();
      if (count === 1) all = await send();
      else if (behaviour === 'fails')
        throw new RpcError({ code: RpcCode.UNAVAILABLE, message: 'down' });
      return all;
    };
    expect((await check()).causes).toEqual([
      'queue holder holds back the retention of held',
      'queue q1 is paused',
      expect.stringMatching(/^queue q2 is held up: .*q2\.dead-letters/),
    ]);
  },
);
