import type { Client } from '../../../src/client/api/client.ts';
import type { TableView } from '../../../src/client/api/table.ts';
import { ID_HEADER } from '../../../src/core/records/append-id.ts';
import { type Scene, sleep } from '../actors/scene.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import type {
  Append,
  KeyHistory,
  LoggedRecord,
  SeenRecord,
  Version,
  Write,
} from './key-history.ts';
import { KEY_TOPICS, type KeyTopic, partitionOfKey } from './key-topics.ts';
import { type KeyUser, passingCodeOf } from './key-users.ts';

/** What the actors of a seed share. */
export interface KeyScene extends Scene {
  readonly keys: KeyHistory;
  /** The writes that are under way, and may still be repeated. */
  readonly writing: Set<Promise<unknown>>;
}

/** Keeps the clocks from aging until a write and its repeats are over. */
export function whileWriting<T>({ writing }: KeyScene, work: Promise<T>): Promise<T> {
  writing.add(work);
  return work.finally(() => writing.delete(work));
}

/** Everybody fights for these, and subscribers follow them. */
export const HOT_KEYS: readonly string[] = ['', 'a', 'b'];
/** The id of a plain producer's record. The broker does not know this header. */
const PLAIN_ID = 'plain-id';

/**
 * The other keys drift, so that no later record hides a wrong state. Some come back from the files.
 */
export function drawKey({ keys }: KeyScene, random: SimulatedRandom): string {
  if (random.chance(0.3)) return random.pick(HOT_KEYS);
  const newest = Math.floor(keys.writes.length / 25);
  return `k${random.chance(0.2) ? random.below(newest + 1) : newest + random.below(3)}`;
}

function drawRecord(topic: KeyTopic, key: string, name: string, random: SimulatedRandom) {
  const isDeleted = topic.isTable && random.chance(0.35);
  return { key, value: isDeleted ? null : name.padEnd(random.pick([0, 0, 600])) };
}

/** Reads a key or trusts what it knows, and writes with that version. */
export async function useKeys(
  name: string,
  scene: KeyScene,
  user: KeyUser,
  { topic, mostKeys }: { readonly topic: KeyTopic; readonly mostKeys: number },
): Promise<void> {
  const random = scene.random.fork(name);
  const known = new Map<string, Version>();
  for (let round = 0; !scene.isOver(); round++) {
    const key = drawKey(scene, random);
    if (random.chance(0.6)) {
      const after = known.get(key);
      const version = await user.read(topic, key, after === 'none' ? undefined : after);
      if (version !== undefined) known.set(key, version);
    }
    const others = Array.from({ length: random.below(mostKeys) }, () => drawKey(scene, random));
    const keys = [...new Set([key, ...others])].filter(
      (other) => partitionOfKey(topic, other) === partitionOfKey(topic, key),
    );
    const id = `${name}/${round}`;
    const append: Append = {
      id,
      topic,
      records: keys
        .filter((each) => each === key || random.chance(0.7))
        .flatMap((each) => (topic.isTable || random.chance(0.7) ? [each] : [each, each]))
        .map((each, at) => drawRecord(topic, each, `${id}.${at}`, random)),
      conditions: new Map(
        keys.filter(() => random.chance(0.8)).map((each) => [each, known.get(each) ?? 'none']),
      ),
    };
    const writing = user.write(scene.keys.begin(append));
    const settled = writing.then(
      () => user.settled?.(),
      () => {},
    );
    void whileWriting(scene, settled);
    for (const [each, version] of (await writing) ?? []) known.set(each, version);
    await sleep(scene, random.below(3));
  }
  await user.settled?.();
}

/** Writes as a Kafka producer would: without a condition, and several records in a batch. */
export async function producePlainly(scene: KeyScene, client: Client): Promise<void> {
  const random = scene.random.fork('plain');
  const producer = client.producer({ key: 'string', value: 'string', deliveryTimeoutMs: 5_000 });
  const send = async (write: Write): Promise<void> => {
    const { topic, records, id } = write;
    const { key, value } = records[0]!;
    try {
      const { offset } = await producer.send({
        topic: topic.name,
        key,
        value,
        headers: { [PLAIN_ID]: id },
      });
      scene.keys.succeeded(write, new Map([[key, value === null ? 'none' : offset]]));
    } catch (error) {
      passingCodeOf(error);
    }
  };
  for (let count = 0; !scene.isOver();) {
    const topic = random.pick(KEY_TOPICS);
    const writes = Array.from({ length: random.pick([1, 1, 6]) }, () => {
      const id = `plain/${count++}`;
      const records = [drawRecord(topic, drawKey(scene, random), id, random)];
      return scene.keys.begin({ id, topic, records, conditions: new Map() });
    });
    await whileWriting(scene, Promise.all(writes.map(send)));
    await sleep(scene, random.below(6));
  }
}

/**
 * Copies every committed record into the history with a plain consumer, which does not use the
 * index.
 */
export async function copyLogs(
  { keys }: KeyScene,
  client: Client,
  topic: KeyTopic,
  signal: AbortSignal,
): Promise<void> {
  const options = { from: 'earliest', key: 'string', value: 'string', signal } as const;
  const consumer = client.consumer({ ...options, topics: [topic.name] });
  try {
    for await (const { partition, offset, key, value, headers } of consumer) {
      const id = headers.find((header) => [ID_HEADER, PLAIN_ID].includes(header.key))?.value;
      keys
        .log(topic, partition)
        .push({ offset, key: key!, value, id: id ? `${Buffer.from(id)}` : undefined });
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    await consumer.close();
  }
}

/** Whether a view has these rows, and no others. */
export const isViewOf = (
  view: TableView<string, string, string>,
  rows: readonly LoggedRecord[],
): boolean =>
  view.size === rows.length &&
  rows.every(
    ({ key, value, offset }) => view.get(key).version === offset && view.get(key).value === value,
  );

/** Follows one key for the whole seed. Now and then it leaves, and resumes at its version. */
export class Subscriber {
  readonly #scene: KeyScene;
  readonly #topic: KeyTopic;
  readonly #key: string;
  readonly #records: SeenRecord[] = [];
  #version: Version = 'none';

  constructor(scene: KeyScene, topic: KeyTopic, key: string) {
    this.#scene = scene;
    this.#topic = topic;
    this.#key = key;
  }

  /** Whether it has come as far as the log in the history. */
  get isCurrent(): boolean {
    const log = this.#scene.keys.logOfKey(this.#topic, this.#key);
    const last = log.findLast(({ key }) => key === this.#key);
    if (last === undefined) return this.#version === 'none';
    // A subscriber of events that has got nothing hears of no erasure.
    return this.#version === last.offset || (last.value === null && this.#version === 'none');
  }

  async run(client: Client, signal: AbortSignal): Promise<void> {
    const [scene, topic, key, records] = [this.#scene, this.#topic, this.#key, this.#records];
    const random = scene.random.fork(`subscriber of ${key} in ${topic.name}`);
    const versions: Version[] = [];
    if (topic.isTable) scene.keys.watches.push({ topic, key, versions });
    else scene.keys.subscriptions.push({ topic, key, records });
    try {
      for (;;) {
        for await (const version of this.#follow(client, signal)) {
          scene.keys.count('records of subscribers');
          versions.push(version);
          this.#version = version;
          if (random.chance(0.05)) break;
        }
        await sleep(scene, random.below(30));
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  async *#follow(client: Client, signal: AbortSignal): AsyncIterable<Version> {
    const [topic, key] = [this.#topic, this.#key];
    if (!topic.isTable) {
      const store = client.eventStore(topic.name, { value: 'string' });
      const onErase = (offset: number): void => {
        this.#scene.keys.count('erasures told to subscribers');
        this.#records.push({ offset, value: null });
        this.#version = offset;
      };
      for await (const record of store.subscribe(key, { after: this.#version, signal, onErase })) {
        this.#records.push(record);
        yield record.offset;
      }
      return;
    }
    const table = client.table(topic.name, { value: 'string' });
    for await (const { version, value } of table.watch(key, { signal })) {
      if (version !== 'none') {
        const records = [{ offset: version, value: value! }];
        const reading = { what: 'a watch', topic, key, after: -1, upTo: version, records };
        this.#scene.keys.readings.push(reading);
      }
      yield version;
    }
  }
}
