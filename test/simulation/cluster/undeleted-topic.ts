import type { TopicId } from '../../../src/base/model/ids.ts';
import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { emptyImage, type MetadataImage, topicByName } from '../../../src/core/metadata/image.ts';
import { answered, connected, type Scene, sleep } from '../actors/scene.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import type { ClusterWorld } from './cluster-world.ts';

const NAMES = ['undo-a', 'undo-b'];
const PARTITIONS = 2;
const SHAPE = {
  partitionCount: PARTITIONS,
  replicationFactor: 3,
  // The clocks of brokers jump back by months.
  configs: { 'message.timestamp.after.max.ms': '86400000000' },
};
const BRIEF = { timeoutMs: 1_500 };

const producerOf = (client: Client) => client.producer({ value: 'string', deliveryTimeoutMs: 600 });
type TextProducer = ReturnType<typeof producerOf>;

/** A topic, and all that was acknowledged to its users. */
interface Promised {
  readonly topicId: TopicId;
  /** By `PARTITION@OFFSET`. */
  readonly records: Map<string, string>;
  /**
   * The text that each group has committed. A group commits once, so that no late repeat can
   * overwrite it.
   */
  readonly commits: Map<string, string>;
}

/**
 * A topic that is deleted under load and undeleted again and again, under either of two names.
 * Meanwhile other topics take its name, are read by the same group, and are purged. All that was
 * acknowledged must be there in the end.
 */
export class UndeletedTopic {
  readonly counts = new Map<string, number>();
  readonly #world: ClusterWorld;
  /** Whether a disk runs full in this seed, which purges deleted topics. */
  readonly #mayBePurged: boolean;
  readonly #findings: string[] = [];
  readonly #random: SimulatedRandom;
  #newest: MetadataImage = emptyImage;
  #promised: Promised | undefined;
  #serial = 0;

  constructor(world: ClusterWorld, mayBePurged: boolean) {
    this.#world = world;
    this.#mayBePurged = mayBePurged;
    this.#random = world.scene.random.fork('undo');
  }

  get findings(): readonly string[] {
    return this.#findings;
  }

  async run(): Promise<void> {
    // Its sequence numbers go by name, and those of the brokers by topic.
    await this.#withClient((client) => this.#cycle(producerOf(client)));
  }

  async #cycle(lasting: TextProducer): Promise<void> {
    const random = this.#random;
    while (!this.#scene.isOver()) {
      await this.#withClient(async (client) => {
        const name = await this.#bringBack(client, random.pick(NAMES));
        const promised = this.#promised!;
        await this.#write(lasting, name, promised);
        const group = await this.#commit(client, name, promised);
        const writing = this.#write(producerOf(client), name, promised);
        await sleep(this.#scene, random.below(2) / 4);
        await this.#delete(client, promised.topicId);
        await writing;
        if (random.chance(0.6)) await this.#useName(name, group);
        await sleep(this.#scene, random.below(8));
      });
    }
  }

  /** Undeletes the topic for the last time, and compares it with what was acknowledged. */
  async check(): Promise<void> {
    const name = await this.#withClient((client) => this.#bringBack(client, NAMES[0]!));
    const { records, commits } = this.#promised!;
    await this.#withClient(async (client) => {
      const options = { topics: [name], from: 'earliest', until: 'end', value: 'string' } as const;
      const read = await answered(this.#scene, () => Array.fromAsync(client.consumer(options)));
      const found = new Map(read.map((each) => [`${each.partition}@${each.offset}`, each.value]));
      const lost = [...records].filter(([place, value]) => found.get(place) !== value);
      if (lost.length > 0)
        this.#findings.push(`the undeleted topic lacks ${lost.length} records, first ${lost[0]}`);
      for (const [group, text] of commits) {
        const { partitions } = await answered(this.#scene, (limits) =>
          client.admin().describeGroup(group, limits),
        );
        const stored = partitions.find(
          ({ topic, offset }) => topic === name && offset >= 0,
        )?.metadata;
        if (stored !== text)
          this.#findings.push(
            `group ${group} has "${stored}" in the undeleted topic, not "${text}"`,
          );
      }
      this.#count('records checked after an undelete', records.size);
      this.#count('commits checked after an undelete', commits.size);
    });
  }

  get #scene(): Scene {
    return this.#world.scene;
  }

  /**
   * The newest metadata that any node has had. An operator would need many calls to learn as much.
   */
  get #image(): MetadataImage {
    for (const image of this.#images)
      if (image.position > this.#newest.position) this.#newest = image;
    return this.#newest;
  }

  get #images(): MetadataImage[] {
    const { ids, cluster } = this.#world;
    return ids.flatMap((id) => cluster.nodes.get(id)?.server?.image ?? []);
  }

  /** Returns the name of the topic when every node that serves knows it by that name. */
  async #bringBack(client: Client, wanted: string): Promise<string> {
    const admin = client.admin();
    for (; ; await sleep(this.#scene, 1)) {
      const image = this.#image;
      const topic = this.#promised && image.topics.get(this.#promised.topicId);
      const other = topicByName(image, wanted);
      if (topic === undefined) {
        if (this.#promised !== undefined && !this.#mayBePurged)
          this.#findings.push('a deleted topic was purged before its time');
        this.#promised = undefined;
        const created = await admin.createTopic({ name: wanted, ...SHAPE }, BRIEF).catch(passOver);
        if (created === undefined) {
          if (other !== undefined) await this.#delete(client, other.topicId);
          continue;
        }
        const topicId = created.topicId as TopicId;
        await this.#until(
          ({ topics, removedTopics }) => topics.has(topicId) || removedTopics.has(topicId),
        );
        this.#promised = { topicId, records: new Map(), commits: new Map() };
      } else if (topic.deletion === undefined) {
        const knows = ({ position, topics }: MetadataImage): boolean =>
          position >= image.position || topics.get(topic.topicId)?.name === topic.name;
        if (this.#images.every(knows)) return topic.name;
      } else if (other !== undefined) {
        await this.#delete(client, other.topicId);
      } else {
        const { name } = topic.deletion;
        const options = { ...BRIEF, topicId: topic.topicId, newName: wanted };
        if (await admin.undeleteTopic(name, options).catch(passOver))
          this.#count(name === wanted ? 'topics undeleted' : 'topics undeleted under another name');
      }
    }
  }

  async #write(producer: TextProducer, topic: string, promised?: Promised): Promise<void> {
    const sends = Array.from({ length: this.#random.between(2, 6) }, async (_, at) => {
      const [value, partition] = [`<undo ${this.#serial++}>`, at % PARTITIONS];
      await sleep(this.#scene, at / 10);
      const sent = await producer.send({ topic, partition, value }).catch(passOver);
      if (sent !== undefined) promised?.records.set(`${partition}@${sent.offset}`, value);
    });
    await Promise.all(sends);
  }

  async #commit(client: Client, topic: string, { commits }: Promised): Promise<string> {
    const group = `undo-${this.#serial++}`;
    if (await commit(client, group, topic, group)) commits.set(group, group);
    return group;
  }

  /** Another topic takes the name. If it stays, it is deleted when the name is needed. */
  async #useName(name: string, group: string): Promise<void> {
    const { topicId: own, commits } = this.#promised!;
    await this.#withClient(async (client) => {
      const admin = client.admin();
      const created = await admin.createTopic({ name, ...SHAPE }, BRIEF).catch(passOver);
      if (created === undefined) return;
      const topicId = created.topicId as TopicId;
      await this.#until(
        ({ topics, removedTopics }) => topics.has(topicId) || removedTopics.has(topicId),
      );
      this.#count('names of deleted topics taken');
      await this.#write(producerOf(client), name);
      // A coordinator that lags would take the commit for the deleted topic, and so would any after
      // a long delay.
      const isKnown = this.#images.every(({ topics }) => topics.get(own)?.name !== name);
      const beganMs = this.#world.nowMs;
      const isDone = isKnown && (await commit(client, group, name, 'of another topic'));
      if (isKnown && (!isDone || this.#world.nowMs - beganMs > 500)) commits.delete(group);
      if (this.#random.chance(0.5)) return;
      await this.#delete(client, topicId);
      if (await admin.purgeTopic(name, { ...BRIEF, topicId }).catch(passOver))
        this.#count('topics purged');
    });
  }

  async #delete(client: Client, topicId: TopicId): Promise<void> {
    for (; ; await sleep(this.#scene, 0.5)) {
      const topic = this.#image.topics.get(topicId);
      if (topic === undefined || topic.deletion !== undefined) return;
      await client.admin().deleteTopic(topic.name, BRIEF).catch(passOver);
    }
  }

  async #until(isSo: (image: MetadataImage) => boolean): Promise<void> {
    while (!isSo(this.#image)) await sleep(this.#scene, 0.5);
  }

  /** A new client knows no earlier topic of a name. */
  async #withClient<T>(use: (client: Client) => Promise<T>): Promise<T> {
    const client = await connected(this.#scene);
    const result = await use(client);
    await client.close().catch(passOver);
    return result;
  }

  #count(name: string, more = 1): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + more);
  }
}

async function commit(
  client: Client,
  group: string,
  topic: string,
  metadata: string,
): Promise<boolean> {
  const resets = [{ topic, partition: 0, to: 'earliest', metadata } as const];
  const outcomes = await outcomesOf(client.admin().resetGroupOffsets(group, resets, BRIEF)).catch(
    passOver,
  );
  return outcomes !== undefined && outcomes[0]!.error === undefined;
}

function passOver(error: unknown): undefined {
  if (!VarveError.is(error)) throw error;
}
