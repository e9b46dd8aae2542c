import type { Version } from '../../../src/client/api/keys.ts';
import { VarveError } from '../../../src/client/errors.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import { passing, STRINGS } from '../whole/company.ts';
import { type Entry, EVENTS, ORDERS } from './ledger.ts';
import { type Stage, WRITE_MS } from './stage.ts';

/** The least that an event store allows. */
export const COMPACTION_LAG_MS = 600_000;

const PRODUCER = { ...STRINGS, deliveryTimeoutMs: WRITE_MS };

/** Some keys are frequent, and all records of others are soon cold. */
const drawKey = (random: SimulatedRandom): string => `k${random.below(random.pick([3, 12]))}`;

function drawEntries(
  { ledger, world }: Stage,
  random: SimulatedRandom,
  topic: string,
  key = drawKey(random),
): Entry[] {
  const nowMs = world.scene.env.clock.wallMs();
  return Array.from({ length: random.between(1, 4) }, () =>
    ledger.add(topic, key, random.between(500, 2_500), nowMs - random.below(3_000)),
  );
}

const recordOf = ({ topic, key, value, timestampMs }: Entry) => ({
  topic,
  key,
  value,
  timestampMs,
});

export async function produce(stage: Stage, topic: string, maxPauseMs: number): Promise<void> {
  await using producer = stage.client.producer(PRODUCER);
  const send = async (entry: Entry): Promise<void> => {
    stage.ledger.place(entry, (await producer.send(recordOf(entry))).offset);
    entry.fate = 'stored';
  };
  await stage.repeat(`producer of ${topic}`, maxPauseMs, (random) =>
    Promise.all(
      drawEntries(stage, random, topic).map((entry) =>
        send(entry).catch(passing('OUTCOME_UNKNOWN')),
      ),
    ),
  );
}

/** Transactions last long enough to span segments. */
export async function transact(stage: Stage): Promise<void> {
  const open = () => stage.client.producer({ ...PRODUCER, transactionalId: 'shop' });
  const abort = new Error('the program aborts');
  let producer = open();
  await stage.repeat('transactions', 1_200, async (random) => {
    const entries: Entry[] = [];
    let isCommitAsked = false;
    try {
      await producer.transaction(async (tx) => {
        for (let left = 2; left > 0; left--) {
          const more = drawEntries(stage, random, ORDERS);
          entries.push(...more);
          for (const [at, { offset }] of (await tx.sendBatch(more.map(recordOf))).entries())
            stage.ledger.place(more[at]!, offset);
          await stage.pause(random.below(700));
        }
        if (random.chance(0.5)) throw abort;
        isCommitAsked = true;
      });
      for (const entry of entries) entry.fate = 'stored';
    } catch (error) {
      if (!isCommitAsked) for (const entry of entries) entry.fate = 'aborted';
      if (error === abort) return stage.count('aborts');
      if (!VarveError.is(error)) throw error;
      await producer.close().catch(() => {});
      producer = open();
    }
  });
  await producer.close();
}

/** The only writer of the store. So it knows each version, and no append may conflict. */
export function appendAndErase(stage: Stage): Promise<void> {
  const { ledger, world, client } = stage;
  const store = client.eventStore(EVENTS, STRINGS);
  const versions = new Map<string, Version>();
  return stage.repeat('events', 800, async (random) => {
    const key = drawKey(random);
    const options = { expected: versions.get(key) ?? 'none', timeoutMs: WRITE_MS };
    const events = ledger.stored(EVENTS).filter((each) => each.key === key && !each.isErased);
    if (events.length > 0 && random.chance(0.2)) {
      for (const entry of events) entry.erasingMs = world.nowMs;
      versions.set(key, (await store.erase(key, options)).version);
      for (const entry of events) entry.isErased = true;
      return stage.count('erasures');
    }
    const entries = drawEntries(stage, random, EVENTS, key);
    const { version } = await store.append(
      key,
      entries.map(({ value }) => value),
      options,
    );
    versions.set(key, version);
    for (const [at, entry] of entries.entries()) {
      ledger.place(entry, version - entries.length + 1 + at);
      entry.fate = 'stored';
    }
    // So earlier erasures become due amid the faults.
    if (random.chance(0.1))
      for (const { machine } of world.cluster.nodes.values())
        machine.clock.jumpWall(COMPACTION_LAG_MS);
  });
}
