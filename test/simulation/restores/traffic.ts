import type { Client } from '../../../src/client/api/client.ts';
import { SCHEDULED_TOPIC } from '../../../src/core/metadata/image.ts';
import { allDone, type Company, passing, STRINGS, WRITE_MS } from '../whole/company.ts';
import { EXISTS } from '../whole/topic-events.ts';
import {
  describeRecord,
  GROUP,
  type Ledger,
  LONG_MS,
  ORDERS,
  PARTITIONS,
  PRICES,
  QUEUE,
  type Schedule,
  TOPICS,
  type Transaction,
  type Written,
} from './ledger.ts';
import type { SlowLink } from './links.ts';

const PRODUCER = { ...STRINGS, deliveryTimeoutMs: WRITE_MS };
const COMPACTED = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': 1_000 };
const FAST_CLOCK_MS = 600_000;

interface Sender {
  send(
    record: Pick<Written, 'topic' | 'partition' | 'key' | 'value' | 'timestampMs'>,
  ): Promise<{ readonly offset: number }>;
}

/** The programs of the original cluster. They note each call in the ledger. */
export class Traffic {
  readonly #company: Company;
  readonly #ledger: Ledger;
  readonly #client: Client;
  /** How far the reader is in each partition of the orders. */
  readonly #readTo = [0, 0];

  constructor(company: Company, ledger: Ledger, client: Client) {
    this.#company = company;
    this.#ledger = ledger;
    this.#client = client;
  }

  async setUp(): Promise<void> {
    for (const name of TOPICS) {
      const spec = {
        name,
        partitionCount: PARTITIONS[name],
        configs: name === PRICES ? COMPACTED : this.#company.tierConfigs(),
      };
      await this.#company.change('operator', (client) => client.admin().createTopic(spec), EXISTS);
    }
    await this.createQueue(QUEUE);
  }

  async createQueue(name: string): Promise<void> {
    const spec = { topics: [ORDERS], attempts: 100, lockMs: 3_000 };
    await this.#company.change('operator', (client) => client.admin().createQueue(name, spec));
    this.#ledger.accepts.set(name, new Map());
  }

  /** Reads the orders during the work and up to their end. So the ledger learns of deliveries. */
  async whileReading(work: () => Promise<void>): Promise<void> {
    const ledger = this.#ledger;
    await using reader = this.#client.consumer({ topics: [ORDERS], from: 'earliest', ...STRINGS });
    void Array.fromAsync(reader, ({ topic, partition, offset, key, value, timestampMs }) => {
      const record = ledger.records.get(value!) ?? {
        ...ledger.begin(),
        sentMs: ledger.schedules.find((one) => one.value === value)!.sentMs,
        topic,
        partition,
        offset,
        key,
        value: value!,
        timestampMs,
      };
      ledger.records.set(record.value, record);
      ledger.confirm(record);
      this.#company.note(`read: ${describeRecord(record)}`);
      this.#readTo[partition] = offset + 1;
    });
    await work();
    await this.#company.until('scheduled records arrive', () =>
      ledger.schedules.every(({ id, value }) => id !== value || ledger.records.has(value)),
    );
  }

  /** All writers at once, for some tenths of a second. */
  async burst(): Promise<void> {
    const writing = Promise.all([this.#sendSome(), this.#transactSome(), this.#scheduleSome()]);
    await (this.#company.random.chance(0.6) ? this.work(QUEUE, writing) : writing);
  }

  /** Writes one record after the other just while a cut has reached some nodes and not others. */
  async writeIntoCuts(link: SlowLink, backUp: () => Promise<void>): Promise<void> {
    await using producer = this.#client.producer(PRODUCER);
    const send = async () => this.#ledger.confirm(await this.#send(producer));
    let chain: Promise<void> | undefined;
    let chainsLeft = 4;
    const sendChain = async (): Promise<void> => {
      for (let left = 4; left > 0; left--) await send();
      chain = undefined;
    };
    link.onCut = () => {
      if (chain === undefined && chainsLeft-- > 0) chain = sendChain();
    };
    await Promise.all([send(), backUp()]);
    link.onCut = undefined;
    await chain;
  }

  /** Accepts most jobs, and puts off the others. */
  async work(name: string, during: Promise<unknown>): Promise<void> {
    const accepts = this.#ledger.accepts.get(name)!;
    const queue = this.#client.queue(name, STRINGS);
    void queue.run(async (job) => {
      try {
        if (this.#company.random.chance(0.2)) return await job.retry({ delayMs: LONG_MS });
        const call = accepts.get(job.value!) ?? this.#ledger.begin();
        accepts.set(job.value!, call);
        await job.accept();
        this.#ledger.confirm(call);
        this.#company.note(`${name} has finished ${job.value}`);
      } catch (error) {
        passing('JOB_LOST')(error);
      }
    });
    await during;
    await queue.close().catch(passing());
  }

  /** By itself the cluster would take a day for that. */
  compactSchedules(): Promise<void> {
    const change = { name: SCHEDULED_TOPIC, set: { 'max.compaction.lag.ms': 1_000 } };
    return this.#company.insist(() => this.#client.admin().alterConfigs([change]).then(allDone));
  }

  async deleteOrders(): Promise<void> {
    const company = this.#company;
    const partition = company.random.below(PARTITIONS[ORDERS]);
    const beforeOffset = Math.max(0, this.#readTo[partition]! - company.random.below(4));
    const deletion = { ...this.#ledger.begin(), partition, beforeOffset };
    this.#ledger.deletions.push(deletion);
    company.note(`${ORDERS}-${partition} is deleted before offset ${beforeOffset}`);
    await company.insist(() =>
      this.#client
        .admin()
        .deleteRecords([{ topic: ORDERS, partition, beforeOffset }])
        .then(allDone),
    );
    this.#ledger.confirm(deletion);
  }

  async #repeat(times: number, step: () => Promise<void>): Promise<void> {
    for (let left = times; left > 0; left--) {
      await this.#company.pause(this.#company.random.below(240 / times));
      await step();
    }
  }

  async #send(sender: Sender, transaction?: Transaction): Promise<Written> {
    const { random } = this.#company;
    const ledger = this.#ledger;
    const topic = random.pick([ORDERS, ...TOPICS] as const);
    const aheadMs = topic === ORDERS && random.chance(0.1) ? FAST_CLOCK_MS : 0;
    const content = {
      topic,
      partition: random.below(PARTITIONS[topic]),
      key: random.pick(['ann', 'bob', 'cy']),
      value: `record ${ledger.records.size}`,
      timestampMs: Math.floor(ledger.nowMs()) + aheadMs,
    };
    const record = { ...ledger.begin(), ...content, offset: -1, transaction };
    ledger.records.set(record.value, record);
    transaction?.records.push(record);
    record.offset = (await sender.send(content)).offset;
    this.#company.note(
      `written: ${describeRecord(record)}, timestamp ${record.timestampMs}${transaction ? ', in a transaction' : ''}`,
    );
    return record;
  }

  async #sendSome(): Promise<void> {
    await using producer = this.#client.producer(PRODUCER);
    await this.#repeat(6, async () => this.#ledger.confirm(await this.#send(producer)));
  }

  async #transactSome(): Promise<void> {
    const { random } = this.#company;
    const ledger = this.#ledger;
    await using producer = this.#client.producer({ ...PRODUCER, transactionalId: 'billing' });
    await this.#repeat(2, async () => {
      const abort = new Error('the program aborts');
      let attempt!: Transaction;
      try {
        await producer.transaction(async (transaction) => {
          attempt = { ...ledger.begin(), records: [], offsets: new Map() };
          for (let left = 3; left > 0; left--) await this.#send(transaction, attempt);
          const partition = random.below(PARTITIONS[ORDERS]);
          const nextOffset = this.#readTo[partition]!;
          attempt.offsets.set(partition, nextOffset);
          await transaction.commitOffsets(GROUP, [{ topic: ORDERS, partition, nextOffset }]);
          await this.#company.pause(random.below(40));
          if (random.chance(0.2)) throw abort;
        });
      } catch (error) {
        if (error === abort) return;
        throw error;
      }
      this.#company.note(`committed, with partition and offset ${[...attempt.offsets]}`);
      for (const call of [attempt, ...attempt.records]) ledger.confirm(call);
      ledger.transactions.push(attempt);
    });
  }

  /** One that comes soon has its value as its id. The others share ids, and replace each other. */
  async #scheduleSome(): Promise<void> {
    const { random } = this.#company;
    const ledger = this.#ledger;
    await using producer = this.#client.producer(PRODUCER);
    await this.#repeat(3, async () => {
      const value = `reminder ${ledger.schedules.length}`;
      const id = random.pick([value, value, 'first', 'second']);
      const call: Schedule = { ...ledger.begin(), id, value };
      const old = ledger.schedules.find((one) => one.id === id && one.end === undefined);
      if (old !== undefined) old.end = call;
      if (old !== undefined && random.chance(0.5)) {
        await producer.cancel({ topic: ORDERS, id });
      } else {
        ledger.schedules.push(call);
        const delayMs = id === value ? random.pick([10, 50, 1_000]) : LONG_MS;
        await producer.schedule({ topic: ORDERS, id, value, delayMs });
        this.#company.note(`scheduled: ${value} as ${id}, in ${delayMs} ms`);
      }
      ledger.confirm(call);
    });
  }
}
