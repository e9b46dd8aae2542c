import { expect, test } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { anotherClient, clientWorld } from '../../../support/client-world.ts';
import { hostOf } from '../../../support/server-cluster.ts';
import { keysWorld } from './keys-world.ts';

const ANY = { expected: 'any' };
const listing = {
  initial: [],
  apply: (list, event) => void list.push(event),
  snapshots: { every: 2, schema: 1 },
};

async function open() {
  const world = await keysWorld();
  const snapshots = world.client.table('e.snapshots', { value: 'string' });
  const snapshot = async () => (await world.run(snapshots.get('k'))).value;
  const pass = (ms) => world.run(new Promise((resolve) => world.env.timers.after(ms, resolve)));
  return { ...world, snapshot, pass };
}

test('an erased key has no events, no cached state and no snapshot, and begins again', async () => {
  const world = await open();
  const { store, run, values } = world;
  const entity = store.entity(listing);
  await run(entity.handle('k', () => ['secret', 'secret']));
  await run(store.append('other', ['stays'], ANY));
  await world.pass(100);
  expect(await world.snapshot()).toContain('secret');
  const subscription = store.subscribe('k', { after: 1, onErase() {} });
  const next = subscription.next();
  const eraser = (await anotherClient(world)).eventStore('e', { value: 'json' });
  await expect(run(eraser.erase('k', { expected: 0 }))).rejects.toMatchObject({
    code: 'VERSION_CONFLICT',
  });
  const { version } = await run(eraser.erase('k'));
  expect(await world.snapshot()).toBe('{}');
  expect([await values(store.read('k')), await values(store.read('other'))]).toEqual([
    [],
    ['stays'],
  ]);
  expect(await run(entity.load('k'))).toEqual({ state: [], version });
  expect((await run(entity.handle('k', (list) => [list.length]))).state).toEqual([0]);
  expect((await run(next)).value).toMatchObject({ value: 0, offset: version + 1 });
  expect((await run(eraser.entity(listing).load('k'))).state).toEqual([0]);
  expect(world.warnings()).toEqual([]);
});

test('a state that was read before an erasure is not saved after it', async () => {
  const world = await open();
  const { store, run } = world;
  await run(store.append('k', ['secret', 'secret'], ANY));
  let erased: unknown;
  // The load has its events, and waits for this schema.
  const validate = async (value) => {
    erased ??= store.erase('k');
    await erased;
    return { value };
  };
  const slow = world.client.eventStore('e', {
    value: { '~standard': { version: 1, vendor: 'test', validate } },
  });
  expect((await run(slow.entity(listing).load('k'))).state).toEqual(['secret', 'secret']);
  await world.pass(200);
  expect(await world.snapshot()).toBe('{}');
});

test('a snapshot that is on its way during an erasure is not stored', async () => {
  const world = await open();
  const { store, run, wire } = world;
  await run(store.append('k', ['secret', 'secret'], ANY));
  let refusals = 0;
  wire.onAppend = ({ appends }) =>
    appends[0].records[0].value?.length > 50 && ++refusals
      ? { error: Errors.KEY_INDEX_LOADING }
      : 'answer';
  await run(store.entity(listing).load('k'));
  await world.pass(50);
  expect(refusals).toBeGreaterThan(0);
  await run((await anotherClient(world)).eventStore('e').erase('k'));
  wire.onAppend = () => 'answer';
  await world.pass(5_000);
  expect([await world.snapshot(), world.warnings()]).toEqual(['{}', []]);
});

test('a store without snapshots erases, too', async () => {
  const { client, run, values } = await open();
  await run(client.admin().createEventStore('plain'));
  const store = client.eventStore('plain', { value: 'json' });
  await run(store.append('k', [1], ANY));
  expect((await run(store.erase('k'))).version).toBe(1);
  expect(await values(store.read('k'))).toEqual([]);
});

test('a topic of another kind with the name of the snapshots is left alone', async () => {
  const { client, cluster, run } = await open();
  await run(client.admin().createEventStore('plain'));
  await cluster.addTopic('plain.snapshots');
  await run(client.eventStore('plain').erase('k'));
  expect(await cluster.values('plain.snapshots')).toEqual([]);
});

test('an erasure reaches the snapshot through a broker that does not know its table', async () => {
  const world = await clientWorld({ nodes: 2 });
  const { client, cluster, run, pass } = world;
  await run(client.admin().createEventStore('e', { replicationFactor: 1 }));
  await cluster.move('e', 0, 1);
  const misled = await anotherClient(world, { brokers: [cluster.addresses[1]] });
  const eraser = misled.eventStore('e', { value: 'json' });
  await run(eraser.append('k', ['secret', 'secret'], ANY));
  cluster.servers.wires.cut(hostOf(1), hostOf(2));
  await pass(20_000);
  await run(client.admin().createEventStore('e', { replicationFactor: 1, snapshots: true }));
  await run(client.eventStore('e', { value: 'json' }).entity(listing).load('k'));
  await pass(100);
  const snapshots = client.table('e.snapshots', { value: 'string' });
  expect((await run(snapshots.get('k'))).value).toContain('secret');
  const [{ error }] = await run(misled.admin().describeConfigs(['e.snapshots']));
  expect(error?.code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  await run(eraser.erase('k'));
  expect((await run(snapshots.get('k'))).value).toBe('{}');
});

test.each([
  ['the answer to its marker is lost', 'e', 'drop after'],
  ['its snapshot cannot be emptied', 'e.snapshots', { error: Errors.KEY_INDEX_LOADING }],
])('an erasure says how to finish it when %s', async (_, topic, fault) => {
  const world = await open();
  const { store, run, wire, failure } = world;
  await run(store.entity(listing).handle('k', () => ['secret', 'secret']));
  await world.pass(100);
  wire.onAppend = ({ appends }) => (appends[0].topic === topic ? fault : 'answer');
  expect(await failure(store.erase('k', { expected: 1, timeoutMs: 500 }))).toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    message: expect.stringMatching(/call `erase` again, without `expected`$/),
  });
  wire.onAppend = () => 'answer';
  await run(store.erase('k'));
  expect(await world.snapshot()).toBe('{}');
});

test('snapshots are erased as soon as their events, and that time returns to a day if it is unset', async () => {
  const { client, run } = await open();
  const admin = client.admin();
  const LAG = 'max.compaction.lag.ms';
  await run(admin.createEventStore('soon', { snapshots: true, configs: { [LAG]: '3600000' } }));
  const [{ entries }] = await run(admin.describeConfigs(['soon.snapshots']));
  expect(entries.find(({ name }) => name === LAG).value).toBe('3600000');
  for (const name of ['soon', 'soon.snapshots']) {
    await run(admin.alterConfigs([{ name, unset: [LAG] }]));
    const [reset] = await run(admin.describeConfigs([name], { keys: [LAG] }));
    expect(reset.entries[0].value).toBe('86400000');
  }
});

test('a subscriber without `onErase` fails if events that it has got are erased', async () => {
  const { store, run, failure } = await open();
  await run(store.append('k', ['old'], ANY));
  const subscription = store.subscribe('k');
  await run(subscription.next());
  await run(store.erase('k'));
  await run(store.append('k', ['new'], ANY));
  expect(await failure(subscription.next())).toMatchObject({
    code: 'VERSION_CONFLICT',
    message: expect.stringContaining('`onErase`'),
  });
  expect((await run(store.subscribe('k').next())).value).toMatchObject({ value: 'new' });
});
