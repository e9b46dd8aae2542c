import { expect } from 'vitest';
import { outcomesOf } from '../../src/client/admin/failed-items.ts';
import { topicByName } from '../../src/core/metadata/image.ts';
import { inCluster, readProgress } from '../../src/features/backup/restore/progress.ts';
import { decodeJobs } from '../../src/features/queues/rules/job-chunks.ts';
import type { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { type BackupWorld, backupWorld } from '../unit/features/backup/backup-world.ts';
import { drain, moment } from '../unit/features/backup/restore/readers.ts';

const RESTORES = 6;
const BACKOFF_MS = 4_000;
const READERS = ['queue plain', 'queue keyed', 'group g'] as const;
type Reader = (typeof READERS)[number];

/** What one restore did to one group or queue. Each record has a value of its own. */
export interface Outcome {
  readonly reader: Reader;
  /** Whether a purge has ever taken progress of it. */
  readonly wasPurged: boolean;
  readonly repeated: readonly string[];
  readonly skipped: readonly string[];
}

export interface Restore {
  readonly steps: string;
  readonly warnings: readonly string[];
  readonly outcomes: readonly Outcome[];
}

interface Work {
  wasPurged?: boolean;
  readonly finished: Set<string>;
  /** What an earlier restore has repeated or skipped. A later one need not tell that again. */
  readonly told: Set<string>;
}

/** A drawn history in which the topic `t` is worked on, deleted and restored again and again. */
export class RestoreProgressRun {
  readonly #world: BackupWorld;
  readonly #random: SimulatedRandom;
  readonly #partitions: number[];
  readonly #work = new Map<Reader, Work>();
  readonly #steps: string[] = [];
  readonly #backups: string[] = [];
  readonly #times: number[] = [];
  #sent = 0;

  private constructor(world: BackupWorld, random: SimulatedRandom) {
    this.#world = world;
    this.#random = random;
    this.#partitions = [0, 1, 2].slice(0, random.between(1, 3));
  }

  static async draw(random: SimulatedRandom): Promise<Restore[]> {
    return new RestoreProgressRun(await backupWorld(), random).#go();
  }

  async #go(): Promise<Restore[]> {
    const { run, admin } = this.#world;
    const random = this.#random;
    await run(admin.createTopic({ name: 't', partitionCount: this.#partitions.length }));
    await this.#produce();
    // The others are newer than some backups.
    for (const reader of READERS) if (random.chance(0.7)) await this.#workOn(reader);
    const steps = [
      () => this.#produce(),
      () => this.#backUp(),
      () => this.#beginAnew(random.pick(['queue plain', 'queue keyed'] as const)),
      ...READERS.map((reader) => () => this.#workOn(reader)),
    ];
    const purgeChance = random.pick([0, 0.3, 0.6]);
    const restores: Restore[] = [];
    while (restores.length < RESTORES) {
      for (let left = random.between(0, 7); left > 0; left--) await random.pick(steps)();
      if (this.#backups.length === 0) await this.#backUp();
      restores.push(await this.#replace(random.chance(purgeChance)));
    }
    for (const reader of this.#work.keys()) await this.#workOn(reader, 0);
    return restores;
  }

  async #produce(): Promise<void> {
    for (let left = this.#random.between(1, 5); left > 0; left--) {
      const partition = this.#random.pick(this.#partitions);
      const text = `${this.#random.pick(['a', 'b'])}${partition}=${this.#sent++}`;
      await this.#world.send('t', [text], { partition });
      this.#times.push(await moment(this.#world));
      this.#steps.push(text);
    }
  }

  async #backUp(): Promise<void> {
    this.#steps.push(`backup ${this.#backups.length}`);
    this.#backups.push((await this.#world.backUp()).id);
  }

  /** It replaces a queue of that name. */
  async #createQueue(name: string): Promise<void> {
    const { run, admin } = this.#world;
    if (this.#work.has(`queue ${name}` as Reader))
      await run(admin.deleteQueue(name, { force: true }));
    const backoff = { firstMs: BACKOFF_MS, maxMs: BACKOFF_MS };
    const order = name === 'keyed' ? 'key' : 'none';
    await run(admin.createQueue(name, { topics: ['t'], order, backoff, attempts: 100 }));
  }

  /** The team wants all jobs to be done once more. */
  async #beginAnew(queue: Reader): Promise<void> {
    await this.#createQueue(queue.split(' ')[1]!);
    this.#work.set(queue, { finished: new Set(), told: new Set() });
    this.#steps.push(`${queue} begins anew`);
  }

  /** A deployment creates the deleted topic and its queues again. Finished work stays finished. */
  async #deployAgain(): Promise<void> {
    const { run, admin } = this.#world;
    await run(admin.createTopic({ name: 't', partitionCount: 1 }));
    for (const reader of this.#work.keys())
      if (reader !== 'group g') await this.#createQueue(reader.split(' ')[1]!);
      else await run(outcomesOf(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }])));
    await run(admin.deleteTopic('t'));
    this.#steps.push('deploy again and delete');
  }

  async #workOn(reader: Reader, failureChance = this.#random.pick([0, 0.4])): Promise<void> {
    const { run, admin, pass } = this.#world;
    const [kind, name] = reader.split(' ') as [string, string];
    if (kind === 'queue' && !this.#work.has(reader)) await this.#createQueue(name);
    const open = (await this.#records(reader)).filter(({ isOpen }) => isOpen);
    const failing = open.filter(() => this.#random.chance(failureChance));
    const done = open.filter((each) => !failing.some((other) => holds(reader, other, each)));
    const values = done.map(({ value }) => value).sort();
    if (kind === 'group') {
      for (const [partition, some] of Map.groupBy(done, (each) => each.partition)) {
        const to = { offset: some.at(-1)!.offset + 1 };
        await run(outcomesOf(admin.resetGroupOffsets(name, [{ topic: 't', partition, to }])));
      }
    } else {
      await pass(BACKOFF_MS);
      const fails = (value: string) => failing.some((each) => each.value === value);
      const seen = (await drain(this.#world, name, fails)).map((text) => text.split('#')[0]!);
      // This shows that workers get just what `#records` reads from the stored progress.
      expect(seen.filter((value) => !fails(value)).sort(), this.#steps.join('; ')).toEqual(values);
    }
    const work = this.#work.get(reader) ?? { finished: new Set(), told: new Set() };
    this.#work.set(reader, work);
    for (const value of values) {
      work.finished.add(value);
      work.told.delete(value);
    }
    this.#steps.push(`${name} finishes [${values}]`);
  }

  async #replace(purge: boolean): Promise<Restore> {
    const { run, admin, restore } = this.#world;
    const random = this.#random;
    const backup = random.chance(0.4) ? random.pick(this.#backups) : undefined;
    const untilMs = random.chance(0.4) ? random.pick(this.#times) : undefined;
    const mode = random.pick(['default', 'default', 'records-only', 'rewind']);
    const from = backup ? ` backup ${this.#backups.indexOf(backup)}` : '';
    const until = untilMs ? ` until ${this.#times.indexOf(untilMs)}` : '';
    this.#steps.push(purge ? 'purge' : 'delete');
    await run(admin.deleteTopic('t', { purge }));
    if (random.chance(0.2)) await this.#deployAgain();
    this.#steps.push(`restore ${mode}${from}${until}`);
    const [keepsProgress, recordsOnly] = [
      mode === 'rewind' ? false : undefined,
      mode === 'records-only',
    ];
    const { plan } = await restore({ topic: 't', backup, untilMs, keepsProgress, recordsOnly });
    const outcomes: Outcome[] = [];
    for (const [reader, work] of this.#work) {
      work.wasPurged ||= purge;
      const { finished, told, wasPurged } = work;
      const [repeated, skipped]: [string[], string[]] = [[], []];
      for (const { value, isOpen } of await this.#records(reader)) {
        if (isOpen !== finished.has(value)) told.delete(value);
        else if (!told.has(value)) (isOpen ? repeated : skipped).push(value);
      }
      for (const value of [...repeated, ...skipped]) told.add(value);
      outcomes.push({ reader, wasPurged, repeated, skipped });
    }
    return { steps: this.#steps.join('; '), warnings: plan.warnings, outcomes };
  }

  /** The topic's records, and which a reader would get. A real read would change the history. */
  async #records(reader: Reader): Promise<(Place & { value: string; isOpen: boolean })[]> {
    const world = this.#world;
    const name = reader.split(' ')[1]!;
    const { cluster } = world.depsOf(world.client);
    const { image } = await world.run(cluster.snapshot());
    const { topicId } = topicByName(image, 't')!;
    const queue = image.queues.get(name);
    const wanted = { groups: queue === undefined, queues: queue !== undefined };
    const { groups, queues } = await world.run(readProgress(inCluster(cluster), wanted));
    const all = [];
    for (const partition of this.#partitions) {
      const { head, chunks = [] } = queues.get(`${queue?.queueId}/${topicId}/${partition}`) ?? {};
      const committed = [...(groups.get(name)?.values() ?? [])].find(
        (each) => each.topicId === topicId && each.partition.partition === partition,
      );
      const next = head?.nextOffset ?? committed?.offset ?? 0;
      const records = (await world.cluster.records('t', partition)).map(
        ({ offset, key, value }) => ({ partition, offset, key, value: value! }),
      );
      const unfinished = [...chunks]
        .flatMap(([index, jobs]) => decodeJobs({ index, jobs }))
        .map(({ offset }) => records[offset]!);
      for (const each of records) {
        const isOpen = each.offset >= next || unfinished.some((job) => holds(reader, job, each));
        all.push({ ...each, isOpen });
      }
    }
    return all;
  }
}

interface Place {
  readonly partition: number;
  readonly offset: number;
  readonly key: string | null;
}

/** Whether a reader cannot be done with `other` while `first` is unfinished. */
function holds(reader: Reader, first: Place, other: Place): boolean {
  if (first.partition !== other.partition || first.offset > other.offset) return false;
  if (reader === 'queue plain') return first.offset === other.offset;
  return reader === 'group g' || first.key === other.key;
}
