import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../../src/client/main.ts';

const PARTITIONS = 3;
/** So many wait for their answers at a time. */
const SENDERS = 30;

/** A topic to which numbers are sent all the time, whatever happens to the brokers. */
export class SteadyLoad {
  readonly #client: Client;
  readonly #topic: string;
  /** By partition and offset, what was acknowledged there. */
  #acknowledged = new Map<string, number>();
  #sending: Promise<void> = Promise.resolve();
  #isOver = false;
  #numbers = { next: 0 };

  constructor(client: Client, topic: string) {
    this.#client = client;
    this.#topic = topic;
  }

  get acknowledged(): number {
    return this.#acknowledged.size;
  }

  async begin(
    configs: Readonly<Record<string, string>> = {},
    replicationFactor = 3,
  ): Promise<void> {
    const topic = { name: this.#topic, partitionCount: PARTITIONS, replicationFactor, configs };
    await this.#client.admin().createTopic(topic);
    this.#start();
  }

  /** Another client sends, too. Both loads count what either has had acknowledged. */
  continuedBy(client: Client): SteadyLoad {
    const next = new SteadyLoad(client, this.#topic);
    [next.#acknowledged, next.#numbers] = [this.#acknowledged, this.#numbers];
    next.#start();
    return next;
  }

  #start(): void {
    this.#sending = this.#send();
    // Whoever ends the load is told.
    this.#sending.catch(() => {});
  }

  /** Resolves when so many more are acknowledged. */
  async goOn(count: number): Promise<void> {
    const wanted = this.#acknowledged.size + count;
    while (this.#acknowledged.size < wanted) await Promise.race([sleep(10), this.#sending]);
  }

  /** Sends no more, and resolves when everything is answered. */
  async end(): Promise<void> {
    this.#isOver = true;
    await this.#sending;
  }

  /** What was acknowledged and is not there, or not where it was; and what is there twice. */
  async differences(
    reader: Client = this.#client,
  ): Promise<{ readonly lost: number; readonly doubled: number }> {
    const found = new Map<string, number>();
    const from = { from: 'earliest', until: 'end', value: 'string' } as const;
    for await (const record of reader.consumer({ topics: [this.#topic], ...from })) {
      found.set(`${record.partition} ${record.offset}`, Number(record.value));
    }
    const lost = [...this.#acknowledged].filter(([at, number]) => found.get(at) !== number).length;
    return { lost, doubled: found.size - new Set(found.values()).size };
  }

  async #send(): Promise<void> {
    await using producer = this.#client.producer({ value: 'string' });
    const send = async (): Promise<void> => {
      while (!this.#isOver) {
        const number = this.#numbers.next++;
        const partition = number % PARTITIONS;
        const record = { topic: this.#topic, partition, value: `${number}` };
        const { offset } = await producer.send(record);
        this.#acknowledged.set(`${partition} ${offset}`, number);
      }
    };
    await Promise.all(Array.from({ length: SENDERS }, send));
  }
}
