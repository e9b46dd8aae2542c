import { ApiError, Errors } from '../../../src/base/model/errors.ts';
import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import type { CallOptions } from '../../../src/client/api/calls.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { UNTIL_READABLE_END } from '../../../src/client/consumer/consumer-options.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { PartitionLog } from '../../../src/core/coordinator/partition-log.ts';
import { partitionOfKey } from '../../../src/core/coordinator/shard-topic.ts';
import { GROUPS_TOPIC, TRANSACTIONS_TOPIC } from '../../../src/core/metadata/image.ts';
import { encodeTransactionRecord } from '../../../src/core/transaction/transaction-record-codec.ts';
import { initTransactions } from '../../../src/core/transaction/transaction-rules.ts';
import { answered, connected, type Scene, sleep } from '../actors/scene.ts';
import type { Violation } from '../checkers/all.ts';
import type { ClusterLoad } from '../cluster/cluster-load.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import type { ReplicaCheck } from '../cluster/compare-replicas.ts';
import { drawCompression } from '../cluster/draw-compression.ts';
import { BrokerCalls, type Call } from './broker-calls.ts';
import { fetchAsKafka, fetchStored, readReplica } from './committed-reads.ts';
import { copyLedger } from './copier.ts';
import { transactionViolationsOf } from './transaction-checkers.ts';
import {
  COPIES,
  LEDGER,
  LEDGER_PARTITIONS,
  type Reading,
  ROLLING,
  type StoredBatch,
  TABLE,
  TransactionHistory,
} from './transaction-history.ts';
import { type Stage, stableInput, Transactor } from './transactor.ts';

/** Whether each speaks the second protocol. The epochs of the last are nearly used up. */
const IDS = { 'new-a': true, 'new-b': true, 'old-a': false, 'old-b': false, worn: true } as const;
const SHARDS = 2;
const PARTITIONS = [...Array(LEDGER_PARTITIONS).keys()];
const CLEANING = {
  'max.compaction.lag.ms': '2000',
  'min.cleanable.dirty.ratio': '0',
  'delete.retention.ms': '500',
};
const TOPICS = [
  { name: LEDGER, partitionCount: LEDGER_PARTITIONS, configs: { 'segment.ms': '8000' } },
  { name: COPIES, partitionCount: LEDGER_PARTITIONS, configs: {} },
  { name: TABLE, partitionCount: 1, configs: { 'cleanup.policy': 'compact', ...CLEANING } },
  { name: ROLLING, partitionCount: 1, configs: { 'retention.ms': '100', 'segment.ms': '300' } },
];
const LEAST = ['commits', 'aborts'].flatMap((outcome) =>
  ['first', 'second'].map((protocol) => `${outcome} in the ${protocol} protocol`),
);

/** Transactional producers of both protocols, a plain one, and readers of committed records. */
export class TransactionLoad implements ClusterLoad {
  /** The checkers of the transactions judge these. */
  readonly compacted: ReadonlyMap<string, ReplicaCheck> = new Map(
    [TABLE, GROUPS_TOPIC, TRANSACTIONS_TOPIC].flatMap((topic) =>
      [0, 1].map((index) => [`${topic}-${index}`, () => []] as const),
    ),
  );
  readonly #stage: Stage;
  readonly #scene: Scene;
  readonly #calls: BrokerCalls;
  readonly #history = new TransactionHistory();
  readonly #busy = new Set<string>();
  #client!: Client;
  #copying: Promise<unknown> | undefined;
  #isCopied = false;

  constructor(world: ClusterWorld) {
    this.#scene = world.scene;
    this.#calls = new BrokerCalls(world);
    this.#stage = { world, calls: this.#calls, history: this.#history };
  }

  get busy(): string[] {
    return [...this.#busy];
  }

  get acknowledged(): number {
    return [...this.#history.transactions.values()].reduce(
      (sum, { told, writes }) => sum + (told === 'commit' ? writes.length : 0),
      0,
    );
  }

  get operations(): number {
    return this.#history.readings.reduce((sum, { records }) => sum + records.length, 0);
  }

  get lacking(): string[] {
    return LEAST.filter((name) => (this.#calls.counts.get(name) ?? 0) < 5);
  }

  async run(): Promise<void> {
    this.#client = await connected(this.#scene);
    await this.#until('making the topics', this.#makeTopics());
    this.#copying = Promise.all(
      ['copier-1', 'copier-2'].map((host) => copyLedger(this.#stage, host, () => this.#isCopied)),
    );
    this.#copying.catch(() => {});
    await Promise.all([
      ...Object.entries(IDS).map(([id, isModern]) =>
        this.#until(`producer ${id}`, this.#transact(id, isModern)),
      ),
      ...PARTITIONS.map((partition) =>
        this.#until(`reader ${partition}`, this.#readAsKafka(partition)),
      ),
      this.#until('the consumer', this.#consume()),
      this.#until('the plain producer', this.#produce()),
      ...this.#stage.world.ids.map((id) =>
        this.#until(`watching node ${id}`, this.#watchOffsets(id)),
      ),
      this.#until('watching retention', this.#watchRetention()),
    ]);
  }

  async readAll(): Promise<void> {
    const history = this.#history;
    await this.#until('the open transactions', this.#untilAllHaveEnded());
    await this.#until('the pipelines', this.#finishCopies());
    await this.#until('the open transactions', this.#untilAllHaveEnded());
    history.copies = await Promise.all(PARTITIONS.map((each) => this.#readCopies(each)));
    for (const id of Object.keys(IDS))
      history.inputs.set(id, await this.#sure(`group ${id}`, stableInput(id)));
    history.ledger = await this.#until(
      'the ledger',
      Promise.all(PARTITIONS.map((each) => this.#readStored(each))),
    );
    for (const id of this.#stage.world.ids)
      await this.#until(`the replicas of node ${id}`, this.#readReplicas(id));
    await this.#client.close();
  }

  inspect(): string[] {
    return [];
  }

  violations(): Violation[] {
    return transactionViolationsOf(this.#history);
  }

  counts(): Iterable<readonly [string, number]> {
    return this.#calls.counts;
  }

  async #makeTopics(): Promise<void> {
    const admin = this.#client.admin();
    const compression = drawCompression(this.#scene.random);
    for (const topic of TOPICS) {
      const configs = { ...topic.configs, ...compression() };
      await answered(this.#scene, (options) =>
        admin.createTopic({ ...topic, configs, replicationFactor: 3 }, options),
      ).catch((error) => {
        if (!VarveError.is(error) || error.code !== 'TOPIC_ALREADY_EXISTS') throw error;
      });
    }
    await this.#sure('any', (api) =>
      Promise.all([api.findCoordinator('any'), api.findTransactionCoordinator('any')]),
    );
    for (const name of [GROUPS_TOPIC, TRANSACTIONS_TOPIC]) {
      const alter = (options: CallOptions) =>
        outcomesOf(admin.alterConfigs([{ name, set: CLEANING }], options));
      while ((await answered(this.#scene, alter))[0]!.error !== undefined)
        await sleep(this.#scene, 5);
    }
  }

  async #transact(id: string, isModern: boolean): Promise<void> {
    if (id === 'worn') await this.#wearOut(id);
    const lives: Promise<void>[] = [];
    const begin = (): void => {
      if (!this.#scene.isOver())
        lives.push(new Transactor(this.#stage, id, lives.length, isModern).run(begin));
    };
    begin();
    for (const life of lives) await life;
  }

  /**
   * Puts the record of an id near its last epoch into the log, and waits until a new coordinator
   * has read it.
   */
  async #wearOut(transactionalId: string): Promise<void> {
    const route = `id ${transactionalId}`;
    await this.#sure(route, async (api, { replicas, clock }) => {
      const spareId = await api.allocateProducerId();
      const partition = replicas.partition(
        TRANSACTIONS_TOPIC,
        partitionOfKey(transactionalId, SHARDS),
      );
      if (partition?.isLed !== true) throw new ApiError(Errors.NOT_COORDINATOR);
      const transaction = {
        ...initTransactions(undefined, null, 1, { nowMs: clock.wallMs(), spareId }),
        producerEpoch: 32_762,
      };
      new PartitionLog(partition, clock).append([
        encodeTransactionRecord({ transactionalId, transaction }),
      ]);
    });
    const describe: Call<unknown> = (api) => api.describeTransaction(transactionalId);
    while (!this.#scene.isOver() && 'error' in (await this.#calls.ask(route, describe)))
      await sleep(this.#scene, 20);
  }

  async #produce(): Promise<void> {
    const random = this.#scene.random.fork('plain');
    const producer = this.#client.producer({ key: 'string', value: 'string' });
    for (let number = 0; !this.#scene.isOver(); number++) {
      const record = {
        topic: LEDGER,
        partition: random.pick(PARTITIONS),
        key: 'plain',
        value: `plain ${number}`,
      };
      await producer.send(record).catch((error) => {
        if (!VarveError.is(error)) throw error;
      });
      await sleep(this.#scene, random.between(1, 10));
    }
    await producer.close();
  }

  /** Through the gRPC API, where the broker leaves out what is aborted. */
  async #consume(): Promise<void> {
    const readings = PARTITIONS.map((partition) => this.#reading('the consumer', partition, 0));
    const consumer = this.#client.consumer({
      topics: [LEDGER],
      // Each node is a rack, so node 2 may serve this reader as a follower.
      rack: '2',
      from: 'earliest',
      isolation: 'read_committed',
      value: 'string',
    });
    const reading = (async () => {
      for await (const { partition, offset, value } of consumer)
        this.#history.read(readings[partition]!, offset, value!);
    })();
    while (!this.#scene.isOver()) await Promise.race([reading, sleep(this.#scene, 10)]);
    await consumer.close();
    await reading;
  }

  /** Now and then it goes back, also into the middle of a transaction. */
  async #readAsKafka(partition: number): Promise<void> {
    const random = this.#scene.random.fork(`reader ${partition}`);
    let reading = this.#reading('a Kafka reader', partition, 0);
    while (!this.#scene.isOver()) {
      if (random.chance(0.05))
        reading = this.#reading(
          'a Kafka reader',
          partition,
          Math.max(0, reading.end - random.below(30)),
        );
      const place = {
        topic: LEDGER,
        partition,
        offset: reading.end,
        maxBytes: random.pick([1, 300, 100_000]),
      };
      const { items, next } = await this.#sure(`${LEDGER}-${partition}`, fetchAsKafka(place));
      for (const { offset, value } of items) this.#history.read(reading, offset, value!);
      reading.end = next;
    }
  }

  /** Asks one node, which may be a deposed coordinator. */
  async #watchOffsets(nodeId: number): Promise<void> {
    const { toldInputs, findings } = this.#history;
    const random = this.#scene.random.fork(`offsets ${nodeId}`);
    while (!this.#scene.isOver()) {
      await sleep(this.#scene, 3);
      const id = random.pick(Object.keys(IDS));
      const least = toldInputs.get(id) ?? 0;
      const response = await this.#calls.at(nodeId, stableInput(id));
      if ('result' in response && response.result < least)
        findings.push({
          checker: 'stable offsets are current',
          problem: `node ${nodeId} gives ${response.result} for ${id} after ${least}`,
        });
    }
  }

  async #watchRetention(): Promise<void> {
    while (!this.#scene.isOver()) {
      await sleep(this.#scene, 5);
      const problem = await this.#sure(`${ROLLING}-0`, (_, { replicas }) => {
        const replica = replicas.partition(ROLLING, 0);
        if (replica?.isLed !== true) throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER);
        const { logStartOffset, openTransactions } = replica.log;
        const first = openTransactions.next().value?.firstOffset ?? logStartOffset;
        return first < logStartOffset
          ? `the log starts at ${logStartOffset}, an open transaction at ${first}`
          : undefined;
      });
      if (problem !== undefined)
        this.#history.findings.push({ checker: 'retention spares open transactions', problem });
    }
  }

  async #untilAllHaveEnded(): Promise<void> {
    // The late copies of requests arrive by then.
    await sleep(this.#scene, 100);
    for (const id of this.#stage.world.ids) {
      for (;;) {
        const response = await this.#calls.at(id, async (api) => [
          ...(await api.listTransactions(true)),
          ...api.listOpenTransactions(),
        ]);
        if ('result' in response && response.result.length === 0) break;
        this.#stage.world.note(() => `node ${id} still has ${JSON.stringify(response)}`);
        await sleep(this.#scene, 20);
      }
    }
    await sleep(this.#scene, 20);
  }

  async #finishCopies(): Promise<void> {
    const admin = this.#client.admin();
    for (;;) {
      const group = await answered(this.#scene, (options) =>
        admin.describeGroup('copiers', options),
      );
      if (
        group.partitions.length === LEDGER_PARTITIONS &&
        group.partitions.every(({ lag }) => lag === 0)
      )
        break;
      await Promise.race([this.#copying, sleep(this.#scene, 10)]);
    }
    this.#isCopied = true;
    await this.#copying;
  }

  async #readCopies(partition: number): Promise<string[]> {
    const topics = [{ topic: COPIES, partition }];
    const consumer = this.#client.consumer({
      topics,
      from: 'earliest',
      ...UNTIL_READABLE_END,
      value: 'string',
    });
    return (await Array.fromAsync(consumer)).map(({ value }) => value!);
  }

  async #readStored(partition: number): Promise<StoredBatch[]> {
    const batches: StoredBatch[] = [];
    for (let offset = 0; ;) {
      const place = { topic: LEDGER, partition, offset, maxBytes: 1 << 20 };
      const { items, next, highWatermark } = await this.#sure(
        `${LEDGER}-${partition}`,
        fetchStored(place),
      );
      batches.push(...items);
      if (next >= highWatermark) return batches;
      offset = next;
    }
  }

  /** Every replica derives the same from its log, whatever it has been through. */
  async #readReplicas(id: number): Promise<void> {
    const history = this.#history;
    const places = [
      ...PARTITIONS.map((each) => [LEDGER, each] as const),
      ...[TABLE, ROLLING, GROUPS_TOPIC].map((topic) => [topic, 0] as const),
    ];
    for (const [topic, partition] of places) {
      const read = () =>
        this.#calls.at(id, (_, services) => readReplica(services, topic, partition));
      let response = await read();
      for (; 'error' in response; response = await read()) await sleep(this.#scene, 10);
      if (response.result === null) continue;
      const { items, next, highWatermark } = response.result;
      const reader = `${topic}-${partition} on node ${id}`;
      if (next < highWatermark)
        history.findings.push({
          checker: 'no transaction hangs',
          problem: `${reader} is stable up to ${next}, not ${highWatermark}`,
        });
      if (topic === LEDGER) {
        const records = items.map(({ offset, value }) => [offset, value!] as const);
        history.readings.push({ reader, partition, from: 0, end: next, records });
      } else if (topic === TABLE) {
        const newest = new Map(items.map(({ key, value }) => [key, value]));
        history.tables.set(
          reader,
          new Map([...newest].flatMap(([key, value]) => (value === null ? [] : [[key, value]]))),
        );
      }
    }
  }

  #reading(reader: string, partition: number, from: number): Reading {
    const reading = { reader, partition, from, end: from, records: [] };
    this.#history.readings.push(reading);
    return reading;
  }

  /** For a call that must succeed in the end. */
  async #sure<Result>(route: string, call: Call<Result>): Promise<Result> {
    const response = await this.#calls.ask(route, call);
    if ('error' in response) throw new Error(`${route} answers ${response.error}`);
    return response.result;
  }

  async #until<T>(name: string, work: Promise<T>): Promise<T> {
    this.#busy.add(name);
    const result = await work;
    this.#busy.delete(name);
    return result;
  }
}
