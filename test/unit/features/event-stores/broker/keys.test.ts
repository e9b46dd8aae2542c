import { describe, expect, test, vi } from 'vitest';
import { partitionForKey } from '../../../../../src/base/codec/murmur2.ts';
import { KeyTables } from '../../../../../src/core/log/derived/keys/key-tables.ts';
import { item } from '../../../core/broker/broker-world.ts';
import { keyedBatch, makeBatch } from '../../../core/log/log-world.ts';
import { KeysWorld } from './keys-world.ts';

const SMALL = { 'log.key.index.memtable.entries': '4' };

describe('an append', () => {
  test('is stored only if its keys have the expected versions, of which 0 is one', async () => {
    const keys = await KeysWorld.open();
    expect(await keys.append(['a=1'], { a: 0 })).toBe('VERSION_CONFLICT a@none');
    expect(await keys.append(['a=1'], { a: null })).toBe('a@0');
    expect(await keys.append(['a=2'], { a: null })).toBe('VERSION_CONFLICT a@0');
    expect(await keys.append(['a=2', '=x', 'a=3'], { a: 0, '': null, c: null })).toBe('a@3 @2');
    expect(await keys.append(['c=1'], { c: null, a: 0, '': 2 })).toBe('VERSION_CONFLICT a@3');
    expect(await keys.read('a')).toBe('0:1 1:2 3:3 @3');
    expect(await keys.read('')).toBe('2:x @2');
    expect(await keys.read('c')).toBe('@none');
  });

  test('wins alone among many that expect one version, also while the index writes files', async () => {
    const keys = await KeysWorld.open('events', 1, SMALL);
    let version = null;
    for (let round = 0; round < 30; round++) {
      // These move the key's newest entry out of memory.
      await keys.append(['x=1', 'y=1', 'z=1', 'x=2']);
      if (round % 2 === 0) await keys.grpc.world.pass(200);
      const racing = [1, 2, 3, 4].map((writer) =>
        keys.sendAppend([`a=${writer}`, 'x=3', 'y=3', 'z=3'], { a: version }),
      );
      const outcomes = [];
      for (const id of racing) outcomes.push(await keys.respond(id));
      const winners = outcomes.filter(({ error }) => error === undefined);
      expect(winners).toHaveLength(1);
      version = winners[0].versions[0].version;
      expect(outcomes.flatMap(({ conflicts }) => conflicts.map((each) => each.version))).toEqual([
        version,
        version,
        version,
      ]);
    }
  });

  test('that is repeated gets its first result, whatever it expects and after a power cut', async () => {
    const before = await KeysWorld.open('events', 1, SMALL);
    expect(await before.append(['a=1', 'b=1', 'a=2'], { a: null }, { id: 'one' })).toBe('a@2 b@1');
    expect(await before.append(['a=3'], { a: 2 }, { id: 'two' })).toBe('a@3');
    expect(await before.append(['a=other'], { a: 3 }, { id: 'one' })).toBe('duplicate a@2 b@1');
    const { world } = before.grpc;
    await world.crashAndStart();
    const append = {
      topic: 'k',
      topicId: '',
      partition: 0,
      timeoutMs: 0,
      id: 'one',
      conditions: [],
    };
    const again = (key: string) =>
      world.run(
        world.useCases.appendToKeys({
          ...append,
          records: [{ key: Buffer.from(key), headers: [] }],
        }),
      );
    expect(await again('a')).toMatchObject({ duplicate: true, endOffset: 3 });
    expect(await again('b')).toMatchObject({ duplicate: false, endOffset: 5 });
  });

  test('does not look all its keys up again for each that has its id from another write', async () => {
    const keys = await KeysWorld.open();
    const records = Array.from({ length: 40 }, (_, at) => `k${at}=1`);
    for (const record of records) await keys.append([record], {}, { id: 'run' });
    using hashOfId = vi.spyOn(KeyTables.prototype, 'hashOfId');
    expect(await keys.append(['new=1', ...records], {}, { id: 'run' })).toMatch(/^new@40 /);
    expect(hashOfId.mock.calls.length).toBeLessThan(4 * records.length);
    const reordered = [...records, 'new=1'];
    expect(await keys.append(reordered, {}, { id: 'run' })).toMatch(/^duplicate new@40 /);
  });

  test('hears of a conflict or a repeat only when the record that it rests on is safe', async () => {
    const keys = await KeysWorld.open();
    await keys.append(['b=1']);
    keys.grpc.world.stallDisk(1_000);
    const first = keys.sendAppend(['a=1'], { a: null }, { id: 'one' });
    await keys.grpc.world.pass(50);
    const waiting = [
      first,
      keys.sendAppend(['a=2'], { a: null }),
      keys.sendAppend(['a=1'], { a: null }, { id: 'one' }),
    ];
    expect(await keys.read('a')).toBe('@none');
    await keys.grpc.world.pass(500);
    expect(waiting.map((id) => keys.responseTo(id))).toEqual([undefined, undefined, undefined]);
    expect(await keys.appended(waiting[1])).toBe('VERSION_CONFLICT a@1');
    expect(await keys.appended(waiting[2])).toBe('duplicate a@1');
  });

  test('is refused with the reason if it cannot be right', async () => {
    const keys = await KeysWorld.open();
    expect(await keys.append([])).toContain('has no record');
    expect(await keys.append(['a=1'], { a: -1 })).toContain('-1 is not a version');
    expect(await keys.append(['a=1'], {}, { id: 'x'.repeat(257) })).toContain('at most 256 bytes');
    expect(await keys.append(['a=1'], {}, { topic: 't' })).toContain('topic t has no key index');
    expect(await keys.append(['a=1'], {}, { topicId: 'A'.repeat(22) })).toContain(
      'INCONSISTENT_TOPIC_ID',
    );
    expect(await keys.append(['a=1', `a=${'x'.repeat(1 << 20)}`])).toContain('MESSAGE_TOO_LARGE');
    expect(await keys.read('a')).toBe('@none');
  });
});

describe('a read', () => {
  test('goes either way, between offsets and in pages', async () => {
    const keys = await KeysWorld.open('events', 1, SMALL);
    for (let at = 0; at < 6; at++) await keys.append([`a=${at}`, 'b=x'], {}, { id: `${at}` });
    await keys.grpc.world.pass(300);
    expect(await keys.read('a', { limit: 2 })).toBe('0:0 2:1 … @10');
    expect(await keys.read('a', { after: 0, before: 6 })).toBe('2:1 4:2 @10');
    expect(await keys.read('a', { backwards: true, limit: 2 })).toBe('10:5 8:4 … @10');
    expect(await keys.read('a', { backwards: true, before: 4, limit: 2 })).toBe('2:1 0:0 @10');
    expect(await keys.read('a', { after: 10 })).toBe('@10');
    expect((await keys.respond(keys.sendRead('a', { appendId: '2' }))).appendVersion).toBe(4);
    expect(
      (await keys.respond(keys.sendRead('a', { appendId: '6' }))).appendVersion,
    ).toBeUndefined();
    expect(await keys.read('a', { after: -1 })).toContain('must not be below 0');
  });

  test('ends after about a megabyte', async () => {
    const keys = await KeysWorld.open();
    for (let at = 0; at < 3; at++) await keys.append([`a=${'x'.repeat(600_000)}`]);
    const { records, more, version } = await keys.respond(keys.sendRead('a'));
    expect([records.length, more, version]).toEqual([2, true, 2]);
  });

  test('waits for its own key, until its time is up or the broker stops', async () => {
    const keys = await KeysWorld.open();
    await keys.append(['a=1']);
    const waiting = keys.sendRead('a', { after: 0, maxWaitMs: 20_000 });
    await keys.append(['b=1']);
    expect(await keys.read('a', { after: 0, maxWaitMs: 500 })).toBe('@0');
    expect(keys.responseTo(waiting)).toBeUndefined();
    await keys.append(['a=2']);
    await keys.grpc.world.pass(20);
    expect(keys.responseTo(waiting)).toMatchObject({ records: [{ offset: 2 }] });
    const last = keys.sendRead('a', { after: 2, maxWaitMs: 20_000 });
    await keys.grpc.world.pass(20);
    keys.grpc.world.broker.stop();
    await keys.grpc.world.pass(20);
    expect(keys.responseTo(last).error.name).toBe('NOT_LEADER_OR_FOLLOWER');
  });
});

test('a table has the newest value of a key, and a deleted key has no version', async () => {
  const keys = await KeysWorld.open('table');
  await keys.append(['a=1']);
  expect(await keys.append(['a=2'], { a: 0 })).toBe('a@1');
  expect(await keys.read('a')).toBe('1:2 @1');
  expect(await keys.read('a', { after: 1 })).toBe('@1');
  const watching = keys.sendRead('a', { after: 1, maxWaitMs: 20_000 });
  expect(await keys.append(['a'], { a: 1 })).toBe('a@none');
  await keys.grpc.world.pass(20);
  expect(keys.responseTo(watching)).toMatchObject({ records: [], version: undefined });
  expect(await keys.append(['a=3'], { a: 2 })).toBe('VERSION_CONFLICT a@none');
  expect(await keys.append(['a=3'], { a: null })).toBe('a@3');
});

test('plain producers may write, with keys that are in their own partitions', async () => {
  const keys = await KeysWorld.open('events', 3);
  const { world } = keys.grpc;
  const partition = partitionForKey(Buffer.from('a'), 3);
  const batch = () => keyedBatch([['a', '1']], { compression: 1 });
  const results = await world.produce([
    item('k', partition, batch()),
    item('k', (partition + 1) % 3, batch()),
    item('k', partition, makeBatch()),
  ]);
  expect(results.map(({ error }) => error.name)).toEqual([
    'NONE',
    'INVALID_RECORD',
    'INVALID_RECORD',
  ]);
  expect(results[1].detail).toContain('partitioner=murmur2_random');
  expect(results[2].detail).toContain('has no key');
  expect(await keys.append(['a=2'], { a: null }, { partition })).toBe('VERSION_CONFLICT a@0');
  expect(await keys.append(['a=2'], {}, { partition: (partition + 1) % 3 })).toContain(
    'INVALID_RECORD',
  );
});

test('nothing deletes a part of a history, or moves its keys', async () => {
  const keys = await KeysWorld.open('events', -1, {
    'log.retention.ms': '1000',
    'log.retention.check.interval.ms': '1000',
    'num.partitions': '5',
  });
  const { world } = keys.grpc;
  const { useCases } = world;
  expect(useCases.findTopic('k').partitions).toHaveLength(1);
  await keys.append(['a=1']);
  await world.pass(5_000);
  expect(await keys.read('a')).toBe('0:1 @0');
  expect((await world.run(useCases.deleteRecords('k', 0, 1))).detail).toContain(
    'a part of a history',
  );
  const [grown] = await world.run(useCases.createPartitions([{ name: 'k', totalCount: 2 }], false));
  expect(grown.error.detail).toContain('its keys would move');
  const alter = async (name, set, unset = []) =>
    (await world.run(useCases.alterTopicConfigs([{ name, set, unset }], false)))[0].error?.detail;
  expect(await alter('k', { 'retention.ms': '1d' })).toContain('needs retention.ms=-1');
  expect(await alter('k', { 'retention.bytes': '1' })).toContain('needs retention.bytes=-1');
  expect(await alter('k', {}, ['retention.ms', 'retention.bytes'])).toBeUndefined();
  await world.pass(5_000);
  expect(await keys.read('a')).toBe('0:1 @0');
  expect(await alter('k', { 'cleanup.policy': 'compact' })).toContain(
    'needs cleanup.policy=delete',
  );
  expect(await alter('k', {}, ['key.index'])).toContain('cannot change');
  expect(await alter('t', { 'key.index': 'events' })).toContain(
    'cannot change from none to events',
  );
  expect(await alter('k', { 'segment.bytes': '1MiB', 'retention.ms': '-1' })).toBeUndefined();
  await expect(
    world.createTopic('l', 1, { 'key.index': 'table', 'min.compaction.lag.ms': '0' }),
  ).rejects.toThrow('600000 or more');
  await expect(
    world.createTopic('l', 1, { 'key.index': 'events', durability: 'replicated' }),
  ).rejects.toThrow('needs durability=durable');
});
