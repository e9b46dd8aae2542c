import type { Client } from '../../../src/client/api/client.ts';
import { VarveError } from '../../../src/client/errors.ts';
import type { Violation } from '../checkers/all.ts';
import type { ClusterLoad } from '../cluster/cluster-load.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import { allDone, Company, passing, STRINGS, Violated, WRITE_MS } from '../whole/company.ts';
import { EXISTS } from '../whole/topic-events.ts';
import { type Reader, readersOf, resultsTopicOf } from './readers.ts';

const MIN_ROUNDS = 2;
const SENDS = 24;
const LOSSES: readonly string[] = ['OFFSET_OUT_OF_RANGE', 'INCOMPLETE_REPLAY'];
const endsProgram = passing('OUTCOME_UNKNOWN', ...LOSSES);

export const READER_COUNTS: readonly string[] = [
  'group',
  'pipeline',
  'replay',
  'projection',
  'database projection',
].flatMap((kind) => [`retention stops a ${kind}`, `a ${kind} gets every record`]);

/** One topic, from its first record to its last. */
interface Round {
  readonly topic: string;
  readonly partitionCount: number;
  readonly retentionMs: number;
  /** The partition of each acknowledged record. Its value is its index. */
  readonly sent: number[];
  isWritten: boolean;
}

/** Readers stop and stall, while retention deletes the records of their topic within seconds. */
export class ReaderLoad implements ClusterLoad {
  readonly compacted = new Map();
  readonly lacking = [];
  busy = ['readers'];
  acknowledged = 0;
  operations = 0;
  readonly #company: Company;

  constructor(world: ClusterWorld) {
    this.#company = new Company(world);
  }

  async run(): Promise<void> {
    const { world } = this.#company;
    try {
      for (; this.operations < MIN_ROUNDS || !world.isHealed; this.operations++)
        await this.#play(`clicks-${this.operations}`);
    } catch (error) {
      if (!(error instanceof Violated)) throw error;
    }
  }

  async readAll(): Promise<void> {}

  inspect(): string[] {
    return [];
  }

  violations(): Violation[] {
    return this.#company.violations;
  }

  counts(): Iterable<readonly [string, number]> {
    return this.#company.counts;
  }

  async #play(topic: string): Promise<void> {
    const company = this.#company;
    const { random } = company;
    const partitionCount = random.between(1, 3);
    const retentionMs = random.pick([500, 1_500, 4_000]);
    const round: Round = { topic, partitionCount, retentionMs, sent: [], isWritten: false };
    const durability = 'durable';
    const configs = { 'retention.ms': retentionMs, 'segment.ms': 300, durability };
    for (const spec of [
      { name: topic, partitionCount, configs },
      { name: resultsTopicOf(topic), partitionCount: 1, configs: { durability } },
    ])
      await company.change('operator', (client) => client.admin().createTopic(spec), EXISTS);
    const readers = readersOf(company, topic).map((reader) =>
      company.as('operator', (client) => this.#follow(client, reader, round)),
    );
    await Promise.all([company.as('operator', (client) => this.#write(client, round)), ...readers]);
  }

  async #write(client: Client, round: Round): Promise<void> {
    const company = this.#company;
    const { topic, partitionCount, sent } = round;
    const producer = client.producer({ ...STRINGS, deliveryTimeoutMs: WRITE_MS });
    while (sent.length < SENDS) {
      await company.pause(company.random.below(500));
      const partition = company.random.below(partitionCount);
      // One key for each partition keeps the handlers in its order.
      await producer.send({ topic, partition, key: `${partition}`, value: `${sent.length}` });
      sent.push(partition);
      this.acknowledged++;
    }
    round.isWritten = true;
  }

  /** Starts and stops a reader, until it has every record or says that it cannot get one. */
  async #follow(client: Client, reader: Reader, round: Round): Promise<void> {
    const company = this.#company;
    const { random } = company;
    const { sent, retentionMs } = round;
    const name = `the ${reader.kind} of ${round.topic}`;
    const longestMs = random.pick([100, retentionMs, 3 * retentionMs]);
    /** One record may be on its way when a group begins. */
    let owedFrom = reader.needsHistory ? 0 : Number.POSITIVE_INFINITY;
    let hasFailed = false;
    let isRunning = false;
    const work = async (): Promise<void> => {
      owedFrom = Math.min(owedFrom, sent.length + 1);
      if (random.chance(0.05)) await company.pause(random.below(longestMs));
    };
    const start = () => {
      company.note(`${name} starts`);
      isRunning = true;
      const running = reader.start(client, work);
      const ended = running.done
        .catch((error) => {
          company.note(`${name} ends: ${error}`);
          endsProgram(error);
          hasFailed ||= VarveError.is(error) && LOSSES.includes(error.code);
        })
        .catch((error) => company.report([{ checker: 'programs go on', problem: `${error}` }]))
        .finally(() => {
          isRunning = false;
        });
      return async (): Promise<void> => {
        await running.close().catch(endsProgram);
        await ended;
        await company.insist(async () => {
          if (await reader.forgetIfNew?.(client)) owedFrom = Number.POSITIVE_INFINITY;
        });
      };
    };
    /** A reader that has failed owes only what lies before its last result in a partition. */
    const look = async (): Promise<Violation[]> => {
      const results = (await reader.results(client)).map(Number);
      const isBehind = (value: number, other: number): boolean =>
        sent[value] === sent[other] && value > other;
      const isOwed = (value: number): boolean =>
        (value >= owedFrom || results.some((result) => isBehind(value, result))) &&
        (!hasFailed || results.some((result) => isBehind(result, value)));
      const lacks = [...sent.keys()].filter((value) => isOwed(value) && !results.includes(value));
      const checker = 'a reader gets every record, or fails';
      return lacks.length === 0 ? [] : [{ checker, problem: `${name} lacks ${lacks}` }];
    };
    while (!round.isWritten && !hasFailed) {
      const stop = start();
      await company.pause(random.between(200, 3_000));
      await stop();
      if (!round.isWritten) await company.pause(random.below(longestMs));
    }
    let stop: (() => Promise<void>) | undefined;
    await company.eventually(async () => {
      if (!isRunning) await stop?.();
      if (!isRunning && !hasFailed) stop = start();
      return await look();
    });
    await stop?.();
    if (hasFailed) await company.eventually(() => checkDeleted(client, round, name));
    company.count(
      hasFailed ? `retention stops a ${reader.kind}` : `a ${reader.kind} gets every record`,
    );
  }
}

async function checkDeleted(client: Client, round: Round, name: string): Promise<Violation[]> {
  const { topic, partitionCount: length } = round;
  const starts = await client
    .admin()
    .listOffsets(Array.from({ length }, (_, partition) => ({ topic, partition, at: 'earliest' })));
  allDone(starts);
  const isCut = starts.some(({ offset = 0 }) => offset > 0);
  return isCut ? [] : [{ checker: 'only deleted records stop a reader', problem: name }];
}
