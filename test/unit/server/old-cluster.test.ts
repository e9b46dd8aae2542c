import { afterEach, expect, test, vi } from 'vitest';
import { offset } from '../../../src/base/model/ids.ts';
import { openClient } from '../../../src/client/client.ts';
import { RETRY_MS } from '../../../src/core/log/derived/producers/producer-table.ts';
import type { Log } from '../../../src/core/log/log.ts';
import { LogDirectory } from '../../../src/core/log/log-directory.ts';
import { OperatedCluster } from '../../support/client-world.ts';
import { cpuMs } from '../../support/cpu-time.ts';
import { makeBatch } from '../core/log/log-world.ts';

const TEXT = { key: 'string', value: 'string' } as const;
const DAY_MS = 86_400_000;
const topic = 't';

afterEach(() => void vi.restoreAllMocks());

/** Two nodes, and a partition on the first. Tests age its log directly. */
async function oldCluster(configs = {}, given = {}) {
  const opens = vi.spyOn(LogDirectory, 'open');
  const settings = {
    'offsets.topic.num.partitions': '1',
    'log.key.index.memtable.entries': '2',
    ...given,
  };
  const cluster = await OperatedCluster.start({ nodes: 2, settings });
  const { servers, addresses: brokers } = cluster;
  const run = servers.run.bind(servers);
  const client = await run(
    openClient({ brokers }, { env: servers.clients.env, transport: servers.transport }),
  );
  await run(
    client.admin().createTopic({ name: topic, partitionCount: 1, replicationFactor: 1, configs }),
  );
  await cluster.move(topic, 0, 1);
  const openOn = (id: number): number =>
    opens.mock.calls.findLastIndex(([, { files }]) => files === servers.node(id).machine.env.files);
  return {
    cluster,
    servers,
    client,
    run,
    logOn: (id: number): Log =>
      opens.mock.settledResults[openOn(id)].value.log({ topic, partition: 0 }),
    budgetOn: (id: number) => opens.mock.calls[openOn(id)][1].budget,
    async restart(id: number): Promise<void> {
      await cluster.killNode(id);
      await cluster.startNode(id);
    },
    async values(): Promise<string[]> {
      const consumer = client.consumer({
        ...TEXT,
        topics: [topic],
        from: 'earliest',
        until: 'end',
      });
      const found = await run(Array.fromAsync(consumer, (each) => `${each.offset} ${each.value}`));
      await run(consumer.close());
      return found;
    },
  };
}

const append = (log: Log, id: number, baseSequence: number, epoch = 0) =>
  log.append(
    makeBatch({ count: 3, timestampMs: -1, producer: { id, epoch, baseSequence } }),
    log.leaderEpochs.latestEpoch,
    'client',
  );

test.for([2 ** 31, 2 ** 32])('groups, queues, keys and aborts pass offset %i', async (limit) => {
  const { cluster, servers, client, run, logOn, restart, values } = await oldCluster({
    'key.index': 'lookup',
  });
  await run(logOn(1).truncateFullyAndStartAt(offset(limit - 3)));
  await restart(1);
  await run(
    client
      .admin()
      .createQueue('q', { topics: [topic], backoff: { firstMs: 20_000, maxMs: 20_000 } }),
  );
  const producer = client.producer(TEXT);
  const send = (value: string) => run(producer.send({ topic, key: 'k', value }));
  await send('a');
  const aborted = client.producer({ ...TEXT, transactionalId: 'x' }).transaction(async (tx) => {
    await tx.send({ topic, key: 'k', value: 'aborted' });
    await producer.sendBatch(['b', 'c'].map((value) => ({ topic, key: 'k', value })));
    throw new Error('abort');
  });
  await expect(run(aborted)).rejects.toThrow('abort');
  await servers.pass(500);
  const first = [`${limit - 3} a`, `${limit - 1} b`, `${limit} c`];
  const readInGroup = async (): Promise<string[]> => {
    const read: string[] = [];
    const member = client.consumer({ ...TEXT, topics: [topic], group: 'g', from: 'earliest' });
    void member.run((each) => void read.push(`${each.offset} ${each.value}`));
    await servers.pass(5_000);
    await run(member.close());
    return read;
  };
  expect(await readInGroup()).toEqual(first);
  const [failed, done] = [new Set(), [] as string[]];
  void client.queue('q', TEXT).run(({ offset: at, value }) => {
    if (failed.size < failed.add(at).size) throw new Error('once');
    done.push(`${at} ${value}`);
  });
  await servers.pass(2_000);
  expect([failed.size, done.length]).toEqual([3, 0]);
  await cluster.move(topic, 0, 2);
  await restart(2);
  await restart(1);
  await send('d');
  const all = [...first, `${limit + 2} d`];
  expect(await readInGroup()).toEqual(all.slice(3));
  expect(await values()).toEqual(all);
  const found = await run(client.findByKey(topic, 'k', TEXT));
  expect(found.map((each) => `${each.offset} ${each.value}`).sort()).toEqual(all);
  await servers.pass(40_000);
  expect(done.sort()).toEqual(all);
});

test('the versions of a table pass offset 2^32, and it is compacted', async () => {
  const { servers, client, run, logOn, restart, values } = await oldCluster({
    'key.index': 'table',
    'allowed.writes': 'all',
    'cleanup.policy': 'compact',
    'max.compaction.lag.ms': '600000',
    'min.compaction.lag.ms': '600000',
  });
  await run(logOn(1).truncateFullyAndStartAt(offset(2 ** 32 - 2)));
  await restart(1);
  const table = client.table(topic, TEXT);
  let expected: number | 'none' = 'none';
  for (const value of 'abcd') expected = (await run(table.put('k', value, { expected }))).version;
  servers.scheduler.skippedMs += DAY_MS;
  await servers.pass(50_000);
  expect(await values()).toEqual([`${2 ** 32 + 1} d`]);
  await expect(run(table.put('k', 'e', { expected: 1 }))).rejects.toMatchObject({
    code: 'VERSION_CONFLICT',
  });
});

test('a batch across sequence 2^31, in the last epoch, is known after a move and restarts', async () => {
  const { cluster, servers, logOn, restart } = await oldCluster();
  const send = (id: number, sequence: number) => append(logOn(id), 7, sequence, 2 ** 15 - 1);
  const sequences = [2 ** 31 - 5, 2 ** 31 - 2, 1];
  for (const sequence of sequences) expect(send(1, sequence)).toMatchObject({ duplicate: false });
  await cluster.move(topic, 0, 2);
  await restart(2);
  await servers.stop(2);
  await cluster.startNode(2);
  expect([...sequences, 4].map((sequence) => send(2, sequence).baseOffset)).toEqual([0, 3, 6, 9]);
});

test('a move revives no idle producer', async () => {
  const { cluster, servers, logOn, budgetOn } = await oldCluster();
  for (let id = 0; id < 50; id++) append(logOn(1), id, 0);
  const eachBytes = budgetOn(1).heap.heldBytes('producers') / 50;
  servers.scheduler.skippedMs += RETRY_MS;
  append(logOn(1), 50, 0);
  await cluster.move(topic, 0, 2);
  expect(budgetOn(2).heap.heldBytes('producers')).toBe(eachBytes);
});

test('nodes that are nearly full of producers hand out no id, and an old one goes on', async () => {
  const { cluster, client, run, budgetOn } = await oldCluster();
  await cluster.addTopic('other');
  const options = { deliveryTimeoutMs: 5_000, requestTimeoutMs: 2_000 };
  const [old, late] = [client.producer(options), client.producer(options)];
  await run(old.send({ topic, value: 'x' }));
  const crowd = { kind: 'producers', name: topic };
  const pools = [1, 2].map((id) => budgetOn(id).heap);
  for (const pool of pools) pool.charge(crowd, 0.96 * pool.limitBytes);
  await expect(run(late.send({ topic, value: 'x' }))).rejects.toThrow('no memory');
  await run(old.send({ topic: 'other', value: 'x' }));
  for (const pool of pools) pool.release(crowd);
  expect(await run(late.send({ topic, value: 'x' }))).toMatchObject({ offset: 1 });
});

test('a record waits for 30 days, longer than a timer of Node can', async () => {
  const { servers, client, run, values } = await oldCluster({ 'retention.ms': '-1' });
  await run(client.producer(TEXT).schedule({ topic, value: 'late', delayMs: 30 * DAY_MS }));
  for (const [days, expected] of [
    [26, []],
    [4, ['0 late']],
  ] as const) {
    servers.scheduler.skippedMs += days * DAY_MS;
    await servers.pass(70_000);
    expect(await values()).toEqual(expected);
  }
});

test('a restart costs no more than the segments, elections and changes behind it', async () => {
  const { cluster, servers, client, run, logOn, budgetOn } = await oldCluster(
    {},
    { 'metadata.snapshot.interval.entries': '20' },
  );
  await cluster.move(topic, 0, 1, 2);
  const [admin, producer] = [client.admin(), client.producer()];
  const costAt = async (rounds: number) => {
    for (let round = logOn(1).logEndOffset; round < rounds; round++) {
      const place = { topic, partition: 0 };
      await run(
        admin.reassignPartitions({
          partitions: [{ ...place, replicaIds: round % 2 ? [1, 2] : [2, 1] }],
        }),
      );
      await run(admin.electLeaders([place]));
      await run(producer.send({ topic, value: 'x' }));
      logOn(1).roll();
    }
    await servers.pass(2_000);
    await cluster.killNode(1);
    const { machine } = servers.node(1);
    const { files } = machine.restart();
    const calls = (['open', 'stat', 'list', 'readFile'] as const).map((name) =>
      vi.spyOn(files, name),
    );
    const beganMs = cpuMs();
    await cluster.startNode(1);
    const cost = {
      cpuMs: cpuMs() - beganMs,
      fileCalls: calls.reduce((sum, { mock }) => sum + mock.calls.length, 0),
      heapBytes: budgetOn(1).heap.heldBytes(),
    };
    expect(Math.min(logOn(1).segmentCount, logOn(1).leaderEpochs.entries.length)).toBeGreaterThan(
      0.9 * rounds,
    );
    await servers.pass(5_000);
    return cost;
  };
  const [young, old] = [await costAt(20), await costAt(200)];
  expect(old.fileCalls).toBeLessThan(10 * young.fileCalls);
  expect(old.heapBytes).toBeLessThan(10 * young.heapBytes);
  expect(old.cpuMs).toBeLessThan(10 * Math.max(young.cpuMs, 50));
});
