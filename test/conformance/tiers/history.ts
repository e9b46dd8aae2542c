import { deepStrictEqual, fail, strictEqual } from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { createRequire } from 'node:module';
import type { Client } from '../../../src/client/main.ts';
import { type ClusterProcesses, until } from '../../support/cluster-processes.ts';

export const TOPIC = 'history';
const PARTITIONS = 3;
const RECORD_BYTES = 10_000;
const SENDERS = 300;
const MAX_WAIT_MS = 900_000;
/** Each value is another stretch of it. */
const NOISE = randomBytes(2_000_000);

const valueAt = (partition: number, offset: number): Buffer =>
  NOISE.subarray(offset * PARTITIONS + partition).subarray(0, RECORD_BYTES);

/** A tiered topic whose values follow from their places, so a replay can check every byte. */
export class History {
  readonly #client: Client;
  /** By partition. */
  readonly #ends: number[] = Array(PARTITIONS).fill(0);
  #sent = 0;

  constructor(client: Client) {
    this.#client = client;
  }

  async create(configs: Readonly<Record<string, string | number>>): Promise<void> {
    await this.#client.admin().createTopic({ name: TOPIC, partitionCount: PARTITIONS, configs });
  }

  /** Writes at full speed. `fault` begins in the middle, and this waits for both. */
  async write(bytes: number, fault?: () => Promise<void>): Promise<void> {
    await using producer = this.#client.producer();
    const count = Math.ceil(bytes / RECORD_BYTES);
    const [middle, end] = [this.#sent + (count >> 1), this.#sent + count];
    const send = async (): Promise<void> => {
      while (this.#sent < end) {
        const partition = this.#sent++ % PARTITIONS;
        const offset = this.#ends[partition]!++;
        const [stored] = await Promise.all([
          producer.send({ topic: TOPIC, partition, value: valueAt(partition, offset) }),
          this.#sent === middle && fault?.(),
        ]);
        strictEqual(stored.offset, offset);
      }
    };
    await Promise.all(Array.from({ length: SENDERS }, send));
  }

  /** `fault` begins after a third of the records. */
  async replay(fault: () => Promise<void>): Promise<void> {
    await using replay = new Replay(this.#ends, fault);
    const signal = AbortSignal.timeout(MAX_WAIT_MS);
    await using consumer = this.#client.consumer({
      topics: [TOPIC],
      from: 'earliest',
      until: 'end',
      signal,
    });
    for await (const { partition, offset, value } of consumer)
      replay.take(partition, offset, value!);
    deepStrictEqual(replay.next, this.#ends);
  }

  async replayByKafkajs(
    cluster: ClusterProcesses,
    packages: string,
    fault: () => Promise<void>,
  ): Promise<void> {
    const { Kafka, logLevel } = createRequire(packages)('kafkajs');
    const brokers = [...cluster.nodes.values()].map(({ kafkaAddress }) => kafkaAddress);
    const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING });
    const consumer = kafka.consumer({ groupId: 'replay', maxWaitTimeInMs: 500 });
    await using replay = new Replay(this.#ends, fault);
    let failure: unknown;
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      if (!payload.restart) failure ??= payload.error;
    });
    try {
      await consumer.connect();
      await consumer.subscribe({ topic: TOPIC, fromBeginning: true });
      await consumer.run({
        async eachBatch({ batch: { partition, messages } }) {
          try {
            for (const { offset, value } of messages) replay.take(partition, Number(offset), value);
          } catch (error) {
            // kafkajs would fetch the batch again, and hide the fault.
            failure ??= error;
          }
        },
      });
      await until(
        'kafkajs has read all',
        () => failure !== undefined || replay.isDone,
        MAX_WAIT_MS,
      );
    } finally {
      await consumer.disconnect();
    }
    if (failure !== undefined) throw failure;
    deepStrictEqual(replay.next, this.#ends);
  }
}

/** Demands each record once and in order. */
class Replay implements AsyncDisposable {
  readonly next: number[] = Array(PARTITIONS).fill(0);
  readonly #total: number;
  readonly #fault: () => Promise<void>;
  #faulting: Promise<void> | undefined;
  #count = 0;

  constructor(ends: readonly number[], fault: () => Promise<void>) {
    this.#total = ends.reduce((a, b) => a + b);
    this.#fault = fault;
  }

  get isDone(): boolean {
    return this.#count >= this.#total;
  }

  take(partition: number, offset: number, value: Uint8Array): void {
    strictEqual(offset, this.next[partition]!++);
    if (!valueAt(partition, offset).equals(value)) fail(`${partition}:${offset} has another value`);
    if (++this.#count !== Math.ceil(this.#total / 3)) return;
    this.#faulting = this.#fault();
    // The end of the replay tells of it.
    this.#faulting.catch(() => {});
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#faulting;
  }
}
