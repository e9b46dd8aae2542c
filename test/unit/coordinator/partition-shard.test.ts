import { expect, test } from 'vitest';
import { visitRecords } from '../../../src/coordinator/partition-log.ts';
import { PartitionShard } from '../../../src/coordinator/partition-shard.ts';
import { Errors } from '../../../src/model/errors.ts';
import { HeldTimers } from '../../support/held-timers.ts';

/** A shard whose state is the text of all values. */
const texts = {
  initial: '',
  replay: (state, record) => state + record,
  encode: (record) => ({ key: Buffer.from('k'), value: Buffer.from(record) }),
  decode: ({ value }) => (value === null ? undefined : Buffer.from(value).toString()),
};

const settled = () => new Promise((resolve) => setImmediate(resolve));

/** A partition in memory. A test says up to where it is committed. */
class MemoryPartition {
  batches = [];
  listeners = new Set();
  highWatermark = 0;
  epochStart = 0;
  refusal = null;

  get log() {
    return { logStartOffset: 0, logEndOffset: this.batches.length };
  }

  get knowsSafeRecords() {
    return this.highWatermark >= this.epochStart;
  }

  append(records) {
    if (this.refusal !== null) return { ok: false, error: this.refusal, detail: 'no' };
    this.batches.push(records.slice());
    return { ok: true, lastOffset: this.batches.length - 1 };
  }

  async read(from) {
    return { ok: true, batches: [this.batches[from]], nextOffset: from + 1 };
  }

  subscribe(listener) {
    this.listeners.add(listener);
  }

  unsubscribe(listener) {
    this.listeners.delete(listener);
  }

  async commit(to = this.batches.length) {
    this.highWatermark = to;
    for (const listener of this.listeners) listener.marksMoved();
    await settled();
  }

  async resign() {
    for (const listener of this.listeners) listener.ended(Errors.NOT_LEADER_OR_FOLLOWER);
    await settled();
  }

  /** The next leadership begins with what is there. */
  lead() {
    this.epochStart = this.batches.length;
    const timers = new HeldTimers(5);
    let ends = 0;
    const failures = [];
    const settings = { maxWaiting: 10, commitTimeoutMs: 5 };
    const clock = { wallMs: () => 7, monotonicMs: () => 0 };
    const onEnded = () => ends++;
    const shard = new PartitionShard(settings, this, texts, {
      clock,
      timers,
      onEnded,
      onFailed: (error) => failures.push(error),
      nextTurn: settled,
    });
    shard.loaded.catch(() => {});
    return { shard, timers, failures, ends: () => ends };
  }
}

const write = (runtime, text) =>
  runtime.write((state) => ({ records: [text], response: `after ${state}` }));

test('a shard begins with what is committed, and not before all is', async () => {
  const partition = new MemoryPartition();
  const first = partition.lead();
  const runtime = await first.shard.loaded;
  const written = ['a', 'b'].map((text) => write(runtime, text));
  const lost = expect(written[1]).rejects.toMatchObject({ error: Errors.NOT_COORDINATOR });
  await partition.commit(1);
  expect(await written[0]).toBe('after ');
  expect(runtime.committed).toBe('a');
  await partition.resign();
  await lost;
  expect([first.shard.runtime, first.ends()]).toEqual([null, 1]);
  const second = partition.lead();
  await settled();
  expect(second.shard.runtime).toBeNull();
  await partition.commit();
  expect((await second.shard.loaded).committed).toBe('ab');
});

test('a leadership that ends before all is committed leads to nothing', async () => {
  const partition = new MemoryPartition();
  const runtime = await partition.lead().shard.loaded;
  write(runtime, 'a').catch(() => {});
  await partition.resign();
  const { shard } = partition.lead();
  await partition.resign();
  await expect(shard.loaded).rejects.toMatchObject({ error: Errors.NOT_COORDINATOR });
});

test('a leadership that ends in the turn in which it began leaves no timer', async () => {
  const partition = new MemoryPartition();
  const { shard, timers } = partition.lead();
  shard.end(Errors.NOT_LEADER_OR_FOLLOWER);
  await expect(shard.loaded).rejects.toMatchObject({ error: Errors.NOT_COORDINATOR });
  expect(timers.waiting).toBe(0);
});

test('what the partition refuses has not happened', async () => {
  const partition = new MemoryPartition();
  const runtime = await partition.lead().shard.loaded;
  partition.refusal = Errors.NOT_ENOUGH_REPLICAS;
  await expect(write(runtime, 'a')).rejects.toMatchObject({ error: Errors.NOT_ENOUGH_REPLICAS });
  partition.refusal = null;
  const next = write(runtime, 'b');
  await partition.commit();
  expect(await next).toBe('after ');
});

test('who waits too long for a commit is told so', async () => {
  const partition = new MemoryPartition();
  const { shard, timers } = partition.lead();
  const runtime = await shard.loaded;
  const late = write(runtime, 'a');
  const told = expect(late).rejects.toMatchObject({ error: Errors.REQUEST_TIMED_OUT });
  timers.fire();
  const later = write(runtime, 'b');
  timers.fire();
  await told;
  await partition.commit();
  expect(await later).toBe('after a');
});

test('records are in batches as a partition has them', async () => {
  const partition = new MemoryPartition();
  const runtime = await partition.lead().shard.loaded;
  void runtime.write(() => ({ records: ['a', 'b'], response: null }));
  const found = [];
  visitRecords(partition.batches[0], ({ value }, offset) => found.push(`${offset} ${value}`));
  expect(found).toEqual([`0 ${Buffer.from('a')}`, '1 98'].map((_, at) => `${at} ${97 + at}`));
});

test('an error in a timer ends the shard and not the process, and the next shard works', async () => {
  const partition = new MemoryPartition();
  const { shard, timers, failures, ends } = partition.lead();
  await shard.loaded;
  const bug = new Error('a bug');
  shard.timers.after(5, () => {
    throw bug;
  });
  timers.fire();
  expect([failures, ends(), shard.runtime]).toEqual([[bug], 1, null]);
  expect((await partition.lead().shard.loaded).committed).toBe('');
});
