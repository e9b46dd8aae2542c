import { expect, test } from 'vitest';
import {
  emptyImage,
  imageRecords,
  replayAll,
  topicByName,
} from '../../../../src/core/metadata/image.ts';
import {
  decodeMetadataRecord,
  encodeMetadataRecord,
} from '../../../../src/core/metadata/metadata-record-codec.ts';
import { originOf, sourcesOf } from '../../../../src/features/queues/rules/origin.ts';
import { prefixOf } from '../../../../src/features/schedules/rules/stored-records.ts';

const idOf = (name: string) => name.padEnd(22, 'A');
const topic = (name: string) => ({ type: 'topic', topicId: idOf(name), name });
const level = (level: number) => ({ type: 'feature-level', name: 'metadata.version', level });

const throughSnapshot = (image) =>
  replayAll(
    emptyImage,
    Array.from(imageRecords(image), (record) => decodeMetadataRecord(encodeMetadataRecord(record))),
    0,
  );

test('a topic keeps the prefix of its scheduled records through the upgrade, a rename and a snapshot', () => {
  const renamed = {
    ...topic('old'),
    type: 'rename-topic',
    name: 'other',
    formerNames: ['old'],
    namedFrom: [],
  };
  const records = [level(5), topic('__scheduled'), topic('old'), level(6), topic('new'), renamed];
  const image = throughSnapshot(replayAll(emptyImage, records, 0));
  const prefixes = ['other', 'new'].map((name) => prefixOf(topicByName(image, name)));
  expect(prefixes).toEqual(['old', `~${idOf('new')}`]);
});

test('a dead letter of an earlier version finds the store that had its name at the upgrade', () => {
  const [topicId, newId] = [idOf('s'), idOf('new')];
  const sets = { replicas: [1], isr: [1], eligible: [], adding: [], removing: [], leader: 1 };
  const records = [
    level(5),
    topic('__queue_state'),
    topic('s'),
    { type: 'partition', topicId, index: 0, ...sets, leaderEpoch: 0, partitionEpoch: 0 },
    { type: 'topic-config', topicId, key: 'key.index', value: 'events' },
    level(6),
    { type: 'rename-topic', topicId, name: 'old', formerNames: ['s'], namedFrom: [] },
    { type: 'topic', topicId: newId, name: 's' },
    { type: 'partition', topicId: newId, index: 0, ...sets, leaderEpoch: 0, partitionEpoch: 0 },
    { type: 'topic-config', topicId: newId, key: 'key.index', value: 'events' },
  ];
  const headers = Object.entries({ topic: 's', partition: '0', offset: '7' }).map(
    ([name, text]) => ({ key: `__dlq.errors.${name}`, value: Buffer.from(text) }),
  );
  expect(sourcesOf(replayAll(emptyImage, records, 0), originOf(headers))).toMatchObject([
    { store: { topicId }, offset: 7 },
  ]);
});
