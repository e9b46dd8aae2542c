import { partitionName, type TopicPartition } from '../../../src/base/model/ids.ts';
import type { Client } from '../../../src/client/api/client.ts';
import type { GroupConsumer } from '../../../src/client/api/group.ts';
import type { ConsumerRecord } from '../../../src/client/api/records.ts';
import { VarveError } from '../../../src/client/errors.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import type { Member, Work } from './client-history.ts';
import { type ClientWorld, isPassing, type Process } from './client-world.ts';
import { tapped } from './member-tap.ts';

export const GROUP = 'workers';
const NEVER = Number.POSITIVE_INFINITY;

type AnyRecord = ConsumerRecord<unknown, unknown>;
type Place = TopicPartition & { readonly offset: number };

/** Thrown by handlers and hooks on purpose. */
class DrawnError extends Error {}

/** Accepts any JSON, but only after a promise. */
const slowJson = {
  '~standard': { version: 1, vendor: 'test', validate: async (value: unknown) => ({ value }) },
} as const;

/**
 * A program with one member of the group. It draws its options, its ways of reading, and what it
 * does with each record.
 */
export class WorkerProgram {
  readonly member: Member;
  readonly #world: ClientWorld;
  readonly #process: Process;
  readonly #random: SimulatedRandom;
  /** How often it does something unusual. A calm program only works. */
  readonly #mischief: number;
  readonly #sessionTimeoutMs: number;
  readonly #closeTimeoutMs: number;
  readonly #onUnreadable: 'fail' | 'skip' | 'function';
  readonly #pace: 'at once' | 'computing' | 'waiting';
  readonly #paused = new Set<string>();
  #client!: Client;
  #consumer!: GroupConsumer<'string', 'json'>;
  #running = 0;
  #skipping = 0;
  #closeMs: number | undefined;
  readonly #positionsAtStop = new Map<string, number | undefined>();

  constructor(world: ClientWorld, process: Process, id: string, isCalm = false) {
    const random = world.random.fork(id);
    this.#world = world;
    this.#process = process;
    this.#random = random;
    this.#mischief = isCalm ? 0 : random.pick([0, 0.01, 0.05]);
    this.#sessionTimeoutMs = random.pick([1_000, 2_000]);
    this.#closeTimeoutMs = random.pick([100, 1_500]);
    this.#onUnreadable = isCalm ? 'function' : random.pick(['fail', 'skip', 'function'] as const);
    this.#pace = isCalm
      ? 'at once'
      : random.pick(['at once', 'computing', 'waiting', 'waiting'] as const);
    this.member = {
      id,
      createdAt: world.history.tick(),
      warnings: [],
      stoppedAt: NEVER,
      skips: this.#onUnreadable === 'skip',
      isTroubled: false,
      unheard: new Set(),
      keptUnused: 0,
    };
    world.history.members.push(this.member);
  }

  /** Reads until `end` resolves, as a signal to the process does, or until a handler ends it. */
  async run(end: () => Promise<void>): Promise<void> {
    const { member } = this;
    const transport = tapped(this.#process.transport, this.#world, member);
    this.#client = await this.#process.connect((text) => this.#warned(text), transport);
    this.#consumer = this.#client.consumer(this.#options()) as never;
    void end().then(() => (this.#random.chance(0.3) ? this.#stop() : this.#close()));
    const loops = (async () => {
      while (member.stoppedAt === NEVER) await this.#loopOnce();
    })();
    // A body that hangs keeps its loop for ever.
    while (member.stoppedAt === NEVER) await Promise.race([loops, this.#process.sleep(100)]);
    await Promise.race([loops, this.#process.sleep(300)]);
    await this.#close();
    await this.#client.close().catch((error) => this.#heard(error));
    // The process ends when its work has; a hook that `close` has left may still fail.
    if ((await Promise.race([loops, this.#process.sleep(500).then(() => 'hangs')])) === 'hangs')
      member.unheard.clear();
    await this.#process.sleep(50);
  }

  /** Whether the member has finished a partition up to this offset. */
  hasRead(place: TopicPartition, end: number): boolean {
    return this.#consumer.position(place) === end && this.#running + this.#skipping === 0;
  }

  #options() {
    const random = this.#random;
    const { plan } = this.#world;
    const skip = async (record: Place): Promise<void> => {
      this.#skipping++;
      if (random.chance(0.5)) await this.#process.sleep(random.below(50));
      this.#skipping--;
      if (this.#rarely()) throw new DrawnError('no dead letter');
      this.#pass(record, record.offset + 1);
      this.#world.history.count('unreadable records passed by a function');
    };
    const value = random.chance(0.3) ? slowJson : 'json';
    return {
      group: GROUP,
      // Retention passes the group in one of the topics.
      onOutOfRange: 'earliest' as const,
      topics: /^orders-/,
      key: 'string',
      value,
      clientId: this.member.id,
      commit: plan.commit,
      from: plan.from,
      commitIntervalMs: random.pick([10, 500]),
      sessionTimeoutMs: this.#sessionTimeoutMs,
      closeTimeoutMs: this.#closeTimeoutMs,
      rebalanceTimeoutMs: random.pick([500, 3_000]),
      prefetchBytes: random.pick([200, 1_000_000]),
      instanceId: random.chance(0.15) ? this.#process.host : '',
      onUnreadable: this.#onUnreadable === 'function' ? skip : this.#onUnreadable,
      onAssigned: () => this.#hook(),
      onRevoked: () => this.#hook(),
    } as never;
  }

  async #hook(): Promise<void> {
    if (this.#random.chance(0.3)) await this.#process.sleep(this.#random.below(30));
    if (!this.#rarely()) return;
    this.member.isTroubled = true;
    if (this.#random.chance(0.3)) return await this.#close();
    this.#world.history.count('hooks that throw');
    throw this.#drawnError('hook');
  }

  async #loopOnce(): Promise<void> {
    const { history } = this.#world;
    const way = this.#random.pick(['for await', 'batches', 'run', 'run'] as const);
    history.count(`loops with ${way}`);
    this.#note(`begins a loop with ${way}`);
    try {
      if (way === 'run') await this.#runHandlers();
      else await this.#iterate(way);
    } catch (error) {
      await this.#loopFailed(error);
    }
    if (this.member.stoppedAt !== NEVER) return;
    const isLong = this.#mischief > 0 && this.#random.chance(0.15);
    // The member may need a session time-out to find out that its coordinator is gone.
    await this.#process.sleep(
      isLong ? 2.5 * this.#sessionTimeoutMs + 200 : this.#random.below(100),
    );
    if (!isLong || this.member.isTroubled || this.member.stoppedAt !== NEVER) return;
    history.count('long rests');
    this.member.keptUnused += this.#consumer.assignment.length;
  }

  async #iterate(way: 'for await' | 'batches'): Promise<void> {
    const items = way === 'batches' ? this.#consumer.batches() : this.#consumer;
    for await (const item of items) {
      const records = 'records' in item ? item.records : [item];
      if (!(await this.#work(records, { isOrdered: true, concurrency: 1 }))) break;
    }
  }

  async #runHandlers(): Promise<void> {
    const order = this.#random.pick(['key', 'key', 'partition', 'none'] as const);
    const concurrency = this.#random.pick([1, 3, 16]);
    const thrown = new Map<unknown, AnyRecord>();
    const outcome = await this.#consumer
      .run({ order, concurrency }, async (record, { signal }) => {
        try {
          await this.#work([record], { isOrdered: order !== 'none', concurrency, signal });
        } catch (error) {
          if (!signal.aborted) thrown.set(error, record);
          throw error;
        }
      })
      .catch((error: unknown) => ({ error }));
    const record = thrown.get(outcome?.error);
    // An error of the reading may have come first.
    if (
      thrown.size > 0 &&
      (outcome === undefined || (record && Object(outcome.error).record !== record))
    ) {
      const problem = `${this.member.id}: run has not rejected with the error of a handler and its record`;
      this.#world.history.complaints.push({ checker: 'nothing fails in silence', problem });
    }
    if (record !== undefined && this.#world.plan.commit === 'auto' && this.#random.chance(0.3)) {
      this.#pass(record, record.offset + 1);
      this.#consumer.finish(record);
    }
    if (outcome !== undefined) throw outcome.error;
  }

  async #loopFailed(error: unknown): Promise<void> {
    this.#heard(error);
    if (!VarveError.is(error) || error.code !== 'SERIALIZATION_FAILED') return;
    this.#world.history.count('loops ended by an unreadable record');
    // The program asks to pass this record alone: all before it must have come.
    const place = error.record!;
    if (this.#random.chance(0.3) || this.#consumer.position(place) === undefined) return;
    this.#world.history.moved.add(partitionName(place));
    this.#pass(place, place.offset + 1);
    const { passings } = this.#world.history;
    const passing = passings.at(-1)!;
    // A partition that was just lost still has a position, but refuses a seek.
    const sought = this.#consumer.seek({ ...place, offset: place.offset + 1 });
    await sought.catch((refusal: unknown) => {
      passings.splice(passings.indexOf(passing), 1);
      this.#heard(refusal);
    });
  }

  /** False to leave the loop. */
  async #work(
    records: readonly AnyRecord[],
    {
      isOrdered,
      concurrency,
      signal,
    }: { isOrdered: boolean; concurrency: number; signal?: AbortSignal },
  ): Promise<boolean> {
    const { history, plan } = this.#world;
    const last = records.at(-1)!;
    const name = partitionName(last);
    // A stop may fall between an iterator's result and the body of its loop, which must then run.
    const wasHandedOut = !signal && last.offset < (this.#positionsAtStop.get(name) ?? 0);
    const work: Work = {
      member: this.member,
      name,
      offsets: records.map(({ offset }) => offset),
      isOrdered,
      signal,
      wasPaused: this.#paused.has(name),
      excess: ++this.#running - concurrency,
      beganAt: wasHandedOut ? this.member.stoppedAt : history.tick(),
      endedAt: NEVER,
      finishedAt: NEVER,
      hasCalledClose: false,
    };
    history.works.push(work);
    this.#note(`begins ${name} ${work.offsets}`);
    try {
      if (this.#pace === 'computing') this.#process.compute(3);
      if (this.#pace === 'waiting') await this.#process.sleep(this.#random.pick([0, 2, 10, 60]));
      if (this.#rarely() && !(await this.#doMischief(work, last))) return false;
      work.finishedAt = history.tick();
      this.#note(`finishes ${name} ${work.offsets}`);
      const isDue = this.#mischief === 0 || this.#random.chance(0.1);
      if (plan.commit === 'manual' && isDue) await this.#commit(last);
      return true;
    } finally {
      this.#running--;
      work.endedAt = history.tick();
    }
  }

  async #commit(record: AnyRecord): Promise<void> {
    const { history } = this.#world;
    history.approvals.push({
      name: partitionName(record),
      offset: 0,
      end: record.offset + 1,
      at: history.tick(),
    });
    // The record is finished, whatever becomes of the commit.
    await this.#consumer.commit(record).catch((error) => this.#heard(error));
  }

  async #doMischief(work: Work, record: AnyRecord): Promise<boolean> {
    const { history, plan } = this.#world;
    const random = this.#random;
    const deeds = [
      'throw',
      'throw',
      'break',
      'hang',
      'slow',
      'pause',
      'commit',
      'stop',
      'close',
    ] as const;
    const deed = random.pick([
      ...deeds,
      ...(plan.hasSeeks ? (['seek', 'seek', 'give up'] as const) : []),
    ]);
    history.count(`handlers that ${deed}`);
    this.#note(`does ${deed} at ${work.name} ${record.offset}`);
    switch (deed) {
      case 'throw':
        throw new DrawnError('handler');
      case 'break':
        return work.signal !== undefined;
      case 'hang':
        await this.#process.sleep(3_600_000, random.chance(0.7) ? work.signal : undefined);
        break;
      case 'slow':
        await this.#process.sleep(random.between(200, 1_200));
        break;
      case 'pause':
        this.#pauseAWhile(record);
        break;
      case 'commit':
        await this.#consumer.commit().catch((error) => this.#heard(error));
        break;
      case 'stop':
        this.#stop();
        break;
      case 'close':
        work.hasCalledClose = true;
        await this.#close();
        break;
      default:
        await this.#move(deed, record);
    }
    return true;
  }

  async #move(deed: 'seek' | 'give up', record: AnyRecord): Promise<void> {
    const { history } = this.#world;
    const name = partitionName(record);
    if (this.#consumer.position(record) === undefined) return;
    history.moved.add(name);
    if (deed === 'give up') return this.#consumer.giveUp(record);
    const begun = history.works
      .filter((work) => work.name === name)
      .flatMap(({ offsets }) => offsets);
    const later = history.written.filter(
      (each) => each.name === name && each.offset > record.offset,
    );
    const offset = this.#random.pick([
      ...begun.slice(-5),
      ...later.slice(0, 5).map((each) => each.offset),
    ]);
    this.#note(`seeks ${name} ${offset}`);
    this.#pass({ ...record, offset: 0 }, offset);
    await this.#consumer.seek({ topic: record.topic, partition: record.partition, offset });
  }

  #pauseAWhile(place: TopicPartition): void {
    this.#consumer.pause([place]);
    this.#paused.add(partitionName(place));
    void this.#process.sleep(this.#random.below(500)).then(() => {
      this.#paused.delete(partitionName(place));
      this.#consumer.resume([place]);
    });
  }

  #noteStop(): void {
    if (this.member.stoppedAt !== NEVER) return;
    this.member.stoppedAt = this.#world.history.tick();
    for (const place of this.#consumer.assignment)
      this.#positionsAtStop.set(partitionName(place), this.#consumer.position(place));
  }

  #stop(): void {
    this.#note('stops');
    this.#noteStop();
    this.#consumer.stop();
  }

  async #close(): Promise<void> {
    const { member } = this;
    const world = this.#world;
    this.#note('closes');
    this.#noteStop();
    this.#closeMs ??= this.#process.env.clock.monotonicMs();
    const closed = this.#random.chance(0.5) ? this.#client : this.#consumer;
    await closed.close().catch((error) => this.#heard(error));
    const afterMs = this.#process.env.clock.monotonicMs() - this.#closeMs;
    member.closed ??= { at: world.history.tick(), afterMs, limitMs: this.#closeTimeoutMs };
    this.#note('is closed');
  }

  #pass(from: Place, end: number): void {
    const { history } = this.#world;
    history.passings.push({
      name: partitionName(from),
      offset: from.offset,
      end,
      at: history.tick(),
    });
  }

  #drawnError(what: string): Error {
    const error = new DrawnError(`${what} ${this.#world.history.tick()}.`);
    this.member.unheard.add(error);
    return error;
  }

  /** Throws what a program need not expect. */
  #heard(error: unknown): void {
    this.#note(`gets ${error}`);
    this.member.unheard.delete(error as Error);
    const expected = [
      'SERIALIZATION_FAILED',
      'STALE_MEMBER_EPOCH',
      'UNKNOWN_MEMBER_ID',
      'FENCED_INSTANCE_ID',
      'CLOSED',
    ];
    if (error instanceof DrawnError || isPassing(error)) return;
    if (!VarveError.is(error) || !expected.includes(error.code)) throw error;
    if (error.code === 'FENCED_INSTANCE_ID') this.member.isTroubled = true;
  }

  #warned(text: string): void {
    const { member } = this;
    this.#note(`is warned: ${text}`);
    this.#world.history.count(`warning: ${/^[^:(;]*/.exec(text)![0].trim()}`);
    member.warnings.push({ text, at: this.#world.history.tick() });
    for (const error of member.unheard)
      if (text.includes(error.message)) member.unheard.delete(error);
  }

  #rarely(): boolean {
    return this.#random.chance(this.#mischief);
  }

  #note(text: string): void {
    this.#world.note(`${this.member.id} ${text}`);
  }
}
