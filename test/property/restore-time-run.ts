import { outcomesOf } from '../../src/client/admin/failed-items.ts';
import type { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { type BackupWorld, backupWorld, strings } from '../unit/features/backup/backup-world.ts';
import { moment } from '../unit/features/backup/restore/readers.ts';

const STEPS = 40;

export interface Entry {
  readonly offset: number;
  readonly key: string | null;
  readonly value: string | null;
}

export interface Write extends Entry {
  readonly partition: number;
  /** Infinite while its transaction is open, and after an abort. */
  committedMs: number;
  readonly writtenMs: number;
  readonly isTransactional: boolean;
}

export interface Moment {
  readonly untilMs: number;
  /** The stable offsets at the last backup before it. */
  readonly backedUpTo: readonly number[];
  /** Then, or at that backup, whose settings the restored topic gets. */
  readonly isCompacted: boolean;
  readonly starts: readonly number[];
  /** What a reader saw, and the committed records that waited behind an open transaction. */
  readonly seen: readonly (readonly Entry[])[];
}

interface OpenTransaction {
  readonly writes: Write[];
  readonly sender: Pick<BackupWorld['producer'], 'send'>;
  end(commits: boolean): Promise<unknown>;
}

/** A drawn history of the topic `t`, with backups. */
export class RestoreTimeRun {
  readonly world: BackupWorld;
  readonly writes: Write[] = [];
  readonly moments: Moment[] = [];
  readonly starts: number[] = [0, 0];
  readonly steps: string[] = [];
  readonly #random: SimulatedRandom;
  readonly #open = new Map<string, OpenTransaction>();
  #isCompacted = false;
  #wasCompacted = false;
  #backedUpTo: number[] = [];

  private constructor(world: BackupWorld, random: SimulatedRandom) {
    this.world = world;
    this.#random = random;
  }

  static async draw(random: SimulatedRandom): Promise<RestoreTimeRun> {
    const world = await backupWorld({ settings: { 'log.cleaner.backoff.ms': '1000' } });
    const run = new RestoreTimeRun(world, random);
    await run.#go();
    return run;
  }

  async #go(): Promise<void> {
    const { world } = this;
    const random = this.#random;
    const configs = {
      'segment.ms': '1000',
      'min.cleanable.dirty.ratio': '0',
      'max.compaction.lag.ms': '1000',
      'delete.retention.ms': random.pick(['1000', '1000', '86400000']),
    };
    await world.run(world.admin.createTopic({ name: 't', partitionCount: 2, configs }));
    if (random.chance(0.5)) await this.#switchCompaction();
    // Each history lacks some kinds of step, so that their warnings do not hide other faults.
    const sometimes = (weight: number) => (random.chance(0.5) ? weight : 0);
    const weighted: [number, () => Promise<unknown>][] = [
      [8, () => this.#write()],
      [sometimes(5) + sometimes(5), () => this.#transact(random.pick(['x', 'y']))],
      [sometimes(2), () => this.#deleteRecords()],
      [sometimes(2), () => this.#switchCompaction()],
      [sometimes(1), () => this.#addPartition()],
      [random.between(1, 4), () => this.#backUp()],
      [3, () => this.#wait()],
      [4, () => this.#note()],
    ];
    const choices = weighted.flatMap(([weight, step]) => Array<typeof step>(weight).fill(step));
    for (let n = 0; n < STEPS; n++) await random.pick(choices)();
    await this.#backUp();
  }

  async #write(id = ''): Promise<void> {
    const { run, env, producer } = this.world;
    const open = this.#open.get(id);
    const partition = this.#random.below(this.starts.length);
    const key = this.#random.pick(['a', 'b', 'c']);
    const value = this.#random.chance(0.25) ? null : `${this.writes.length}`;
    const record = { topic: 't', partition, key, value };
    const { offset } = await run((open?.sender ?? producer).send(record));
    const writtenMs = env.clock.wallMs();
    const isTransactional = open !== undefined;
    const committedMs = isTransactional ? Number.POSITIVE_INFINITY : writtenMs;
    const write = { ...record, offset, writtenMs, committedMs, isTransactional };
    this.writes.push(write);
    open?.writes.push(write);
    this.steps.push(`${id} t-${partition}@${offset} ${key}=${value}`.trim());
  }

  async #transact(id: string): Promise<void> {
    const open = this.#open.get(id);
    if (open === undefined) this.#open.set(id, await this.#begin(id));
    if (open === undefined || this.#random.chance(0.45)) return this.#write(id);
    const commits = this.#random.chance(0.75);
    await open.end(commits);
    await this.world.pass(50);
    this.#open.delete(id);
    if (commits) for (const write of open.writes) write.committedMs = this.world.env.clock.wallMs();
    this.steps.push(`${id} ${commits ? 'commits' : 'aborts'}`);
  }

  async #begin(transactionalId: string): Promise<OpenTransaction> {
    const { client, run, failure } = this.world;
    const producer = client.producer({
      transactionalId,
      transactionTimeoutMs: 900_000,
      ...strings,
    });
    const begun = Promise.withResolvers<OpenTransaction['sender']>();
    const outcome = Promise.withResolvers<boolean>();
    const done = producer.transaction(async (tx) => {
      begun.resolve(tx);
      if (!(await outcome.promise)) throw new Error('abort');
    });
    const end = (commits: boolean) => {
      outcome.resolve(commits);
      return commits ? run(done) : failure(done);
    };
    return { writes: [], sender: await run(begun.promise), end };
  }

  async #deleteRecords(): Promise<void> {
    const kept = this.writes.filter(({ partition, offset }) => offset >= this.starts[partition]!);
    if (kept.length === 0) return;
    const { partition, offset } = this.#random.pick(kept);
    await this.world.cluster.deleteRecords('t', partition, offset + 1);
    // The broker refuses to delete beyond an open transaction.
    this.starts[partition] = this.#log(partition).logStartOffset;
    this.steps.push(`t-${partition} starts at ${this.starts[partition]}`);
  }

  #log(partition: number) {
    const { replicas } = this.world.cluster.servers.node(1).server!.broker.services;
    return replicas.partition('t', partition)!.log;
  }

  async #switchCompaction(): Promise<void> {
    this.#isCompacted = !this.#isCompacted;
    const set = { 'cleanup.policy': this.#isCompacted ? 'compact,delete' : 'delete' };
    await this.world.run(
      outcomesOf(this.world.admin.alterConfigs([{ name: 't', set }], { force: true })),
    );
    this.steps.push(`compaction ${this.#isCompacted ? 'on' : 'off'}`);
  }

  async #addPartition(): Promise<void> {
    if (this.starts.length > 2) return;
    await this.world.cluster.growTopic('t', this.starts.push(0));
    this.steps.push('add partition');
  }

  async #backUp(): Promise<void> {
    const full = this.#random.chance(0.3);
    await this.world.pass(200);
    this.#wasCompacted = this.#isCompacted;
    this.#backedUpTo = this.starts.map((_, at) => this.#log(at).lastStableOffset);
    await this.world.backUp({ full });
    this.steps.push(full ? 'full backup' : 'backup');
  }

  /** Long enough for compaction, and for it to drop tombstones. */
  async #wait(): Promise<void> {
    await this.world.pass(6_000);
    this.steps.push('wait');
  }

  async #note(): Promise<void> {
    const untilMs = await moment(this.world);
    const open = [...this.#open.values()].flatMap(({ writes }) => writes);
    const seen: Entry[][] = [];
    for (const [at, start] of this.starts.entries()) {
      const here = ({ partition }: Write) => partition === at;
      const stable = Math.max(start, Math.min(...open.filter(here).map(({ offset }) => offset)));
      const read = await this.world.cluster.records('t', at);
      const waiting = this.writes
        .filter(here)
        .filter(({ offset, committedMs }) => offset >= stable && committedMs <= untilMs);
      seen.push([...read.filter(({ offset }) => offset < stable), ...waiting]);
    }
    this.steps.push(`MOMENT ${this.moments.length}`);
    this.moments.push({
      untilMs,
      backedUpTo: this.#backedUpTo,
      isCompacted: this.#isCompacted || this.#wasCompacted,
      starts: [...this.starts],
      seen,
    });
  }
}
