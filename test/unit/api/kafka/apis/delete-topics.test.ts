import { expect, test } from 'vitest';
import { topicByName } from '../../../../../src/core/metadata/image.ts';
import { ConnectionWorld } from '../connection-world.ts';

const open = (settings: { [key: string]: string } = {}) =>
  ConnectionWorld.open(settings, async (world) => {
    for (const name of ['a', 'b', 'c', 'd', 'e', 'f']) await world.createTopic(name);
  });

const NO_ID = new Uint8Array(16);

test('every version deletes by name', async () => {
  const world = await open();
  for (let version = 1; version <= 6; version++) {
    const name = 'abcdef'[version - 1]!;
    const response = await world.ask('DeleteTopics', version, {
      topics: [{ name, topicId: NO_ID }],
      topicNames: [name],
      timeoutMs: 1000,
    });
    expect(response['responses']).toMatchObject([{ name, errorCode: 0 }]);
    expect(topicByName(world.world.broker.image, name)).toBeUndefined();
  }
});

test('an id deletes the topic that has it, and an unknown one is told again without a name', async () => {
  const world = await open();
  const { topicId } = topicByName(world.world.broker.image, 'a')!;
  const id = new Uint8Array(Buffer.from(topicId, 'base64url'));
  const unknown = new Uint8Array(16).fill(7);
  const response = await world.ask('DeleteTopics', 6, {
    topics: [
      { name: null, topicId: id },
      { name: null, topicId: unknown },
      { name: 'nowhere', topicId: NO_ID },
    ],
    topicNames: [],
    timeoutMs: 1000,
  });
  expect(response['responses']).toMatchObject([
    { name: 'a', topicId: id, errorCode: 0, errorMessage: null },
    { name: null, topicId: unknown, errorCode: 100 },
    { name: 'nowhere', errorCode: 3 },
  ]);
  expect(world.world.broker.image.topicIds.size).toBe(5);
});

test('a name beside an id deletes nothing: they may be of two topics', async () => {
  const world = await open();
  const id = (name: string) => {
    const { topicId } = topicByName(world.world.broker.image, name)!;
    return new Uint8Array(Buffer.from(topicId, 'base64url'));
  };
  const topics = [
    { name: 'a', topicId: id('b') },
    { name: 'c', topicId: id('c') },
  ];
  const response = await world.ask('DeleteTopics', 6, { topics, topicNames: [], timeoutMs: 1000 });
  expect(response['responses']).toMatchObject(topics.map((each) => ({ ...each, errorCode: 42 })));
  expect(world.world.broker.image.topics.size).toBe(6);
});

test('where topics cannot be deleted each is refused by name', async () => {
  const world = await open({ 'delete.topic.enable': 'false' });
  const request = { topics: [], topicNames: ['a', 'b'], timeoutMs: 1000 };
  const response = await world.ask('DeleteTopics', 5, request);
  expect(response['responses']).toMatchObject([
    { name: 'a', errorCode: 73, errorMessage: expect.stringContaining('delete.topic.enable') },
    { name: 'b', errorCode: 73 },
  ]);
});

test('a protected topic stays, and a store takes its snapshots along, also by id', async () => {
  const world = await ConnectionWorld.open({}, async (broker) => {
    await broker.createTopic('safe', 1, { 'deletion.protection': 'true' });
    await broker.createTopic('s', 1, { 'key.index': 'events' });
    await broker.createTopic('s.snapshots', 1, { 'key.index': 'table' });
  });
  const { image } = world.world.broker;
  for (const [name, errorCode, left] of [
    ['safe', 44, 3],
    ['s', 0, 1],
    ['s.snapshots', 0, 1],
  ] as const) {
    const topicId = new Uint8Array(Buffer.from(topicByName(image, name)!.topicId, 'base64url'));
    const request = { topics: [{ name: null, topicId }], topicNames: [], timeoutMs: 1000 };
    expect((await world.ask('DeleteTopics', 6, request))['responses']).toMatchObject([
      { name, errorCode },
    ]);
    expect(world.world.broker.image.topicIds.size).toBe(left);
  }
});

test('an internal topic is refused', async () => {
  const world = await ConnectionWorld.open({}, (each) => each.createTopic('__scheduled'));
  const request = { topics: [], topicNames: ['__scheduled'], timeoutMs: 1000 };
  expect((await world.ask('DeleteTopics', 5, request))['responses']).toMatchObject([
    { errorCode: 44, errorMessage: expect.stringContaining('all scheduled records') },
  ]);
});
