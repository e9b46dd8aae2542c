import { expect, test } from 'vitest';
import { leaderEpoch, offset } from '../../src/base/model/ids.ts';
import {
  hasFlag,
  offsetOf,
  pointerTo,
  TOMBSTONE,
} from '../../src/core/log/derived/keys/entries.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { effort, isFull } from '../support/effort.ts';
import { firstSeed } from '../support/property-seed.ts';
import { keyedBatch, LogWorld, recordsIn } from '../unit/core/log/log-world.ts';

const SEEDS = effort(120);
const STEPS = 70;

/**
 * One log with a key index, to which everything happens. The log itself says what the index must
 * know.
 */
class KeyIndexRun {
  readonly did = new Set<string>();
  readonly #random: SimulatedRandom;
  readonly #world: LogWorld;
  readonly #isTable: boolean;
  readonly #isLookup: boolean;
  readonly #keys: string[];
  #epoch = 0;

  constructor(seed: number) {
    const random = new SimulatedRandom(seed);
    const world = new LogWorld(seed);
    this.#random = random;
    this.#world = world;
    this.#isTable = seed % 3 === 0;
    this.#isLookup = seed % 3 === 2;
    this.#keys = ['', ...Array.from({ length: random.pick([3, 40]) }, (_, at) => `k${at}`)];
    world.config = {
      ...world.config,
      keyMemtableEntries: random.pick([4, 30, 300]),
      cleanerBackoffMs: 300,
    };
    // Memtables are then sealed early, and filters folded.
    if (seed % 4 === 0) world.limits = { offHeapBytes: 300 };
    world.topicConfig = {
      ...world.topicConfig,
      ...(this.#isTable
        ? {
            keyIndex: 'table',
            cleanupPolicy: ['compact'],
            deleteRetentionMs: 0,
            minCleanableDirtyRatio: 0,
          }
        : { keyIndex: this.#isLookup ? 'lookup' : 'events' }),
    };
  }

  async go(): Promise<void> {
    const random = this.#random;
    await this.#world.start();
    for (let step = 0; step < STEPS; step++) {
      const kind = random.below(100);
      if (kind < 55) await this.#append();
      else if (kind < 62 && this.#isTable) await this.#compact();
      else if (kind < 59 && this.#isLookup) await this.#deleteOldest();
      else if (kind < 68) await this.#world.settle(random.pick([1, 150, 700]));
      else if (kind < 75) await this.#truncate();
      else if (kind < 84) await this.#restart();
      else if (kind < 88) await this.#damage();
      else if (kind < 94) await this.#lookUpBesideAppends();
      else await this.#check();
    }
    await this.#check();
    expect(this.#world.failures).toEqual([]);
  }

  async #append(): Promise<void> {
    const random = this.#random;
    const { log } = this.#world;
    const records = Array.from(
      { length: random.pick([1, 1, 5, 200]) },
      () => [random.pick(this.#keys), random.chance(0.3) ? null : 'v'] as const,
    );
    expect(this.#world.append(keyedBatch(records), leaderEpoch(this.#epoch)).ok).toBe(true);
    if (random.chance(0.7)) await this.#world.settle(random.below(8));
    // The high watermark of a follower may be ahead of its own disk.
    if (random.chance(0.6)) log.commitTo(log.logEndOffset);
  }

  async #deleteOldest(): Promise<void> {
    const { log } = this.#world;
    const end = Math.min(log.flushedOffset, log.highWatermark);
    if (end <= log.logStartOffset) return;
    await this.#world.run(
      log.advanceLogStart(offset(this.#random.between(log.logStartOffset, end))),
    );
    log.keyIndex.wake();
  }

  /** The second pass drops the tombstones that the first has found. */
  async #compact(): Promise<void> {
    for (let pass = 0; pass < 2; pass++) {
      const { log } = this.#world;
      await this.#append();
      log.roll();
      log.commitTo(log.logEndOffset);
      await this.#world.settle(1_000);
    }
  }

  /**
   * Mostly above the high watermark. After a forced election other records get the offsets below
   * it, too.
   */
  async #truncate(): Promise<void> {
    const { log } = this.#world;
    const random = this.#random;
    const isRefill = random.chance(0.15);
    const lowest =
      random.chance(0.5) && !this.#isTable ? 0 : Math.min(log.highWatermark, log.logEndOffset);
    const target = offset(
      Math.max(log.logStartOffset, isRefill ? 0 : random.between(lowest, log.logEndOffset)),
    );
    if (target < (log.keyIndex.tables?.files.at(-1)?.footer.endOffset ?? 0))
      this.did.add('files truncated');
    const truncated = isRefill ? log.truncateFullyAndStartAt(target) : log.truncateTo(target);
    await this.#world.run(truncated);
    log.commitTo(offset(Math.min(log.highWatermark, log.logEndOffset)));
    this.#epoch++;
  }

  async #restart(): Promise<void> {
    const kind = this.#random.pick(['clean', 'power', 'process'] as const);
    if (kind === 'clean') await this.#world.restartCleanly();
    else await this.#world.crashAndOpen(kind);
    // A broker appends under a new epoch after each start.
    this.#epoch++;
  }

  async #damage(): Promise<void> {
    const world = this.#world;
    await world.run(world.directory.close());
    const names = (await world.names().catch(() => [])).filter((name) => name.endsWith('.keys'));
    if (names.length > 0) {
      const name = this.#random.pick(names);
      const position = this.#random.below(await world.sizeOf(name));
      await this.#random.pick([
        () => world.flip(name, position),
        () => world.flip(name, position),
        () => world.cutFile(name, position),
        () => world.remove(name),
      ])();
      this.did.add('damaged');
    }
    await world.crashAndOpen('process');
  }

  async #current() {
    const { log, machine } = this.#world;
    await this.#world.run(Promise.resolve());
    const endMs = machine.scheduler.nowMs + 20_000;
    while (log.keyIndex.current === undefined) {
      if (machine.scheduler.nowMs > endMs) throw new Error('the index does not catch up');
      log.commitTo(log.logEndOffset);
      await this.#world.settle(20);
    }
    return log.keyIndex.current;
  }

  /** The offsets of each key in the log, and its version. */
  async #stored() {
    const byKey = new Map(this.#keys.map((key) => [key, { offsets: [], version: undefined }]));
    for (const record of recordsIn(await this.#world.readAll())) {
      const [, at, key, value] = /^(\d+):(.*)=(.*)$/.exec(record);
      if (Number(at) < this.#world.log.logStartOffset) continue;
      byKey.get(key).offsets.push(Number(at));
      byKey.get(key).version = this.#isTable && value === '' ? undefined : Number(at);
    }
    return byKey;
  }

  #versionOf(pointer: number): number | undefined {
    return offsetOf(pointer) < this.#world.log.logStartOffset ||
      (this.#isTable && hasFlag(pointer, TOMBSTONE))
      ? undefined
      : offsetOf(pointer);
  }

  /**
   * A look-up that began before some appends either knows them, or says that it must be repeated.
   */
  async #lookUpBesideAppends(): Promise<void> {
    const tables = await this.#current();
    const lookUp = await this.#world.run(
      tables.lookUp(this.#keys.map((key) => tables.hashOfKey(Buffer.from(key)))),
    );
    await this.#append();
    await this.#world.settle(this.#random.pick([0, 250]));
    const pointers = this.#world.log.keyIndex.current === tables ? lookUp() : undefined;
    if (pointers === undefined) return void this.did.add('look-up repeated');
    const stored = await this.#stored();
    expect(pointers.map((pointer) => this.#versionOf(pointer))).toEqual(
      this.#keys.map((key) => stored.get(key).version),
    );
  }

  async #check(): Promise<void> {
    const random = this.#random;
    const { log } = this.#world;
    for (const [key, { offsets, version }] of await this.#stored()) {
      expect(
        this.#versionOf((await this.#find(key, 0, log.logEndOffset, true, 1))[0] ?? -1),
        key,
      ).toBe(version);
      if (this.#isTable) continue;
      const from = random.pick([
        log.logStartOffset,
        random.between(log.logStartOffset, log.logEndOffset),
      ]);
      const to = random.pick([log.logEndOffset, random.below(log.logEndOffset + 1)]);
      const [isBackwards, limit] = [random.chance(0.5), random.pick([1, 7, 100_000])];
      const within = offsets.filter((at) => at >= from && at < to);
      const found = await this.#find(key, from, to, isBackwards, limit);
      expect(found.map(offsetOf), key).toEqual(
        (isBackwards ? within.reverse() : within).slice(0, limit),
      );
    }
    const { files } = await this.#current();
    if (files.some(({ footer }) => footer.level > 0)) this.did.add('merged');
    if (files.some(({ blockCount }) => blockCount > 2)) this.did.add('many blocks');
    if (log.tombstonesFrom > 0) this.did.add('tombstones dropped');
  }

  async #find(key: string, from: number, to: number, isBackwards: boolean, limit: number) {
    const range = { from: pointerTo(from), to: pointerTo(to), isBackwards, limit };
    for (;;) {
      const tables = await this.#current();
      const found = await this.#world.run(tables.find(tables.hashOfKey(Buffer.from(key)), range));
      if (found !== undefined) return found;
    }
  }
}

test('the key index agrees with its log through truncations, crashes, damage and compaction', async () => {
  const did = new Map<string, number>();
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const run = new KeyIndexRun(seed);
    try {
      await run.go();
    } catch (error) {
      throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error });
    }
    for (const what of run.did) did.set(what, (did.get(what) ?? 0) + 1);
  }
  // Rare events need all seeds.
  if (!isFull) return;
  for (const what of [
    'merged',
    'many blocks',
    'damaged',
    'files truncated',
    'tombstones dropped',
    'look-up repeated',
  ]) {
    expect(did.get(what) ?? 0, what).toBeGreaterThan(SEEDS / 10);
  }
});
