import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { partitionForKey } from '../../../src/client/producer/partitioner.ts';
import { SCHEDULED_TOPIC } from '../../../src/core/metadata/image.ts';
import { tickOf } from '../../support/ticks.ts';
import { answered, connected, type Scene, sleep } from '../actors/scene.ts';
import type { Violation } from '../checkers/all.ts';
import type { ClusterLoad } from '../cluster/cluster-load.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import type { ReplicaCheck } from '../cluster/compare-replicas.ts';
import { RepeatLoad } from './repeat-load.ts';
import {
  type Call,
  fatesOf,
  type ScheduleHistory,
  scheduleViolationsOf,
} from './schedule-checkers.ts';
import { TimeKeeper } from './time-keeper.ts';

const TOPIC = 'due';
const PARTITIONS = 3;
const LONGEST_DELAY_MS = 8_000;
/** So that compaction removes records and tombstones while shards read their logs. */
const COMPACT_SOON = { 'max.compaction.lag.ms': 3_000, 'delete.retention.ms': 1_000 };
/**
 * How long the end waits for records that are owed. It is longer than a broker doubts a jump of its
 * clock.
 */
const MAX_WAIT_MS = 150_000;

/** In the end nothing waits, and no outbox is left. */
const isEmptied: ReplicaCheck = (records) =>
  [...new Map(records.map(({ key, value }) => [key, value]))].flatMap(([key, value]) =>
    value === null ? [] : JSON.stringify(key),
  );

/**
 * Producers that schedule, replace and cancel, and a reader that notes when each record arrives.
 */
export class ScheduleLoad implements ClusterLoad {
  readonly compacted: ReadonlyMap<string, ReplicaCheck> = new Map(
    [0, 1].map((shard) => [`${SCHEDULED_TOPIC}-${shard}`, isEmptied]),
  );
  readonly lacking: readonly string[] = [];
  readonly busy: string[] = [];
  acknowledged = 0;
  operations = 0;
  readonly #world: ClusterWorld;
  readonly #scene: Scene;
  readonly #keeper: TimeKeeper;
  readonly #repeats: RepeatLoad;
  readonly #history: ScheduleHistory = {
    calls: new Map(),
    arrivals: new Map(),
    slackMs: 0,
    isComplete: false,
  };
  readonly #counts = new Map<string, number>();
  /** By partition. */
  readonly #nextOffsets = Array<number>(PARTITIONS).fill(0);
  #client!: Client;
  #isRead = false;

  constructor(world: ClusterWorld) {
    this.#world = world;
    this.#scene = world.scene;
    this.#keeper = new TimeKeeper(world);
    this.#repeats = new RepeatLoad(world.scene, TOPIC);
  }

  async run(): Promise<void> {
    const scene = this.#scene;
    const keeping = this.#keepTime();
    this.#client = await connected(scene);
    const topic = { name: TOPIC, partitionCount: PARTITIONS, replicationFactor: 3 };
    await answered(scene, (options) => this.#client.admin().createTopic(topic, options)).catch(
      (error) => {
        if (!VarveError.is(error) || error.code !== 'TOPIC_ALREADY_EXISTS') throw error;
      },
    );
    this.#read().catch((error) => this.#isRead || this.#world.cluster.errors.push(error));
    await Promise.all([
      keeping,
      this.#until('the patient producer', this.#produce('a', 120_000)),
      this.#until('the impatient producer', this.#produce('b', 2_000)),
      this.#until('the repeating records', this.#repeats.run(this.#client)),
      this.#until('the settings of compaction', this.#compactSoon()),
    ]);
  }

  async readAll(): Promise<void> {
    const [scene, history] = [this.#scene, this.#history];
    await this.#pause(LONGEST_DELAY_MS + 1_000);
    const endMs = this.#world.nowMs + MAX_WAIT_MS;
    // A clock that was wrong may have made records due hours later. Brokers believe the new time
    // after a minute.
    if (this.#keeper.jumps > 0) {
      this.#keeper.outrunJumps();
      await this.#pause(63_000);
    }
    const isMissing = () =>
      [...fatesOf(history)].some(({ isOwed, value }) => isOwed && !history.arrivals.has(value));
    while (isMissing() && this.#world.nowMs < endMs) await this.#pause(500);
    await this.#repeats.finish(this.#client, (ms) => this.#pause(ms));
    await this.#pause(2_000);
    const places = this.#nextOffsets.map((_, partition) => ({
      topic: TOPIC,
      partition,
      at: 'latest' as const,
    }));
    const ends = await answered(scene, (options) =>
      this.#client.admin().listOffsets(places, options),
    );
    this.busy.push('the reader');
    while (ends.some(({ offset }, at) => offset > this.#nextOffsets[at]!)) await this.#pause(100);
    history.isComplete = true;
    this.#isRead = true;
    await this.#client.close();
  }

  inspect(): string[] {
    return [];
  }

  violations(): Violation[] {
    return [
      ...scheduleViolationsOf(this.#history),
      ...this.#repeats.violations(this.#history.slackMs),
    ];
  }

  counts(): Iterable<readonly [string, number]> {
    const { jumps, slackMs } = this.#keeper;
    const calledOff = [...fatesOf(this.#history)].filter(({ isCalledOff }) => isCalledOff);
    return [
      ...this.#counts,
      ...this.#repeats.counts(),
      ['records that were called off in time', calledOff.length],
      ['seeds that check the time strictly despite a jump', Number(jumps > 0 && slackMs === 0)],
      ['seeds in which a broker has started with a wrong clock', Number(slackMs > 0)],
    ];
  }

  async #keepTime(): Promise<void> {
    while (!this.#scene.isOver()) {
      this.#keeper.look();
      this.#history.slackMs = this.#keeper.slackMs;
      await this.#pause(20);
    }
  }

  async #produce(name: string, deliveryTimeoutMs: number): Promise<void> {
    const scene = this.#scene;
    const { clock } = scene.env;
    const random = scene.random.fork(`producer ${name}`);
    const producer = this.#client.producer({ key: 'string', value: 'string', deliveryTimeoutMs });
    const responses: Promise<void>[] = [];
    const change = (): void => {
      const serial = responses.length;
      // A third of the calls is for an id that was used a short while ago.
      const id = `${name}${random.chance(0.33) ? Math.max(0, serial - random.between(1, 30)) : serial}`;
      if (random.chance(0.12)) {
        responses.push(this.#note(id, {}, producer.cancel({ topic: TOPIC, id })));
        return;
      }
      const delayMs = random.below(random.pick([5, 500, LONGEST_DELAY_MS]));
      const dueMs = clock.wallMs() + delayMs;
      const value = `record ${name}${serial}`.padEnd(random.chance(0.05) ? 1_500 : 0);
      const key = `key ${random.below(50)}`;
      const headers = random.chance(0.5) ? [] : [{ key: 'of', value: id }];
      const form = formOf(partitionForKey(key, PARTITIONS), key, headers);
      const when = random.chance(0.5) ? { delayMs } : { at: dueMs };
      const scheduled = producer.schedule({ topic: TOPIC, id, key, value, headers, ...when });
      responses.push(this.#note(id, { record: { value, form, dueMs } }, scheduled));
    };
    while (!scene.isOver()) {
      for (let left = random.between(1, random.chance(0.05) ? 60 : 8); left > 0; left--) change();
      await sleep(scene, random.between(1, 16));
    }
    await Promise.all(responses);
    await producer.close();
  }

  async #note(id: string, given: Pick<Call, 'record'>, response: Promise<unknown>): Promise<void> {
    const { calls } = this.#history;
    const call: Call = { ...given, outcome: 'open', answeredMs: Number.POSITIVE_INFINITY };
    calls.set(id, [...(calls.get(id) ?? []), call]);
    this.operations++;
    try {
      await response;
      call.outcome = 'acknowledged';
      this.acknowledged++;
    } catch (error) {
      if (!VarveError.is(error) || !(error.retriable || error.code === 'OUTCOME_UNKNOWN'))
        throw error;
      call.outcome = error.code === 'OUTCOME_UNKNOWN' ? 'unknown' : 'not stored';
      this.#count(`calls with ${error.code}`);
    }
    call.answeredMs = this.#scene.env.clock.wallMs();
    this.#world.note(
      () => `${call.record?.value.trim() ?? 'a cancellation'} with id ${id}: ${call.outcome}`,
    );
  }

  async #read(): Promise<void> {
    const { arrivals } = this.#history;
    await answered(this.#scene, async () => {
      await using consumer = this.#client.consumer({
        topics: [TOPIC],
        from: 'earliest',
        key: 'string',
        value: 'string',
      });
      for await (const { partition, offset, key, value, headers } of consumer) {
        // After an error the reader begins again.
        if (offset < this.#nextOffsets[partition]!) continue;
        this.#nextOffsets[partition] = offset + 1;
        const tick = tickOf(headers);
        if (tick !== undefined) {
          this.#repeats.arrived(tick);
          this.#world.note(
            () => `${tick.id} has ticked for ${tick.tickMs} at ${partition}/${offset}`,
          );
          continue;
        }
        const arrival = {
          form: formOf(partition, key, headers),
          seenMs: this.#scene.env.clock.wallMs(),
        };
        arrivals.set(value!, [...(arrivals.get(value!) ?? []), arrival]);
        this.#world.note(() => `${value!.trim()} has arrived at ${partition}/${offset}`);
        if (!this.#world.isHealed) this.#count('records that arrived during the storm');
      }
    });
  }

  async #compactSoon(): Promise<void> {
    const changes = [{ name: SCHEDULED_TOPIC, set: COMPACT_SOON }];
    while (this.acknowledged === 0) await this.#pause(200);
    await answered(this.#scene, (options) =>
      outcomesOf(this.#client.admin().alterConfigs(changes, options)),
    );
  }

  #pause(ms: number): Promise<void> {
    return sleep(this.#scene, ms / this.#scene.ease);
  }

  #count(name: string): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
  }

  async #until(name: string, work: Promise<unknown>): Promise<void> {
    this.busy.push(name);
    await work;
    this.busy.splice(this.busy.indexOf(name), 1);
  }
}

type Headers = readonly { readonly key: string; readonly value: Uint8Array | string | null }[];

const formOf = (partition: number, key: string | null, headers: Headers): string =>
  JSON.stringify([
    partition,
    key,
    headers.map((each) => `${each.key}=${Buffer.from(each.value!)}`),
  ]);
