import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { outcomesOf } from '../../../../src/client/admin/failed-items.ts';
import { KeyIndex } from '../../../../src/core/log/derived/keys/key-index.ts';
import { anotherClient, brokerWorld } from '../../../support/client-world.ts';

const WINDOW = 'deduplication.window.ms';
const TEXT = { key: 'string', value: 'string' } as const;
const PROMISED = { serialize: async (text: string) => Buffer.from(text), deserialize: String };
const plain = (value: string, key = 'k') => ({ topic: 'd', key, value });
const once = (value: string, key = 'k') => ({ ...plain(value, key), deduplicationId: value });
const withHeader = (id: string) => ({ ...plain(`header ${id}`), headers: { 'varve-id': id } });

async function open(options = {}, configs: object = { [WINDOW]: '20s' }) {
  const world = await brokerWorld();
  const client = await anotherClient(world);
  const admin = client.admin();
  await world.run(admin.createTopic({ name: 'd', partitionCount: 1, configs }));
  const producer = client.producer({ ...TEXT, ...options });
  return {
    ...world,
    client,
    admin,
    producer,
    send: (record) => world.run(producer.send(record)),
    values: async () =>
      (
        await world.run(
          Array.fromAsync(
            client.consumer({ ...TEXT, topics: ['d'], from: 'earliest', until: 'end' }),
          ),
        )
      ).map(({ value }) => value),
    alter: async (set, unset = []) =>
      (await world.run(outcomesOf(admin.alterConfigs([{ name: 'd', set, unset }]))))[0].error
        ?.message,
    settings: async () =>
      Object.fromEntries(
        (await world.run(admin.describeConfigs(['d'])))[0].entries.map(({ name, value }) => [
          name,
          value,
        ]),
      ),
  };
}

describe('an id', () => {
  test('counts within its key and its window, which repeats do not extend', async () => {
    const { send, pass, values } = await open();
    const first = await send(once('a'));
    expect(first).toMatchObject({ offset: 0, duplicate: false });
    expect(await send(once('a', 'other'))).toMatchObject({ offset: 1, duplicate: false });
    await pass(19_000);
    expect(await send({ ...once('a'), value: 'changed' })).toEqual({ ...first, duplicate: true });
    await pass(1_100);
    expect([await send(once('a')), await send(once('a'))]).toMatchObject([
      { offset: 2, duplicate: false },
      { offset: 2, duplicate: true },
    ]);
    expect(await send(plain('b'))).not.toHaveProperty('duplicate');
    expect(await values()).toEqual(['a', 'a', 'a', 'b']);
  });

  test('is stored once by racing producers, also when it has just expired', async () => {
    const { client, run, pass, values } = await open();
    for (const count of [1, 2]) {
      const all = await run(
        Promise.all([1, 2, 3, 4].map(() => client.producer(TEXT).send(once('a')))),
      );
      expect(all.filter(({ duplicate }) => !duplicate)).toHaveLength(1);
      expect(await values()).toHaveLength(count);
      await pass(21_000);
    }
  });

  test('counts in the header of a plain record, but not in a transaction, which hides no other', async () => {
    const { client, producer, send, run, values } = await open();
    await send(withHeader('a'));
    const during = [];
    const aborted = client.producer({ ...TEXT, transactionalId: 'x' }).transaction(async (tx) => {
      await tx.sendBatch(['a', 'b', 'c'].map(withHeader));
      during.push(...(await producer.sendBatch([once('b'), once('b')])));
      throw new Error('abort');
    });
    await expect(run(aborted)).rejects.toThrow('abort');
    expect(during).toMatchObject([{ duplicate: false }, { duplicate: true }]);
    expect(await send(once('a'))).toMatchObject({ offset: 0, duplicate: true });
    expect(await send(once('c'))).toMatchObject({ duplicate: false });
    expect(await values()).toEqual(['header a', 'b', 'c']);
  });

  test('waits for an index that is loading', async () => {
    const { send, producer, pass, run, values } = await open();
    await send(once('a'));
    const loading = vi.spyOn(KeyIndex.prototype, 'current', 'get').mockReturnValue(undefined);
    onTestFinished(() => loading.mockRestore());
    const sent = producer.sendBatch([once('a'), once('b', 'other')]);
    await pass(3_000);
    expect(await values()).toEqual(['a']);
    loading.mockRestore();
    expect(await run(sent)).toMatchObject([{ duplicate: true }, { duplicate: false }]);
  });

  test('is free if its record was refused, or its topic created again', async () => {
    const { send, run, admin } = await open();
    await expect(send({ ...once('a'), value: 'x'.repeat(1_100_000) })).rejects.toMatchObject({
      code: 'MESSAGE_TOO_LARGE',
    });
    expect(await send(once('a'))).toMatchObject({ duplicate: false });
    await run(admin.deleteTopic('d'));
    await run(admin.createTopic({ name: 'd', configs: { [WINDOW]: '1h' } }));
    expect(await send(once('a'))).toMatchObject({ duplicate: false });
  });

  test('is the id of an append in an event store', async () => {
    const { send, run, client } = await open(
      {},
      { 'key.index': 'events', 'allowed.writes': 'all' },
    );
    await run(client.eventStore('d', TEXT).append('k', ['a'], { expected: 'none', id: 'a' }));
    expect(await send(once('a'))).toMatchObject({ offset: 0, duplicate: true });
    expect(await send(once('b'))).toMatchObject({ offset: 1, duplicate: false });
  });

  test('is refused where it could not work', async () => {
    const { send, run, client, producer, values, alter } = await open();
    for (const [fields, message] of [
      [{ key: null }, 'needs a key'],
      [{ partition: 0 }, 'leave `partition` out'],
      [{ timestampMs: 1 }, 'leave `timestampMs` out'],
      ...['', 'é'.repeat(129), '\ud800', 7, null].map((deduplicationId) => [
        { deduplicationId },
        'a deduplication id',
      ]),
    ])
      await expect(send({ ...once('a'), ...fields })).rejects.toThrow(message);
    for (const [call, message] of [
      [() => producer.schedule({ ...once('a'), delayMs: 1 }), 'a scheduled record takes no'],
      [() => client.producer({ ...TEXT, partitioner: () => 0 }).send(once('a')), '`partitioner`'],
      [() => client.requester('q', TEXT).request(once('a')), 'no reply'],
      [
        () =>
          client
            .producer({ ...TEXT, transactionalId: 'x' })
            .transaction((tx) => tx.send(once('a'))),
        'part of a transaction',
      ],
    ])
      await expect(run(call())).rejects.toThrow(message);
    for (const index of ['lookup', 'none']) {
      await alter({ 'key.index': index }, [WINDOW]);
      await expect(send(once('a'))).rejects.toThrow('topic d takes no deduplication ids');
    }
    expect(await values()).toEqual([]);
  });
});

describe('a producer', () => {
  test.each([{}, { bufferBytes: 1024 }, { lingerMs: 500 }, { value: PROMISED }])(
    'keeps the order of a key with and without ids, and sends all before it closes: %o',
    async (options) => {
      const { producer, client, run, values } = await open(options);
      const records = Array.from({ length: 60 }, (_, at) =>
        (at % 12 === 8 || at % 12 === 9 ? once : plain)(`${at}`.padEnd(200)),
      );
      const sent = producer.sendBatch(records);
      await run(producer.close());
      await run(sent);
      expect(await values()).toEqual(records.map(({ value }) => value));
      const last = client.producer(TEXT).sendBatch([once('x'), once('y'), plain('z')]);
      await run(client.close());
      expect(await last).toHaveLength(3);
    },
  );

  test('keeps the order of plain records when one of them waits for its key', async () => {
    const { producer, run, values } = await open();
    await run(producer.sendBatch([once('a'), once('b'), plain('c'), plain('d', 'other')]));
    expect(await values()).toEqual(['a', 'b', 'c', 'd']);
  });

  test('sends its queued batches before a record with an id', async () => {
    const { producer, send, run, values } = await open({ batchBytes: 1024, maxInFlight: 1 });
    await send(plain('a'));
    const queued = Array(10).fill(plain('b'.repeat(5_000)));
    await run(producer.sendBatch([...queued, once('c')]));
    expect((await values()).indexOf('c')).toBe(11);
  });

  test('sends the first record with an id after plain ones of its key that wait for space', async () => {
    const { producer, send, run, values } = await open({ bufferBytes: 1024 });
    await send(plain('a'));
    await run(producer.sendBatch([...Array(10).fill(plain('b'.repeat(700))), once('c')]));
    expect((await values()).indexOf('c')).toBe(11);
  });

  test('lets many records with ids share one wait for its queued batches', async () => {
    const { producer, send, run } = await open({ batchBytes: 1024, maxInFlight: 1 });
    await send(plain('a'));
    const waits = vi.spyOn(Promise, 'allSettled');
    onTestFinished(() => waits.mockRestore());
    for (const id of ['x', 'y']) {
      const queued = Array(10).fill(plain('b'.repeat(5_000)));
      const ids = Array.from({ length: 50 }, (_, key) => once(id, `${key}`));
      const offsets = (await run(producer.sendBatch([...queued, ...ids]))).map(
        ({ offset }) => offset,
      );
      expect(Math.min(...offsets.slice(10))).toBe(offsets[9] + 1);
    }
    expect(waits.mock.calls.length).toBeLessThan(50);
  });

  test('does not send a record that was aborted while it waited', async () => {
    const { producer, send, values } = await open();
    const abort = new AbortController();
    void producer.send(once('a'));
    const aborted = producer.sendBatch([once('b'), plain('c')], { signal: abort.signal });
    abort.abort(new Error('enough'));
    await expect(aborted).rejects.toThrow('enough');
    await send(once('d'));
    expect(await values()).toEqual(['a', 'd']);
  });

  test('that knows too few partitions still finds the duplicates', async () => {
    const world = await open({}, {});
    const { send, run, producer } = world;
    await send(plain('a'));
    const other = await anotherClient(world);
    await run(other.admin().createPartitions([{ name: 'd', totalCount: 4 }]));
    await world.alter({ [WINDOW]: '1h' });
    const records = [...'abcdef'].map((key) => once(key, key));
    const first = await run(other.producer(TEXT).sendBatch(records));
    expect(await run(producer.sendBatch(records))).toEqual(
      first.map((each) => ({ ...each, duplicate: true })),
    );
  });
});

describe('the window', () => {
  test('implies settings, which go with it', async () => {
    const { alter, settings } = await open({}, {});
    const before = await settings();
    await alter({ [WINDOW]: '30d' });
    expect(await settings()).toEqual({
      ...before,
      [WINDOW]: '2592000000',
      'retention.ms': '2592000000',
      'key.index': 'lookup',
      'message.timestamp.type': 'LogAppendTime',
    });
    await alter({}, [WINDOW]);
    expect(await settings()).toEqual(before);
  });

  test('refuses what would lose ids', async () => {
    const { alter, run, admin } = await open();
    for (const [key, value] of Object.entries({
      'key.index': 'none',
      'message.timestamp.type': 'CreateTime',
      'unclean.leader.election.enable': 'true',
      'cleanup.policy': 'compact,delete',
      'retention.ms': '19s',
    })) {
      expect(await alter({ [key]: value })).toContain(`needs ${key}=`);
      await expect(
        run(admin.createTopic({ name: 'e', configs: { [WINDOW]: '20s', [key]: value } })),
      ).rejects.toThrow(`needs ${key}=`);
    }
    await expect(run(admin.createTable('e', { configs: { [WINDOW]: '1h' } }))).rejects.toThrow(
      'take ids without',
    );
    const [{ error }] = await run(
      outcomesOf(admin.createPartitions([{ name: 'd', totalCount: 2 }])),
    );
    expect(error.message).toContain('away from their ids');
  });
});
