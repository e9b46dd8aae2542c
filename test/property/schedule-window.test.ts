import fc from 'fast-check';
import { expect, test } from 'vitest';
import { ByteWriter } from '../../src/codec/writer.ts';
import { bytesOf, targetOf, writeEntry } from '../../src/schedule/stored-records.ts';
import { Stretches } from '../../src/schedule/stretches.ts';
import { Window } from '../../src/schedule/window.ts';
import { effort } from '../support/effort.ts';

const TOPICS = [1, 2].map((byte) => Buffer.alloc(16, byte).toString('base64url'));
const TARGETS = [targetOf(TOPICS[0], 0), targetOf(TOPICS[0], 1), targetOf(TOPICS[1], 0)];
/** What a record counts in the log, and at least in the window. */
const [RECORD_BYTES, BUFFERED_BYTES] = [400, 48];
const READ_BYTES = 10 * RECORD_BYTES;

/** A log in memory, a plain model of what waits in it, and the window of its leader. */
class Shard {
  nowMs = 0;
  readBytes = 0;
  isPurged = false;
  readonly held = new Set<string>();
  readonly waiting = new Map();
  window: Window;
  readonly #limits;
  readonly #stretchBytes: number;
  readonly #batches = [];
  /** The batch at which the scan goes on; null after its end. */
  #scanAt: number | null = null;
  #refill = null;

  constructor(budgetBytes: number, stretchRecords: number) {
    this.#stretchBytes = stretchRecords * RECORD_BYTES;
    this.#limits = {
      budgetBytes: () => budgetBytes,
      nowMs: () => this.nowMs,
      isHeld: (target) => this.held.has(target),
      isRemoved: (target) => this.isPurged && target === TARGETS[2],
    };
    this.failOver();
  }

  append(changes): void {
    const from = this.#batches.at(-1)?.to ?? 0;
    const records = changes.map(({ key, entry }, n) => {
      const body = `of ${from + n}`;
      if (entry === null) this.waiting.delete(key);
      else this.waiting.set(key, { ...entry, key, body, offset: from + n });
      const value = entry && writeEntry(new ByteWriter(), entry.dueMs, entry.target, body);
      return { name: key, key: bytesOf(key), value, offset: from + n };
    });
    this.#batches.push({ from, to: from + records.length, records });
    if (this.#scanAt === null) this.#apply(this.#batches.at(-1));
  }

  failOver(): void {
    this.window = new Window(this.#limits, [1, 2], new Stretches(this.#stretchBytes, 4));
    [this.#scanAt, this.#refill] = [0, null];
  }

  /** A scan keeps the tombstones in the log. */
  compact(): void {
    const newest = new Map();
    for (const { records } of this.#batches)
      for (const each of records) newest.set(each.name, each);
    const stays = (each) => newest.get(each.name) === each && (each.value || this.#scanAt !== null);
    for (const batch of this.#batches) batch.records = batch.records.filter(stays);
  }

  purge(): void {
    this.isPurged = true;
    this.window.purged(TOPICS[1]);
  }

  /** The next attempt begins anew, also if the window has forgotten why. */
  failRead(): void {
    if (this.#refill !== null) this.#beginRefill();
  }

  /** One read of a scan or a refill. Returns false if none is needed. */
  read(): boolean {
    if (this.#scanAt !== null) {
      if (this.#scanAt < this.#batches.length) this.#apply(this.#batches[this.#scanAt++]);
      else this.#scanAt = null;
    } else if (this.#refill !== null) {
      const { reads, wanted } = this.#refill;
      this.#goOn(reads, reads.next(this.#offer(wanted)));
    } else if (this.window.needsRefill()) {
      this.#beginRefill();
    } else {
      return false;
    }
    return true;
  }

  /** Returns how many entries have left. */
  round(): number {
    if (this.#scanAt !== null) return 0;
    const due = this.window
      .heads()
      .filter(({ target }) => !this.held.has(target))
      .flatMap(({ target }) => this.window.firstOf(target, ({ dueMs }) => dueMs <= this.nowMs));
    for (const { key, body } of due) expect(this.waiting.get(key)?.body).toBe(body);
    if (due.length > 0) this.append(due.map(({ key }) => ({ key, entry: null })));
    return due.length;
  }

  /** Delivers all that is due. */
  settle(): void {
    for (let steps = 0; this.read() || this.round() > 0; steps++)
      if (steps > 100_000) throw new Error('it never comes to rest');
    const late = [...this.waiting.values()].filter(
      (entry) => this.#dueOf(entry) <= this.nowMs && !this.held.has(entry.target),
    );
    expect(late).toEqual([]);
  }

  check(): void {
    if (this.#scanAt !== null) return;
    const { window } = this;
    const loaded = window.heads().flatMap(({ target }) => {
      const entries = window.firstOf(target, () => true);
      const sorted = entries.toSorted((a, b) => a.dueMs - b.dueMs || a.offset - b.offset);
      expect(entries.map(({ offset }) => offset)).toEqual(sorted.map(({ offset }) => offset));
      return entries.map((entry) => ({ ...entry, target }));
    });
    const keys = new Set(loaded.map(({ key }) => key));
    expect(keys.size).toBe(loaded.length);
    expect((loaded.length - 2) * BUFFERED_BYTES).toBeLessThanOrEqual(this.#limits.budgetBytes());
    const wrong = loaded.filter(({ key, body, target, dueMs }) => {
      const entry = this.waiting.get(key);
      return entry?.body !== body || entry.target !== target || this.#dueOf(entry) !== dueMs;
    });
    const missingMs = Math.min(window.horizonMs, window.parkedMs);
    const missed = [...this.waiting.values()].filter(
      (entry) => !keys.has(entry.key) && this.#dueOf(entry) < missingMs,
    );
    expect([wrong, missed, window.live.totals.count]).toEqual([[], [], this.waiting.size]);
  }

  #dueOf({ target, dueMs }): number {
    return this.#limits.isRemoved(target) ? 0 : dueMs;
  }

  #apply({ from, to, records }): void {
    this.window.stretches.addBatch(from, to, records.length * RECORD_BYTES);
    for (const { key, value, offset } of records) this.window.apply(key, value, offset);
  }

  #beginRefill(): void {
    const reads = this.window.refill(READ_BYTES);
    this.#goOn(reads, reads.next());
  }

  #goOn(reads, { done, value }): void {
    this.#refill = done ? null : { reads, wanted: value };
  }

  /** Reads whole batches, and at least one. */
  #offer({ from, bytes }): number {
    const batches = this.#batches;
    let at = batches.findIndex(({ to }) => to > from);
    let left = bytes;
    do {
      const { records } = batches[at++];
      for (const { key, value, offset } of records) this.window.offer(key, value, offset);
      left -= records.length * RECORD_BYTES;
    } while (batches[at]?.records.length * RECORD_BYTES <= left);
    this.readBytes += bytes - left;
    return batches[at - 1].to;
  }
}

const target = fc.constantFrom(...TARGETS);
const change = fc.record({
  key: fc.nat(120).map((n) => `t/${n}`),
  entry: fc.option(fc.record({ dueMs: fc.nat(30).map((n) => n * 30_000), target }), { freq: 4 }),
});
const stepOf = (
  weight: number,
  name: string,
  argument: fc.Arbitrary<unknown> = fc.constant(0),
) => ({
  weight,
  arbitrary: fc.tuple(fc.constant(name), argument),
});
const step = fc.oneof(
  stepOf(30, 'append', fc.array(change, { minLength: 1, maxLength: 6 })),
  stepOf(30, 'read', fc.integer({ min: 1, max: 4 })),
  stepOf(8, 'round'),
  stepOf(8, 'pass', fc.nat(60_000)),
  stepOf(6, 'hold', target),
  stepOf(5, 'settle'),
  stepOf(3, 'compact'),
  stepOf(2, 'failOver'),
  stepOf(2, 'failRead'),
  stepOf(1, 'purge'),
);

test('a window gives up each live entry once and in time, whatever happens between its reads', () => {
  const steps = fc.array(step, { maxLength: 200, size: 'max' });
  const budget = fc.constantFrom(20, 300, 1_000, 100_000);
  fc.assert(
    fc.property(budget, fc.constantFrom(1, 8), steps, (budgetBytes, stretchRecords, drawn) => {
      const shard = new Shard(budgetBytes, stretchRecords);
      for (const [name, argument] of drawn) {
        if (name === 'pass') shard.nowMs += argument;
        else if (name === 'hold') shard.held.delete(argument) || shard.held.add(argument);
        else if (name === 'read') for (let n = 0; n < argument; n++) shard.read();
        else shard[name](argument);
        shard.check();
      }
      shard.held.clear();
      for (let n = 0; n < 10; n++) {
        shard.nowMs += 100_000;
        shard.settle();
      }
      expect([shard.waiting.size, shard.window.live.totals.weight]).toEqual([0, 0]);
    }),
    { numRuns: effort(1_000) },
  );
});

/** A window has room for 100 entries, and a batch has 4. */
test.each([
  ['in order', 3, (n: number) => n],
  ['in reverse', 4, (n: number, count: number) => count - n],
  ['at once', 3, () => 0],
  ['in any order', 9, (n: number, count: number) => (n * 179_424_673) % count],
])('entries that are due %s are read %i times at most, however many wait', (_, most, rankOf) => {
  for (const count of [1_000, 8_000]) {
    const shard = new Shard(100 * 58, 4);
    const changeOf = (n: number) => ({
      key: `t/${n}`,
      entry: { dueMs: 1_000 * rankOf(n, count), target: TARGETS[0] },
    });
    for (let n = 0; n < count; n += 4) shard.append([n, n + 1, n + 2, n + 3].map(changeOf));
    for (; shard.waiting.size > 0; shard.nowMs += 20_000) shard.settle();
    expect(shard.readBytes / (count * RECORD_BYTES)).toBeLessThan(most);
  }
});

test('a few entries that stay among many that leave take few stretches', () => {
  const shard = new Shard(1_000, 40);
  shard.settle();
  const changeOf = (key: string, dueMs: number) => ({ key, entry: { dueMs, target: TARGETS[0] } });
  for (let n = 0; n < 300; n++) {
    const near = Array.from({ length: 20 }, (_, each) => changeOf(`t/near${each}`, 0));
    shard.append([changeOf(`t/${n}`, 1e9), ...near]);
    shard.settle();
  }
  expect(shard.window.stretches.all.length).toBeLessThan(60);
  shard.nowMs = 1e9;
  shard.settle();
});
