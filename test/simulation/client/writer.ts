import { partitionName } from '../../../src/base/model/ids.ts';
import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { type ClientWorld, Process } from './client-world.ts';

/** Grows, and loses records on request. */
const TRIMMED = 'orders-trimmed';
/** Loses records to compaction and to retention. */
const COMPACTED = 'orders-compacted';
export const TABLE = 'table';

const compacting = {
  'cleanup.policy': 'compact',
  'min.cleanable.dirty.ratio': 0,
  'max.compaction.lag.ms': 300,
  'delete.retention.ms': 400,
};

/** Whether the broker removes records of a partition by itself. */
export const losesRecords = (name: string): boolean => name.startsWith(COMPACTED);

/** Makes the topics, writes to them, and changes them. No fault hits its process. */
export class Writer {
  readonly process: Process;
  client!: Client;
  /** How many partitions each topic of the group has. */
  readonly topics = new Map<string, number>();
  readonly #world: ClientWorld;
  #producer!: ReturnType<Client['producer']>;
  #changes: Promise<unknown> = Promise.resolve();
  #sent = 0;

  constructor(world: ClientWorld) {
    this.#world = world;
    this.process = new Process(world, world.machine('writer'), '127.0.2.1');
  }

  async prepare(): Promise<void> {
    this.client = await this.process.connect();
    this.#producer = this.client.producer();
    await this.#create(TRIMMED, 2, {});
    await this.#create(COMPACTED, 1, {
      ...compacting,
      'cleanup.policy': 'compact,delete',
      'retention.ms': 2_000,
    });
    await this.#create(TABLE, 1, compacting);
    for (const topic of this.topics.keys()) await this.#burst(topic, 10);
  }

  async write(): Promise<void> {
    const world = this.#world;
    const random = world.random.fork('pace');
    const sends: Promise<unknown>[] = [];
    for (let round = 0; !world.isOver; round++) {
      sends.push(this.#burst(random.pick([...this.topics.keys()]), random.pick([1, 3, 8, 40])));
      sends.push(
        this.#setKey(`${(round >> 2) + random.below(4)}`, random.chance(0.4) ? null : round),
      );
      await this.process.sleep(random.below(300));
    }
    await Promise.all([...sends, this.#changes]);
  }

  change(kind: 'records deleted' | 'partition added' | 'topic added'): void {
    this.#changes = this.#changes.then(async () => {
      if (kind === 'records deleted') return await this.#deleteRecords();
      const topic = kind === 'topic added' ? `orders-${this.topics.size}` : TRIMMED;
      if (kind === 'topic added') await this.#create(topic, 1, {});
      else await this.#grow();
      await this.#burst(topic, 5, this.topics.get(topic)! - 1);
    });
  }

  async #create(
    name: string,
    partitionCount: number,
    configs: Record<string, string | number>,
  ): Promise<void> {
    const create = () => this.client.admin().createTopic({ name, partitionCount, configs });
    await this.process.answered(create).catch((error) => {
      if (error.code !== 'TOPIC_ALREADY_EXISTS') throw error;
    });
    if (name !== TABLE) this.topics.set(name, partitionCount);
  }

  async #grow(): Promise<void> {
    const totalCount = this.topics.get(TRIMMED)! + 1;
    await this.process.answered(async () => {
      const [{ error }] = await this.client
        .admin()
        .createPartitions([{ name: TRIMMED, totalCount }]);
      // An attempt without an answer has made it.
      if (error !== undefined && error.code !== 'INVALID_PARTITIONS') throw error;
    });
    this.topics.set(TRIMMED, totalCount);
  }

  async #deleteRecords(): Promise<void> {
    const { history } = this.#world;
    const place = { topic: TRIMMED, partition: 0 };
    const name = partitionName(place);
    const end = history.written.findLast((record) => record.name === name)?.offset ?? 0;
    history.deletions.push({ name, offset: 0, end, at: history.tick() });
    await this.process.answered(() =>
      outcomesOf(this.client.admin().deleteRecords([{ ...place, beforeOffset: end }])),
    );
  }

  async #burst(topic: string, count: number, only?: number): Promise<void> {
    const { history } = this.#world;
    const random = this.#world.random.fork(`burst ${this.#sent}`);
    const partition = only ?? random.below(this.topics.get(topic)!);
    const sends = Array.from({ length: count }, async () => {
      const key = `k${random.below(topic === COMPACTED ? 30 : 5)}`;
      const isReadable = random.chance(0.98);
      const value = `${isReadable ? '' : 'no JSON '}${this.#sent++}`;
      const sentAt = history.tick();
      try {
        const { offset } = await this.#producer.send({ topic, partition, key, value });
        const name = partitionName({ topic, partition });
        if (offset >= 0)
          history.written.push({ name, offset, key, isReadable, sentAt, storedAt: history.tick() });
      } catch (error) {
        // A broker that lags behind may not know a new topic or partition.
        if (!VarveError.is(error)) throw error;
      }
    });
    await Promise.all(sends);
  }

  async #setKey(key: string, value: number | null): Promise<void> {
    const { history } = this.#world;
    const { table } = history;
    if (value === null) table.delete(key);
    else table.set(key, BigInt(value));
    const record = { topic: TABLE, key, value: value === null ? null : `${value}` };
    const { offset } = await this.#producer.send(record);
    history.tableEnd = Math.max(history.tableEnd, offset + 1);
  }
}
