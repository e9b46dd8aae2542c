import { expect, onTestFinished, test, vi } from 'vitest';
import { Compression } from '../../../../../src/base/codec/compression.ts';
import { headerText } from '../../../../../src/client/main.ts';
import { BatchBuilder } from '../../../../../src/core/records/batch-builder.ts';
import { RecordCursor } from '../../../../../src/core/records/record-cursor.ts';
import { withPrincipals } from '../../../../../src/features/event-stores/broker/principals.ts';
import { clientWorld } from '../../../../support/client-world.ts';
import { storeActions } from '../../../../support/copy-world.ts';
import { atLevel, upgrade } from '../../../../support/older-level.ts';
import { securedWorld } from '../../../../support/secured-world.ts';
import { bytes, gatewayWorld } from '../../../api/gateway/gateway-world.ts';
import { backupWorld } from '../../backup/backup-world.ts';

const ON = { 'principal.header': 'true' };
const PLAIN = { 'allowed.writes': 'all' };
const FORGED = { 'varve-principal': 'User:eve' };
const ANY = { expected: 'any', headers: FORGED };
const WRITER = { producer: ['s', 's.snapshots', 't'], consumer: ['s', 't'] };

/** All principals that each record of a topic names. */
async function writersIn({ run }, client, topic = 's'): Promise<string[]> {
  const records = await run(Array.fromAsync(client.consumer({ topics: [topic], until: 'end' })));
  return records.map(({ headers }) =>
    headers
      .filter(({ key }) => key === 'varve-principal')
      .map(({ value }) => `${Buffer.from(value)}`)
      .join(),
  );
}

async function storeWorld(configs) {
  const world = await securedWorld();
  await world.run(world.admin.createEventStore('s', { configs }));
  const ann = await world.user('ann', WRITER);
  return { ...world, ann, writers: (topic?) => writersIn(world, world.root, topic) };
}

test('each record of an append names its writer, whatever that claims', async () => {
  const { ann, root, admin, run, writers } = await storeWorld(ON);
  const store = ann.eventStore('s');
  await run(store.append('k', ['a', 'b'], { ...ANY, id: 'once' }));
  await run(root.eventStore('s').append('k', ['a', 'b'], { ...ANY, id: 'once' }));
  await run(root.eventStore('s').append('k', ['c'], ANY));
  const sent = { topic: 's', key: 'k', value: 'd', headers: FORGED, deduplicationId: 'd' };
  await run(ann.producer().send(sent));
  await run(store.erase('other'));
  expect(await writers()).toEqual(['ann', 'ann', 'root', 'ann', 'ann'].map((id) => `User:${id}`));
  await run(admin.createTable('t', { configs: ON }));
  await run(ann.table('t').put('k', 'v', { headers: FORGED }));
  await run(root.table('t').delete('k'));
  expect(await writers('t')).toEqual(['User:ann', 'User:root']);
});

test('a command leaves the state that a load gives, also if `apply` reads the writer', async () => {
  const { ann, run } = await storeWorld(ON);
  const entity = () =>
    ann.eventStore('s').entity({
      initial: [],
      apply: (all, _, { headers }) => [...all, headers],
    });
  const { state } = await run(entity().handle('k', () => ['a', 'b'], { headers: FORGED }));
  expect(headerText({ headers: state[1] }, 'varve-principal')).toBe('User:ann');
  expect(state).toEqual((await run(entity().load('k'))).state);
});

test('nobody can plant a principal before the setting is on, unless it may change settings', async () => {
  const { ann, root, admin, run, writers } = await storeWorld(PLAIN);
  const record = { topic: 's', key: 'k', value: 'v', headers: FORGED };
  await run(ann.eventStore('s').append('k', ['a'], ANY));
  await run(ann.producer({ compression: 'gzip' }).send(record));
  await run(root.producer().send(record));
  // A service that declares the setting turns it on.
  await run(admin.createEventStore('s', { configs: ON }));
  await run(root.producer().send(record));
  expect(await writers()).toEqual(['', '', 'User:eve', 'User:root']);
});

test.each([
  ['none', 'producer'],
  ['lz4', 'producer'],
  ['gzip', 'zstd'],
])('a producer with %s is named, in a topic that stores %s', async (compression, type) => {
  const limits = { 'compression.type': type, 'max.message.bytes': 2_000 };
  const { ann, root, run, writers } = await storeWorld({ ...ON, ...PLAIN, ...limits });
  // They fit into one batch only without the header.
  const values = Array.from({ length: 80 }, (_, at) => `${at}`);
  const headers = (value) => ({ n: value, ...(value === '7' && FORGED) });
  const records = values.map((value) => ({ topic: 's', key: 'k', value, headers: headers(value) }));
  await run(ann.producer({ compression }).sendBatch(records));
  expect(await writers()).toEqual(values.map(() => 'User:ann'));
  const events = await run(Array.fromAsync(root.eventStore('s', { value: 'string' }).read('k')));
  expect(events.map((event) => [event.value, headerText(event, 'n')])).toEqual(
    values.map((value) => [value, value]),
  );
});

test('a damaged batch gets no new checksum, and a small one does not grow without limit', () => {
  const config = { hasPrincipalHeader: true, keyIndex: 'events', maxMessageBytes: 10_000 };
  const log = { config: { ...config, messageTimestampType: 'LogAppendTime' } };
  const errorOf = (count: number, change = (_batch) => {}) => {
    const builder = new BatchBuilder({
      compression: count > 1 ? Compression.gzip : Compression.none,
    });
    for (let at = 0; at < count; at++)
      builder.append({ key: bytes('k'), value: bytes('value'), timestampMs: 1 });
    const batch = builder.build();
    change(batch);
    return withPrincipals(log, batch, { principal: 'User:ann' }).error?.name;
  };
  expect(errorOf(1)).toBeUndefined();
  expect(errorOf(1, (batch) => batch[batch.length - 2]++)).toBe('CORRUPT_MESSAGE');
  expect(errorOf(500)).toBe('MESSAGE_TOO_LARGE');
});

test.each([
  ['a table that refuses producers', 'createTable', {}, 'POLICY_VIOLATION'],
  ['a store that refuses producers', 'createEventStore', {}, 'POLICY_VIOLATION'],
  ['a store that names writers', 'createEventStore', { ...ON, ...PLAIN }, 'MESSAGE_TOO_LARGE'],
  ['a store that takes the record', 'createEventStore', PLAIN, undefined],
])('%s decodes no flood of compressed headers', async (_, create, configs, code) => {
  const { admin, user, run } = await securedWorld();
  await run(admin[create]('s', { configs: { ...configs, 'max.message.bytes': 10_000 } }));
  const producer = (await user('ann', WRITER)).producer({ compression: 'gzip' });
  const decoded = vi.spyOn(RecordCursor.prototype, 'headers', 'get');
  onTestFinished(() => decoded.mockRestore());
  const headers = Array(50_000).fill({ key: 'h', value: null });
  const sent = producer.send({ topic: 's', key: 'k', value: null, headers });
  expect((await run(sent.catch((error) => error))).code).toBe(code);
  expect(Math.max(0, ...decoded.mock.results.map(({ value }) => value.length))).toBe(0);
});

test('`Send` leaves room for a long principal in its batches', async () => {
  const world = await gatewayWorld();
  const { admin, run, ask, root } = world;
  const configs = { ...ON, ...PLAIN, 'max.message.bytes': 5_000 };
  await run(admin.createEventStore('s', { configs }));
  const user = 'billing-service-in-production';
  await world.user(user, WRITER);
  const records = Array(120).fill({ key: bytes('k'), value: bytes('v') });
  const { nextId: id } = await ask('send', { user, topic: 's', records: [] });
  for (const call of [{}, { id }, { id }])
    await ask('send', { user, topic: 's', records, ...call });
  expect(await writersIn(world, root)).toEqual(Array(240).fill(`User:${user}`));
});

test('the calls of the gateway name their caller, at whichever node they arrive', async () => {
  const world = await gatewayWorld();
  const { admin, run, ask, root } = world;
  await run(admin.createEventStore('s', { configs: { ...ON, ...PLAIN } }));
  await world.user('ann', WRITER);
  await world.user('bob', WRITER);
  const record = { key: bytes('k'), headers: [{ key: 'varve-principal', value: bytes('eve') }] };
  const expected = [];
  for (const node of [1, 2, 3])
    for (const user of ['ann', 'bob']) {
      const call = { node, user, topic: 's' };
      const change = { ...record, values: [bytes('v')], expectedVersion: -2 };
      await ask('append', { ...call, ...change, id: `${node}${user}` });
      await ask('send', { ...call, records: [{ ...record, value: bytes('v') }] });
      expected.push(`User:${user}`, `User:${user}`);
    }
  expect(await writersIn(world, root)).toEqual(expected);
});

test('a copy keeps the writers and the setting', async () => {
  const world = await storeWorld(ON);
  const { ann, root, run, writers } = world;
  await run(ann.eventStore('s').append('k', ['a'], ANY));
  await storeActions({ ...world, client: root }).copy('s', 'copy');
  await run(root.eventStore('copy').append('k', ['b'], ANY));
  expect(await writers('copy')).toEqual(['User:ann', 'User:root']);
});

test('a restore keeps the writers and the setting', async () => {
  const world = await backupWorld();
  const { run, admin, client } = world;
  await run(admin.createEventStore('s', { configs: PLAIN }));
  await run(client.producer().send({ topic: 's', key: 'k', value: 'v', headers: FORGED }));
  await run(admin.alterConfigs([{ name: 's', set: ON }]));
  await world.backUp();
  await world.restore({ topic: 's', as: 'back' });
  await run(client.eventStore('back').append('k', ['b'], ANY));
  expect(await writersIn(world, client, 'back')).toEqual(['User:eve', 'User:ANONYMOUS']);
});

test('the setting needs a store or table, and a finished upgrade', async () => {
  const world = await atLevel(8, () => clientWorld());
  const { run, failure, client } = world;
  const admin = client.admin();
  const turnOn = () => admin.alterConfigs([{ name: 's', set: ON }]);
  await run(admin.createEventStore('s'));
  for (const call of [turnOn, () => admin.createTable('t', { configs: ON })])
    expect((await failure(call())).message).toContain('varve cluster upgrade');
  await upgrade(world);
  await run(turnOn());
  for (const value of ['true', 'TRUE']) {
    const plain = admin.createTopic({ name: 'plain', configs: { 'principal.header': value } });
    expect((await failure(plain)).message).toContain('needs an event store or a table');
  }
});
