import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ByteWriter } from '../../src/base/codec/writer.ts';
import { ShardLister } from '../../src/features/schedules/broker/shard-lister.ts';
import { LogRanges } from '../../src/features/schedules/rules/log-ranges.ts';
import {
  bytesOf,
  targetOf,
  tickText,
  writeEntry,
} from '../../src/features/schedules/rules/stored-records.ts';
import { Window } from '../../src/features/schedules/rules/window.ts';
import { effort } from '../support/effort.ts';

const TOPICS = [1, 2].map((byte) => Buffer.alloc(16, byte).toString('base64url'));
const TARGETS = [targetOf(TOPICS[0], 0), targetOf(TOPICS[0], 1), targetOf(TOPICS[1], 0)];
/** What a record counts in the log, and at least in the window. */
const [RECORD_BYTES, BUFFERED_BYTES] = [400, 48];
const READ_BYTES = 10 * RECORD_BYTES;
const EMPTY_BATCH_BYTES = 61;
/** A body begins so if it has neither a key nor a value. */
const NULLS = '\x01\x01';

const sizeOf = ({ records }): number => records.length * RECORD_BYTES || EMPTY_BATCH_BYTES;

/** A log in memory, a plain model of what waits in it, and the window of its leader. */
class Shard {
  nowMs = 0;
  readBytes = 0;
  isPurged = false;
  readonly held = new Set<string>();
  readonly waiting = new Map();
  window: Window;
  readonly #limits;
  readonly #rangeBytes: number;
  #batches = [];
  /** The offset at which the scan goes on; null after its end. */
  #scanAt: number | null = null;
  #refill = null;

  constructor(budgetBytes: number, rangeRecords: number) {
    this.#rangeBytes = rangeRecords * RECORD_BYTES;
    this.#limits = {
      budgetBytes: () => budgetBytes,
      nowMs: () => this.nowMs,
      isHeld: (target) => this.held.has(target),
      isRemoved: (target) => this.isPurged && target === TARGETS[2],
    };
    this.failOver();
  }

  append(changes): void {
    const from = this.#endOffset;
    const records = changes.map(({ key, entry }, n) => {
      const body = `${NULLS} ${entry?.rule ? tickText(from + n) : from + n}`;
      if (entry === null) this.waiting.delete(key);
      else this.waiting.set(key, { ...entry, key, body, offset: from + n });
      const value =
        entry && writeEntry(new ByteWriter(), entry.dueMs, entry.target, body, entry.rule);
      return { name: key, key: bytesOf(key), value, offset: from + n };
    });
    this.#batches.push({ from, to: from + records.length, records });
    if (this.#scanAt === null) this.#apply(this.#batches.at(-1));
  }

  failOver(): void {
    this.window = new Window(this.#limits, [1, 2], new LogRanges(this.#rangeBytes, 4));
    [this.#scanAt, this.#refill] = [0, null];
  }

  /**
   * A pass knows the keys before some offset, and may have swapped only its first segments. A
   * tombstone goes in a later pass than what it deletes, and not during a scan. Batches without
   * records become one, except where a segment or a leader epoch ends, or a producer may retry.
   */
  compact({ known, swapped, apart }): void {
    const endOffset = Math.min(1, known) * this.#endOffset;
    const newest = new Map();
    for (const { records } of this.#batches)
      for (const { name, offset } of records) if (offset < endOffset) newest.set(name, offset);
    const mayDrop = this.#scanAt === null;
    const stays = ({ name, offset, value }, { isClean }) =>
      offset >= endOffset || (newest.get(name) === offset && (value || !isClean || !mayDrop));
    const batches = [];
    for (const batch of this.#batches) {
      const isSwapped = batch.from < Math.min(1, swapped) * endOffset;
      if (isSwapped) {
        batch.records = batch.records.filter((each) => stays(each, batch));
        batch.isClean ||= batch.to <= endOffset;
        batch.beginsSegment = batch.from % apart === 0;
      }
      const last = batches.at(-1);
      const isJoined = isSwapped && !batch.beginsSegment && batch.records.length === 0;
      if (isJoined && last?.records.length === 0) last.to = batch.to;
      else batches.push(batch);
    }
    this.#batches = batches;
  }

  /** Batches are appended, and the next leader has read all but a few when a pass ends. */
  compactInScan([appends, unread, pass]): void {
    this.failOver();
    for (const changes of appends) this.append(changes);
    for (let n = unread; n < this.#batches.length; n++) this.read();
    this.compact(pass);
  }

  /** Lists a topic, page by page. Before each of its first reads, a batch is appended and a pass runs. */
  async list({ repeating, limit, meanwhile }): Promise<void> {
    if (this.#scanAt !== null) return;
    const waiting = () =>
      [...this.waiting.values()].filter(
        ({ target, rule }) => target !== TARGETS[2] && Boolean(rule) === repeating,
      );
    const before = waiting();
    let throughout = before.map(({ key }) => key);
    const events = [...meanwhile];
    const read = async (from, bytes, visit) => {
      for (const [changes, pass] of events.splice(0, 1)) {
        this.append(changes);
        if (pass !== null) this.compact(pass);
        const keys = new Set(waiting().map(({ key }) => key));
        throughout = throughout.filter((key) => keys.has(key));
      }
      return this.#read({ from, bytes }, (each) => visit(each, each.offset));
    };
    const lister = new ShardLister({ timers: { nextTurn: (run) => run() } } as never);
    const request = { topicId: TOPICS[0], prefix: 't', id: '', maxBytes: READ_BYTES };
    const listed: string[] = [];
    for (let position = ''; position !== undefined;) {
      const asked = { ...request, repeating, limit, position };
      const page = await lister.list({ read } as never, this.window, asked);
      listed.push(...page.schedules.map(({ id }) => `t/${id}`));
      position = page.position;
    }
    const missed = throughout.filter((key) => !listed.includes(key));
    const twice = before.filter(
      (entry) =>
        this.waiting.get(entry.key) === entry &&
        listed.indexOf(entry.key) !== listed.lastIndexOf(entry.key),
    );
    expect([missed, twice]).toEqual([[], []]);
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
      const batch = this.#batches.find(({ to }) => to > this.#scanAt);
      if (batch !== undefined) this.#apply(batch);
      this.#scanAt = batch?.to ?? null;
    } else if (this.#refill !== null) {
      const { reads, wanted } = this.#refill;
      const offer = ({ key, value, offset }) => this.window.offer(key, value, offset);
      this.#goOn(reads, reads.next(this.#read(wanted, offer).next));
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
    // An entry weighs in the one stretch that has its offset. A refill reads none without weight.
    const offsets = [...this.waiting.values()].map(({ offset }) => offset);
    const misjudged = window.ranges.all.filter(
      ({ from, to, weight }, n, all) =>
        from < all[n - 1]?.to || offsets.some((at) => from <= at && at < to) !== (weight !== 0),
    );
    expect(misjudged).toEqual([]);
  }

  get #endOffset(): number {
    return this.#batches.at(-1)?.to ?? 0;
  }

  #dueOf({ target, dueMs }): number {
    return this.#limits.isRemoved(target) ? 0 : dueMs;
  }

  #apply(batch): void {
    this.window.ranges.addBatch(batch.from, batch.to, sizeOf(batch));
    for (const { key, value, offset } of batch.records) this.window.apply(key, value, offset);
  }

  #beginRefill(): void {
    const reads = this.window.refill(READ_BYTES);
    this.#goOn(reads, reads.next());
  }

  #goOn(reads, { done, value }): void {
    this.#refill = done ? null : { reads, wanted: value };
  }

  /** Reads whole batches of one segment, and at least one. */
  #read({ from, bytes }, visit): { next: number; bytes: number } {
    const batches = this.#batches;
    let at = batches.findIndex(({ to }) => to > from);
    let left = bytes;
    do {
      for (const record of batches[at].records) visit(record);
      left -= sizeOf(batches[at++]);
    } while (at < batches.length && !batches[at].beginsSegment && sizeOf(batches[at]) <= left);
    this.readBytes += bytes - left;
    return { next: batches[at - 1].to, bytes: bytes - left };
  }
}

const target = fc.constantFrom(...TARGETS);
const entry = fc.record({
  dueMs: fc.nat(30).map((n) => n * 30_000),
  target,
  rule: fc.constantFrom(undefined, undefined, '1000 UTC '),
});
/** Only with few keys do whole batches become empty. */
const changesOf = (keys: number) =>
  fc.array(
    fc.record({ key: fc.nat(keys).map((n) => `t/${n}`), entry: fc.option(entry, { freq: 4 }) }),
    { minLength: 1, maxLength: 6 },
  );
/** Of the log. From 1 on it is all. */
const share = fc.nat(20).map((n) => n / 10);
const pass = fc.record({ known: share, swapped: share, apart: fc.constantFrom(1, 3, 1_000) });
const listOf = (changes: fc.Arbitrary<unknown>) =>
  fc.record({
    repeating: fc.boolean(),
    limit: fc.constantFrom(1, 3, 100),
    meanwhile: fc.array(fc.tuple(changes, fc.option(pass)), { maxLength: 3 }),
  });
const stepOf = (
  weight: number,
  name: string,
  argument: fc.Arbitrary<unknown> = fc.constant(0),
) => ({
  weight,
  arbitrary: fc.tuple(fc.constant(name), argument),
});
const stepWith = (changes: fc.Arbitrary<unknown>) =>
  fc.oneof(
    stepOf(30, 'append', changes),
    stepOf(30, 'read', fc.integer({ min: 1, max: 4 })),
    stepOf(8, 'round'),
    stepOf(8, 'pass', fc.nat(60_000)),
    stepOf(6, 'hold', target),
    stepOf(5, 'settle'),
    stepOf(5, 'compact', pass),
    stepOf(3, 'list', listOf(changes)),
    stepOf(2, 'compactInScan', fc.tuple(fc.array(changes, { maxLength: 6 }), fc.nat(6), pass)),
    stepOf(1, 'failOver'),
    stepOf(2, 'failRead'),
    stepOf(1, 'purge'),
  );

test('a window gives up each live entry once and in time, whatever happens between its reads', async () => {
  const steps = fc.oneof(
    ...[6, 120].map((keys) => fc.array(stepWith(changesOf(keys)), { maxLength: 200, size: 'max' })),
  );
  const budget = fc.constantFrom(20, 300, 1_000, 100_000);
  await fc.assert(
    fc.property(budget, fc.constantFrom(1, 8), steps, async (budgetBytes, rangeRecords, drawn) => {
      const shard = new Shard(budgetBytes, rangeRecords);
      for (const [name, argument] of drawn) {
        if (name === 'pass') shard.nowMs += argument;
        else if (name === 'hold') shard.held.delete(argument) || shard.held.add(argument);
        else if (name === 'read') for (let n = 0; n < argument; n++) shard.read();
        else await shard[name](argument);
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
  expect(shard.window.ranges.all.length).toBeLessThan(60);
  shard.nowMs = 1e9;
  shard.settle();
});
