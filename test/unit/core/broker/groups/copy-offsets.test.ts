import { expect, onTestFinished, test, vi } from 'vitest';
import { CopyOffsets } from '../../../../../src/core/broker/groups/copy-offsets.ts';
import { deletionImpacts } from '../../../../../src/tools/operations/assess-impact.ts';
import { copyWorld } from '../../../../support/copy-world.ts';

/** The group `g` has read `x1` in the store `a`. */
async function world() {
  const all = await copyWorld({}, { settings: { 'offsets.retention.check.interval.ms': '500' } });
  const seen: string[] = [];
  const join = (topics: string[], options = {}) => {
    const member = all.client.consumer({ group: 'g', topics, value: 'json', ...options });
    const ended = member.run({}, async ({ topic, value }) => {
      await all.sleep(topic === 'a' ? 1_000 : 1);
      seen.push(value);
    });
    ended.catch(() => {});
    return { member, ended };
  };
  const read = async (topics: string[], options = {}) => {
    const { member, ended } = join(topics, options);
    await all.pass(6_000);
    await all.run(member.close());
    await ended;
    return seen.splice(0);
  };
  await all.append('a', 'x1');
  await read(['a']);
  return { ...all, join, read };
}

test.each([false, true])(
  'a group continues after the copied events (source purged: %s)',
  async (purges) => {
    const { append, copy, read, purge, pass } = await world();
    await copy('a', 'b');
    await append('b', 'x2');
    // As if the group had no coordinator at the moment of the purge.
    const missed = vi.spyOn(CopyOffsets.prototype, 'followDeletion').mockResolvedValue();
    onTestFinished(() => missed.mockRestore());
    if (purges) await purge('a');
    await pass(3_000);
    expect(await read(['b'])).toEqual(['x2']);
  },
);

test('an unfinished group is refused, and goes on in order when it reads both stores', async () => {
  const { append, copy, read } = await world();
  await append('a', 'x2');
  await copy('a', 'b');
  await append('b', 'x3');
  await expect(read(['b'])).rejects.toThrow("`topics: ['a', 'b']`");
  expect(await read(['a', 'b'])).toEqual(['x2', 'x3']);
});

test('a new member waits while an old one finishes the source', async () => {
  const { append, copy, read, join } = await world();
  join(['a']);
  await append('a', 'x2', 'x3');
  await copy('a', 'b');
  await append('b', 'x4');
  expect(await read(['b'])).toEqual(['x2', 'x3', 'x4']);
});

test('a copy is copied only when its groups have moved to it', async () => {
  const { append, copy, read, run, admin } = await world();
  await run(admin.deleteQueue('q', { force: true }));
  await copy('a', 'b');
  await append('b', 'x2');
  await expect(copy('b', 'c')).rejects.toThrow('group g has not finished moving');
  expect(await read(['a', 'b'])).toEqual(['x2']);
  await copy('b', 'c');
  await append('c', 'x3');
  expect(await read(['c'])).toEqual(['x3']);
});

test.each(['earliest', 'latest'])(
  'a reset in both stores warns if it repeats events: %s',
  async (to) => {
    const { copy, run, admin, warnings } = await world();
    await copy('a', 'b');
    await run(
      admin.resetGroupOffsets(
        'g',
        ['a', 'b'].map((topic) => ({ topic, to })),
      ),
    );
    expect(warnings().join().includes('copied events twice')).toBe(to === 'earliest');
  },
);

test('a new group, and one that asks for the earliest event, get the copied events', async () => {
  const { copy, read, warnings } = await world();
  await copy('a', 'b');
  expect(await read(['b'], { group: 'new' })).toEqual(['x1']);
  expect(warnings().join()).not.toContain('repeats its events');
  expect(await read(['b'], { from: 'earliest' })).toEqual(['x1']);
  expect(warnings().join()).toContain('repeats its events');
});

test('deleting a copied store warns of the queues and groups that have not finished it', async () => {
  const { append, copy, read, work, run, admin } = await world();
  const warnings = async () =>
    (await run(deletionImpacts({ admin, nowMs: 0 }, ['a'], true))).map(({ text }) => text).join();
  await append('a', 'x2');
  await copy('a', 'b');
  expect(await warnings()).toMatch(/queue q has unfinished jobs in a.*group g has not finished a/);
  work();
  await read(['a']);
  expect(await warnings()).not.toContain('finished');
});

test("Kafka's OffsetFetch makes a group on both stores wait for the end of the copy", async () => {
  const { copy, join, pass, run, cluster } = await world();
  await copy('a', 'b', true);
  join(['a', 'b']);
  await pass(3_000);
  const { offsets } = await run(cluster.servers.node(1).server.broker.services.groups.shardOf('g'));
  expect(offsets.copies.beginForKafka('g', 'b')).toMatchObject({ name: 'UNSTABLE_OFFSET_COMMIT' });
  await copy('a', 'b');
  expect(offsets.copies.beginForKafka('g', 'b').toSorted()).toEqual([1e9, 1e9, 1e9 + 1]);
});

test('a copy is refused while a group of the source has offsets in the empty target', async () => {
  const { append, copy, read, run, admin } = await world();
  await run(admin.createEventStore('b', { partitionCount: 3 }));
  await read(['a', 'b']);
  await expect(copy('a', 'b')).rejects.toThrow('varve group delete-offsets g --topic b');
  const partitions = [0, 1, 2].map((partition) => ({ topic: 'b', partition }));
  await run(admin.deleteGroupOffsets('g', partitions));
  await copy('a', 'b');
  await append('b', 'x2');
  expect(await read(['a', 'b'])).toEqual(['x2']);
});
