import { expect, test } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { visitRecords } from '../../../../src/core/coordinator/partition-log.ts';

import { MemoryPartition, settled } from './memory-partition.ts';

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
  expect([first.shard.runtime, first.ends()]).toEqual([null, 1]);
  await lost;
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

test('a record that only the leader has is not committed', async () => {
  const partition = new MemoryPartition();
  const runtime = await partition.lead().shard.loaded;
  const written = write(runtime, 'a');
  await settled();
  for (const listener of partition.listeners) listener.appended();
  await settled();
  expect(runtime.committed).toBe('');
  await partition.commit();
  await written;
  expect(runtime.committed).toBe('a');
});
