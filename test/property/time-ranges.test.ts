import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { storeActions } from '../support/copy-world.ts';
import { effort } from '../support/effort.ts';
import { callRecords } from '../support/record-calls.ts';
import { hostOf } from '../support/server-cluster.ts';
import { TIERED, tierWorld } from '../support/tier-world.ts';

type World = Awaited<ReturnType<typeof tierWorld>>;

const KEPT = { 'retention.ms': -1 };
const SPAN_MS = 40;

/** The records of one write, each with a key and a time, and whether a transaction has them. */
const writes = fc.array(
  fc.record({
    records: fc.array(fc.tuple(fc.nat(11), fc.nat(SPAN_MS)), { minLength: 1, maxLength: 4 }),
    kind: fc.constantFrom('plain', 'plain', 'commit', 'abort'),
  }),
  { minLength: 20, maxLength: 40 },
);
/** Two ends among the log's timestamps, and after how many records a reader resumes. */
const ranges = fc.array(fc.tuple(fc.nat(), fc.nat(), fc.nat(8)), { minLength: 5, maxLength: 5 });

async function produce({ client, admin, run, pass, servers }: World, drawn, configs) {
  await run(admin.createTopic({ name: 'log', partitionCount: 2, configs }));
  const plain = client.producer({ compression: 'gzip' });
  const transactional = client.producer({ transactionalId: 'x' });
  const firstMs = servers.clients.env.clock.wallMs() - SPAN_MS;
  for (const { records, kind } of drawn) {
    const batch = records.map(([key, ms]) => ({
      topic: 'log',
      key: `${key}`,
      value: 'x'.repeat(1_000),
      timestampMs: firstMs + ms,
    }));
    if (kind === 'plain') await run(plain.sendBatch(batch));
    else {
      const writing = transactional.transaction(async (tx) => {
        await tx.sendBatch(batch);
        if (kind === 'abort') throw new Error(kind);
      });
      await run(writing.catch(({ message }) => expect(message).toBe('abort')));
    }
    await pass(200);
  }
  await pass(5_000);
}

/** Each makes the topic `log`, and checks that it is of its kind. */
const LOGS: Record<string, (world: World, drawn) => Promise<void>> = {
  transactions: (world, drawn) => produce(world, drawn, KEPT),
  async compaction(world, drawn) {
    const eager = {
      'segment.ms': 1_000,
      'max.compaction.lag.ms': 1_000,
      'min.cleanable.dirty.ratio': 0.01,
    };
    await produce(world, drawn, { 'cleanup.policy': 'compact', ...eager });
    const asked = [0, 1].map((partition) => ({ topic: 'log', partition, at: 'earliest' }));
    const firsts = await world.run(world.admin.listOffsets(asked));
    expect(firsts.some(({ compactedTo }) => compactedTo > 0)).toBe(true);
  },
  async tiers(world, drawn) {
    await produce(world, drawn, { ...KEPT, ...TIERED, 'segment.ms': 1_000 });
    expect(world.replica(1, 'log').log.localStartOffset).toBeGreaterThan(0);
  },
  async 'a copy'(world, drawn) {
    const { client, admin, run, pass } = world;
    await run(admin.createEventStore('source', { partitionCount: 4 }));
    const store = client.eventStore('source', { value: 'json' });
    for (const { records } of drawn) {
      await run(store.append(`${records[0][0]}`, records, { expected: 'any' }));
      await pass(records[0][1] % 3);
    }
    await storeActions(world).copy('source', 'log');
  },
};

/** Each stops within the range, and goes on from its checkpoint or cursor. */
const READERS = {
  async replay({ client }: World, fromMs: number, untilMs: number, stopAfter: number) {
    const until = { timestampMs: untilMs };
    const records = [];
    await using first = client.replay('log', { from: { timestampMs: fromMs }, until });
    for await (const record of first) if (records.push(record) > stopAfter) break;
    const from = JSON.parse(JSON.stringify(first.checkpoint()));
    await using rest = client.replay('log', { from, until });
    return [...records, ...(await Array.fromAsync(rest))];
  },
  async Read(
    { servers }: World,
    fromTimestampMs: number,
    untilTimestampMs: number,
    stopAfter: number,
  ) {
    const channel = servers.transport.connect(`${hostOf(1)}:9095`, { maxMessageBytes: 2 ** 22 });
    const all = [];
    for (let fields: object = { fromTimestampMs, untilTimestampMs, limit: stopAfter + 1 }; ;) {
      const { records, cursor } = await callRecords(channel, 'read', { topic: 'log', ...fields });
      if (records.length === 0) break;
      all.push(...records);
      fields = { cursor };
    }
    await channel.close();
    return all;
  },
};

/** The order across partitions is free. */
const placesOf = (records) =>
  records
    .toSorted((a, b) => a.partition - b.partition)
    .map(({ partition, offset }) => `${partition}@${offset}`);

test.each(Object.keys(LOGS))(
  'a range by time equals a filter of the log, with %s',
  async (kind) => {
    let disordered = 0;
    await fc.assert(
      fc.property(writes, ranges, async (drawn, asked) => {
        const world = await tierWorld();
        const { client, run } = world;
        await LOGS[kind]!(world, drawn);
        const log = await run(Array.fromAsync(client.consumer({ topics: ['log'], until: 'end' })));
        for (const [one, other, stopAfter] of asked) {
          const [fromMs, untilMs] = [one, other]
            .map((at) => log[at % log.length]!.timestampMs + (at % 2))
            .sort((a, b) => a - b);
          const wanted = log.filter(({ timestampMs: ms }) => ms >= fromMs && ms < untilMs);
          for (const [name, read] of Object.entries(READERS)) {
            const found = await run(read(world, fromMs, untilMs, stopAfter));
            expect(placesOf(found), name).toEqual(placesOf(wanted));
          }
          const follows = (old) =>
            wanted.some(
              ({ partition, offset }) => partition === old.partition && offset < old.offset,
            );
          if (log.some((each) => each.timestampMs < fromMs && follows(each))) disordered++;
        }
      }),
      { numRuns: effort(50, 3) },
    );
    expect(disordered).toBeGreaterThan(0);
  },
  300_000,
);
