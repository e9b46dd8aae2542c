import { Errors } from '../../../../src/base/model/errors.ts';
import { StateBudget } from '../../../../src/base/model/state-budget.ts';
import { PartitionShard } from '../../../../src/core/coordinator/partition-shard.ts';
import { onHeap, ShardMemory } from '../../../../src/core/coordinator/shard-memory.ts';
import { HeldTimers } from '../../../support/held-timers.ts';

/** A shard whose state is the text of all values. */
export const texts = {
  initial: '',
  replay: (state, record) => state + record,
  growth: (before, after) => onHeap(after.length - before.length),
  encode: (record) => ({ key: Buffer.from('k'), value: Buffer.from(record) }),
  decode: ({ value }) => (value === null ? undefined : Buffer.from(value).toString()),
};

export const largeBudget = () =>
  new StateBudget({ heapBytes: 1e9, offHeapBytes: 1e9, tlsBytes: 1e9 }, () => {});

export const settled = () => new Promise((resolve) => setImmediate(resolve));

/** A partition in memory. A test says up to where it is committed. */
export class MemoryPartition {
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
    for (const listener of this.listeners) listener.offsetsMoved();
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
      memory: new ShardMemory(largeBudget(), 'texts', { topic: 'texts', partition: 0 }),
      onEnded,
      onFailed: (error) => failures.push(error),
      nextTurn: settled,
    });
    shard.loaded.catch(() => {});
    return { shard, timers, failures, ends: () => ends };
  }
}
