import { expect, test } from 'vitest';
import { Errors } from '../../src/base/model/errors.ts';
import { partitionForKey } from '../../src/client/producer/partitioner.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { anotherClient, type ClientWorld, clientWorld } from '../support/client-world.ts';
import { effort } from '../support/effort.ts';
import type { ProduceAction } from '../support/faulty-transport.ts';

const KEYS = [...'abcdefgh'];
const FILLER = 'x'.repeat(150);
const TIMEOUT_MS = 4_000;
const KINDS = ['plain', 'plain', 'with ids', 'not idempotent', 'transactional'] as const;

interface Sent {
  readonly n: number;
  readonly key: string | null;
  readonly partition: number | undefined;
  readonly calledMs: number;
  tookMs?: number;
  receipt?: { partition: number; offset: number };
  error?: { code?: string };
}

/** Lost requests and responses, refusals, and brokers that describe the topic as it was. */
function addFaults({ wire }: ClientWorld, random: SimulatedRandom): () => void {
  const rarity = [3, 8, 1000][random.below(3)]!;
  const actions: ProduceAction[] = [
    'drop before',
    'drop after',
    'store and ignore',
    'ignore',
    { delayMs: 40 },
    { error: Errors.NOT_ENOUGH_REPLICAS },
    { error: Errors.NOT_LEADER_OR_FOLLOWER },
    { error: Errors.STALE_METADATA },
    { error: Errors.MESSAGE_TOO_LARGE },
    { storeThenError: Errors.REQUEST_TIMED_OUT },
  ];
  const described: Uint8Array[] = [];
  let isOver = false;
  const strikes = (): boolean => !isOver && random.below(rarity) === 0;
  wire.hidesPartitionCount = random.below(5) === 0;
  wire.onProduce = () => (strikes() ? actions[random.below(actions.length)]! : 'answer');
  wire.onAppend = () => (strikes() ? 'drop after' : 'answer');
  wire.aroundCall = async (method, send) => {
    const response = await send();
    if (method !== 'DescribeTopics') return response;
    described.push(response.slice());
    return strikes() ? described[random.below(described.length)]! : response;
  };
  return () => {
    isOver = true;
  };
}

test.each(Array.from({ length: effort(200, 20) }, (_, at) => at + 1))(
  'while partitions are added under faults, keys keep their order (seed %i)',
  async (seed) => {
    const world = await clientWorld({ nodes: 3 });
    const { cluster, env, run, pass } = world;
    const random = new SimulatedRandom(seed);
    const oneIn = (n: number): boolean => random.below(n) === 0;
    const kind = KINDS[seed % KINDS.length]!;
    const admin = (await anotherClient(world)).admin();
    const configs = kind === 'with ids' ? { 'deduplication.window.ms': '3600000' } : {};
    const counts = [1 + random.below(3)];
    const create = () => admin.createTopic({ name: 'u', partitionCount: counts.at(-1), configs });
    await run(create());
    const endFaults = addFaults(world, random);
    const isAsync = oneIn(3);
    const serialize = (text: string) => {
      const bytes = Buffer.from(text);
      if (!isAsync || oneIn(2)) return bytes;
      return new Promise((resolve) => env.timers.after(random.below(30), () => resolve(bytes)));
    };
    const producer = world.client.producer({
      key: 'string',
      value: { serialize, deserialize: String },
      batchBytes: 1024,
      lingerMs: 1,
      deliveryTimeoutMs: TIMEOUT_MS,
      requestTimeoutMs: 500,
      ...(oneIn(3) && { bufferBytes: 2048 }),
      ...(kind === 'not idempotent' && { idempotent: false }),
      ...(kind === 'transactional' && { transactionalId: 'tx' }),
    });

    const sent: Sent[] = [];
    const sendOne = (to): void => {
      const key = oneIn(10) ? null : KEYS[random.below(KEYS.length)]!;
      const partition = key !== null && oneIn(10) ? 0 : undefined;
      const each: Sent = {
        n: sent.length,
        key: partition === undefined ? key : 'named',
        partition,
        calledMs: world.elapsedMs(),
      };
      sent.push(each);
      const hasId = kind === 'with ids' && key !== null && partition === undefined && oneIn(4);
      const record = { topic: 'u', key: each.key, partition, value: `${each.n} ${FILLER}` };
      const abort = new AbortController();
      const hasSignal = kind !== 'transactional' && oneIn(10);
      if (hasSignal) env.timers.after(random.below(200), () => abort.abort({ code: 'ABORTED' }));
      to.send(
        hasId ? { ...record, deduplicationId: `${each.n}` } : record,
        hasSignal ? { signal: abort.signal } : undefined,
      )
        .then(
          (receipt) => Object.assign(each, { receipt }),
          (error) => Object.assign(each, { error }),
        )
        .then(() => {
          each.tookMs = world.elapsedMs() - each.calledMs;
        });
    };

    /** The records before this one may have gone with a deleted topic. */
    let firstKept = 0;
    // A topic with a deduplication window cannot grow.
    const mayRemake = kind === 'plain' && oneIn(2);
    const change = async (): Promise<void> => {
      if (kind === 'with ids' || (mayRemake && oneIn(2))) {
        await cluster.removeTopic('u');
        firstKept = sent.length;
        for (let left = random.below(20); left > 0; left--) sendOne(producer);
        await pass(random.below(300));
        // A leader may learn of the deletion late.
        firstKept = Math.max(firstKept, sent.findLastIndex(({ receipt }) => receipt) + 1);
        counts.push(1 + random.below(4));
        await run(create());
      } else {
        counts.push(counts.at(-1)! + 1 + random.below(2));
        await cluster.growTopic('u', counts.at(-1)!);
      }
    };
    const sendSome = async (to): Promise<void> => {
      for (let left = 40; left > 0; left--) {
        sendOne(to);
        if (oneIn(8)) await pass(random.below(100));
        if (oneIn(30)) await change();
        if (oneIn(100)) world.wire.dropStreams(1 + random.below(3));
      }
    };

    const aborted = new Set<Sent>();
    for (let round = 0; round < 4; round++) {
      if (kind === 'transactional') {
        const [begun, written] = [Promise.withResolvers(), Promise.withResolvers()];
        const from = sent.length;
        const ended = producer
          .transaction((tx) => {
            begun.resolve(tx);
            return written.promise;
          })
          .catch(() => {
            for (const each of sent.slice(from)) aborted.add(each);
          });
        await sendSome(await run(begun.promise));
        written.resolve(undefined);
        await run(ended);
      } else await sendSome(producer);
      if (oneIn(4)) {
        await run(
          admin
            .reassignPartitions({
              partitions: [{ topic: 'u', partition: 0, replicaIds: [1 + random.below(3)] }],
            })
            .catch(() => {}),
        );
      }
    }
    await run(producer.close());
    endFaults();
    await pass(1);
    expect(sent.filter(({ tookMs }) => tookMs === undefined)).toEqual([]);
    expect(sent.find(({ tookMs }) => tookMs! > TIMEOUT_MS * 1.06)).toBeUndefined();
    await pass(1_000);

    const reading = { topics: ['u'], from: 'earliest', until: 'end', value: 'string' };
    const records = await run(Array.fromAsync((await anotherClient(world)).consumer(reading)));
    const places = Map.groupBy(records, ({ value }) => Number.parseInt(value, 10));
    const lastOffsets = new Map<string, number>();
    const layouts = new Map<string, number>();
    for (const each of sent) {
      const { n, key, receipt, error } = each;
      const found = (places.get(n) ?? []).map(({ partition, offset }) => ({ partition, offset }));
      const about = JSON.stringify({ kind, counts, firstKept, ...each, found });
      const isUnknown = error?.code === 'OUTCOME_UNKNOWN' || error?.code === 'ABORTED';
      if (aborted.has(each) || (error && !isUnknown)) expect(found, about).toEqual([]);
      else if (receipt && (n >= firstKept || found.length > 0))
        expect(found, about).toContainEqual({
          partition: receipt.partition,
          offset: receipt.offset,
        });
      if (kind === 'not idempotent' || found.length === 0) continue;
      expect(found, about).toHaveLength(1);
      if (key === null || receipt === undefined) continue;
      const { partition, offset } = receipt;
      expect(offset, about).toBeGreaterThan(lastOffsets.get(`${key}@${partition}`) ?? -1);
      lastOffsets.set(`${key}@${partition}`, offset);
      const layout = counts.findIndex(
        (count, at) =>
          at >= (layouts.get(key) ?? 0) &&
          partition === (each.partition ?? partitionForKey(key, count)),
      );
      expect(layout, about).not.toBe(-1);
      layouts.set(key, layout);
    }
    expect(cluster.errors).toEqual([]);
  },
);
