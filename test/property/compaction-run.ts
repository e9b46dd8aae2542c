import type { Compression } from '../../src/base/codec/compression.ts';
import { MemoryFiles } from '../../src/base/env/memory-files.ts';
import { leaderEpoch, offset, producerId } from '../../src/base/model/ids.ts';
import { ProducerStates } from '../../src/core/log/derived/producers/producer-states.ts';
import { verifyFolder } from '../../src/core/log/recovery/inspect.ts';
import { BatchView } from '../../src/core/records/batch-view.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { FOLDER, keyedBatch, LogWorld, recordsIn } from '../unit/core/log/log-world.ts';

const STEPS = 60;
const DELETE_RETENTION_MS = 4000;

interface Taken {
  readonly text: string;
  readonly key: string;
  readonly isTombstone: boolean;
  readonly takenMs: number;
}

/** One compacted log beside a list of all that was ever appended to it. */
export class CompactionRun {
  readonly did = new Map<string, number>();
  readonly #random: SimulatedRandom;
  readonly #world: LogWorld;
  /** By offset. */
  #taken: Taken[] = [];
  #highWatermark = 0;
  #epoch = 0;
  readonly #sequences = new Map<number, number>();

  constructor(seed: number) {
    const random = new SimulatedRandom(seed);
    this.#random = random;
    const world = new LogWorld(seed);
    this.#world = world;
    world.topicConfig = {
      ...world.topicConfig,
      cleanupPolicy: ['compact'],
      segmentBytes: random.pick([400, 1500, 20_000]),
      indexIntervalBytes: random.pick([0, 300]),
      minCleanableDirtyRatio: random.pick([0, 0.3]),
      deleteRetentionMs: DELETE_RETENTION_MS,
    };
    world.config = {
      ...world.config,
      tailCacheBytes: random.pick([0, 500, 1_000_000]),
      cleanerBackoffMs: 500,
      // Room for a few keys or for all.
      cleanerDedupeBufferBytes: random.pick([100, 10_000]),
      journalCommitMaxBytes: random.pick([131_072, 131_072, 300, 0]),
    };
  }

  async go(): Promise<void> {
    await this.#world.start();
    for (let step = 0; step < STEPS; step++) {
      await this.#step();
      if (this.#random.chance(0.2)) await this.#check();
    }
    this.#raiseWatermark(this.#taken.length);
    this.#world.log.roll();
    await this.#world.settle(3 * DELETE_RETENTION_MS);
    await this.#check();
    await this.#checkSameAfterRestart();
    if (this.#world.failures.length > 0) throw this.#world.failures[0]!;
    const errors = this.#world.reports.filter(({ level }) => level === 'error');
    demand(errors.length === 0, () => `it reports ${JSON.stringify(errors)}`);
  }

  async #step(): Promise<void> {
    const random = this.#random;
    const world = this.#world;
    const draw = random.below(100);
    if (draw < 60) await this.#append();
    else if (draw < 70) world.log.roll();
    else if (draw < 75) this.#epoch++;
    else if (draw < 85)
      this.#raiseWatermark(random.between(this.#highWatermark, this.#taken.length));
    else if (draw < 95) await world.settle(random.pick([10, 1000, DELETE_RETENTION_MS]));
    else await this.#restart();
  }

  #raiseWatermark(to: number): void {
    this.#highWatermark = to;
    this.#world.log.commitTo(offset(to));
  }

  async #append(): Promise<void> {
    const random = this.#random;
    const records = Array.from({ length: random.between(1, 4) }, () => {
      const key = `k${random.below(random.pick([2, 12]))}`;
      const value = random.chance(0.25)
        ? null
        : `${this.#taken.length}`.repeat(random.between(1, 9));
      return [key, value] as const;
    });
    const id = random.below(3);
    const sequence = this.#sequences.get(id) ?? 0;
    const producer = { id: producerId(id), epoch: 0, baseSequence: sequence };
    const compression = random.pick<Compression>([0, 0, 1, 2]);
    const takenMs = this.#world.env.clock.wallMs();
    const options = { compression, timestampMs: takenMs, ...(id === 0 ? {} : { producer }) };
    await this.#world.appendDurably(keyedBatch(records, options), leaderEpoch(this.#epoch));
    if (id > 0) this.#sequences.set(id, sequence + records.length);
    for (const [key, value] of records) {
      const text = `${this.#taken.length}:${key}=${value ?? ''}`;
      this.#taken.push({ text, key, isTombstone: value === null, takenMs });
    }
  }

  async #restart(): Promise<void> {
    const kind = this.#random.pick(['clean', 'power', 'power', 'process'] as const);
    if (kind !== 'clean' && (await this.#isCompacting())) this.#count('crash in a pass');
    if (kind === 'clean') await this.#world.restartCleanly();
    else await this.#world.crashAndOpen(kind);
    this.#count(kind);
    await this.#checkFiles();
  }

  /** A restart empties every cache. Readers must have got what the files have before it, too. */
  async #checkSameAfterRestart(): Promise<void> {
    const world = this.#world;
    const before = recordsIn(await world.readAll(0));
    await world.restartCleanly();
    const after = recordsIn(await world.readAll(0));
    demand(`${before}` === `${after}`, () => `it served ${before}, but its files have ${after}`);
  }

  /** Right after a start, when nothing changes the files. */
  async #checkFiles(): Promise<void> {
    const { clock, disk } = this.#world.machine;
    const files = new MemoryFiles(clock, disk.tree);
    if ((await files.stat(FOLDER)) === undefined) return;
    for await (const { file, position, problem } of verifyFolder(files, FOLDER)) {
      throw new Error(`${file} at byte ${position}: ${problem}`);
    }
  }

  /** Waits for the next pass, if there is one soon, and lets it go on for a little while. */
  async #isCompacting(): Promise<boolean> {
    const world = this.#world;
    if (this.#taken.length === 0) return false;
    this.#raiseWatermark(this.#taken.length);
    world.log.roll();
    for (let waited = 0; waited < 2000; waited++) {
      await world.settle(1);
      if ((await world.names()).some((name) => name.endsWith('.log.tmp'))) {
        await world.settle(this.#random.below(25));
        return true;
      }
    }
    return false;
  }

  async #check(): Promise<void> {
    const batches = await this.#world.readAll(0);
    const found = recordsIn(batches);
    const isThere = new Set(found);
    let next = 0;
    for (const bytes of batches) {
      const { baseOffset, nextOffset } = new BatchView(bytes, 0);
      demand(baseOffset === next, () => `${next} is followed by ${baseOffset}`);
      next = nextOffset;
    }
    demand(next === this.#taken.length, () => `it ends at ${next}, not ${this.#taken.length}`);
    const wanted = this.#taken.map(({ text }) => text).filter((text) => isThere.has(text));
    demand(
      wanted.join() === found.join(),
      () => `it has ${found}, of which only ${wanted} is right`,
    );
    this.#checkState(isThere);
    this.#checkProducers(batches);
    this.#count('removed', this.#taken.length - found.length);
  }

  /** Who reads all of it ends with the same values as without compaction. */
  #checkState(isThere: ReadonlySet<string>): void {
    const nowMs = this.#world.env.clock.wallMs();
    const newest = new Map(this.#taken.map(({ key }, at) => [key, at]));
    const isGone = new Set<string>();
    for (const [at, { text, key, isTombstone, takenMs }] of [...this.#taken.entries()].reverse()) {
      if (isThere.has(text)) {
        demand(!isGone.has(key), () => `${text} is there, and the tombstone after it is not`);
        continue;
      }
      demand(at < this.#highWatermark, () => `${text} is gone, which was not safe yet`);
      if (newest.get(key) !== at) continue;
      const isOver = isTombstone && nowMs >= takenMs + DELETE_RETENTION_MS;
      demand(isOver, () => `${text} is gone, the newest of its key`);
      isGone.add(key);
      this.#count('tombstones dropped');
    }
  }

  /** A replica that is filled from here recognises the same repetitions. */
  #checkProducers(batches: readonly Uint8Array[]): void {
    const replayed = new ProducerStates();
    for (const bytes of batches) replayed.apply(new BatchView(bytes, 0), 0);
    const told = (states: ProducerStates | undefined, id: number): string =>
      JSON.stringify(
        [...(states?.table ?? this.#world.log.producers)]
          .find((state) => state.id === id)
          ?.batches.map(({ firstSequence, lastOffset }) => [firstSequence, lastOffset]),
      );
    for (const id of this.#sequences.keys()) {
      const [here, there] = [told(undefined, id), told(replayed, id)];
      demand(here === there, () => `producer ${id} has ${here}, from the log ${there}`);
    }
  }

  #count(what: string, count = 1): void {
    this.did.set(what, (this.did.get(what) ?? 0) + count);
  }
}

function demand(condition: boolean, problem: () => string): asserts condition {
  if (!condition) throw new Error(problem());
}
