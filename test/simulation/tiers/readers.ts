import { UNTIL_READABLE_END } from '../../../src/client/consumer/consumer-options.ts';
import { answered } from '../actors/scene.ts';
import { fetchAsKafka } from '../transactions/committed-reads.ts';
import { passing, STRINGS } from '../whole/company.ts';
import { describeEntry, type Entry, EVENTS, JOBS, ORDERS, type Seen } from './ledger.ts';
import type { Stage } from './stage.ts';

export const QUEUE = 'work';

/** Only deleted records may be out of range. */
function checkDeleted(stage: Stage, topic: string, offset: number): void {
  if (offset >= stage.startOf(topic))
    stage.report('no stored offset is out of range', `offset ${offset} of ${topic}`);
}

/** Reads up to the end with the real consumer, and returns the offset behind its last record. */
export async function replay(
  stage: Stage,
  topic: string,
  from: number,
  rack = '',
): Promise<number> {
  const records: Seen[] = [];
  const end = (): number => (records.at(-1)?.offset ?? from - 1) + 1;
  await using consumer = stage.client.consumer({
    topics: [topic],
    from: { offset: from },
    ...UNTIL_READABLE_END,
    onOutOfRange: 'error',
    rack,
    ...STRINGS,
  });
  try {
    for await (const record of consumer) records.push(record);
  } catch (error) {
    passing('OFFSET_OUT_OF_RANGE')(error);
    if (error.code === 'OFFSET_OUT_OF_RANGE') checkDeleted(stage, topic, end());
  }
  stage.ledger.read({ reader: 'a replay', topic, from, to: end(), records }, stage.world.nowMs);
  return end();
}

/** Some fetches in a row, as Kafka's consumer makes them. */
export async function fetchFrom(stage: Stage, entry: Entry, maxBytes: number): Promise<void> {
  const { topic } = entry;
  for (let from = entry.offset!, left = 3; left > 0; left--) {
    const place = { topic, partition: 0, offset: from, maxBytes };
    const response = await stage.calls.ask(topic, fetchAsKafka(place));
    if ('error' in response) return checkDeleted(stage, topic, from);
    const { items: records, next: to, highWatermark } = response.result;
    stage.ledger.read({ reader: 'a Kafka fetch', topic, from, to, records }, stage.world.nowMs);
    if (to >= highWatermark) return;
    from = to;
  }
}

/** The answer must have at least the records of the key up to this one. */
export async function findByKey(stage: Stage, { topic, key, offset }: Entry): Promise<void> {
  const { client, ledger, world } = stage;
  const erased = ledger.entries.filter(({ isErased }) => isErased);
  const records = await answered(world.scene, (options) =>
    topic === EVENTS
      ? Array.fromAsync(client.eventStore(EVENTS, STRINGS).read(key, options))
      : client.findByKey(topic, key, { ...STRINGS, ...options, order: 'oldest', limit: 1_000 }),
  );
  // An open transaction hides all orders behind its first one.
  const last = topic === ORDERS && !stage.isAtRest ? (records.at(-1)?.offset ?? -1) : offset!;
  const range = { from: stage.startOf(topic), to: last + 1 };
  const got = ledger.read({ reader: 'a look-up', topic, key, ...range, records }, world.nowMs);
  for (const entry of erased)
    if (got.has(entry)) stage.report('no look-up has an erased event', describeEntry(entry));
}

export async function findByTime(stage: Stage, { topic, timestampMs }: Entry): Promise<void> {
  const { client, ledger, world } = stage;
  const known = ledger.stored(topic);
  const found = await answered(world.scene, async (options) => {
    const [response] = await client
      .admin()
      .listOffsets([{ topic, partition: 0, at: { timestampMs } }], {
        ...options,
        isolation: 'read_uncommitted',
      });
    if (response!.error !== undefined) throw response!.error;
    return response!;
  });
  const start = stage.startOf(topic);
  const wrong = known.find(({ offset, timestampMs: own }) =>
    own < timestampMs
      ? offset === found.offset
      : offset! >= start && (found.offset < 0 || offset! < found.offset),
  );
  if (wrong !== undefined)
    stage.report(
      'a search by time finds the first record',
      `${timestampMs} gives offset ${found.offset}; ${describeEntry(wrong)} has ${wrong.timestampMs}`,
    );
}

/** Reads in all ways, from records of any age. */
export function readAnywhere(stage: Stage, topic: string): Promise<void> {
  return stage.repeat(`reader of ${topic}`, 1_200, async (random) => {
    const start = stage.startOf(topic);
    const entries = stage.ledger.stored(topic).filter(({ offset }) => offset! >= start);
    if (entries.length === 0) return;
    const entry = random.pick(entries);
    await random.pick([
      // Each node is a rack, so a follower may serve this.
      () => replay(stage, topic, entry.offset!, `${random.pick(stage.world.ids)}`),
      () => fetchFrom(stage, entry, random.pick([1, 5_000, 100_000])),
      () => findByKey(stage, entry),
      ...(topic === ORDERS ? [() => findByTime(stage, entry)] : []),
    ])();
  });
}

/** Runs a worker until `during` has ended. */
export async function work(stage: Stage, during: Promise<unknown>): Promise<void> {
  const queue = stage.client.queue(QUEUE, STRINGS);
  const running = queue.run({ concurrency: 16 }, (job) => {
    const reading = { reader: 'a worker', topic: JOBS, from: 0, to: 0, records: [job] };
    for (const entry of stage.ledger.read(reading, stage.world.nowMs)) entry.isWorked = true;
  });
  await Promise.race([during, running]);
  await queue.close().catch(passing());
  await running;
}
