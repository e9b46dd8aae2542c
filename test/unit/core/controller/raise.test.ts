import { expect, test } from 'vitest';
import { COPY_INCOMPLETE, COPY_SOURCE } from '../../../../src/base/model/cutover.ts';
import { LOWEST_LEVEL, METADATA_VERSION } from '../../../../src/base/model/features.ts';
import { aclsOf } from '../../../../src/base/model/grants.ts';
import { DEAD_LETTERS_SETTING, kindDefaults } from '../../../../src/base/model/topic-kinds.ts';
import { heartbeat } from '../../../../src/core/controller/brokers/heartbeat.ts';
import { ChangePlan } from '../../../../src/core/controller/change-plan.ts';
import { raise } from '../../../../src/core/controller/raise.ts';
import { recoverImage } from '../../../../src/core/controller/recover-image.ts';
import {
  emptyImage,
  metadataLevel,
  ownConfigsOf,
  replayAll,
  topicByName,
} from '../../../../src/core/metadata/image.ts';
import { controllerFeatures } from '../../../../src/features/controller-features.ts';
import { registrationRecord } from '../../../support/broker-registration.ts';

const idOf = (name) => name.replace(/\W/g, '').padEnd(22, 'A');
const topic = (name, configs = {}, replicas = [1]) => {
  const topicId = idOf(name);
  const sets = { replicas, isr: replicas, eligible: [], adding: [], removing: [] };
  const epochs = { leaderEpoch: 0, partitionEpoch: 0 };
  return [
    { type: 'topic', topicId, name },
    { type: 'partition', topicId, index: 0, ...sets, leader: replicas[0], ...epochs },
    ...Object.entries(configs).map(([key, value]) => ({
      type: 'topic-config',
      topicId,
      key,
      value,
    })),
  ];
};
const queue = (name, more = {}) => ({
  type: 'queue',
  name,
  topics: ['t'],
  deadLetters: 'd',
  ...more,
});
const broker = (id, max) => ({
  ...registrationRecord(id, 0),
  state: 'unfenced',
  features: [{ name: METADATA_VERSION, min: 2, max }],
});
const stored = (level, ...records) =>
  replayAll(
    emptyImage,
    [{ type: 'feature-level', name: METADATA_VERSION, level }, ...records.flat()],
    0,
  );

function raised(image) {
  const plan = new ChangePlan(image, 1);
  raise(plan, controllerFeatures);
  return plan.image;
}

test.for([2, 3, 4, 5, 6, 7])('level %i is raised, and only once', (level) => {
  const image = raised(stored(level, topic('t')));
  expect(metadataLevel(image)).toBe(LOWEST_LEVEL);
  expect(raised(image)).toBe(image);
});

test('a broker of an older version loses its partitions, and no heartbeat brings it back', () => {
  const topics = [topic('both', {}, [1, 2]), topic('own')];
  const image = raised(stored(7, broker(1, 7), broker(2, 8), ...topics));
  expect([1, 2].map((id) => image.brokers.get(id).state)).toEqual(['fenced', 'unfenced']);
  expect(['both', 'own'].map((name) => topicByName(image, name).partitions[0])).toMatchObject([
    { leader: 2, isr: [2] },
    { leader: null, isr: [1] },
  ]);
  const beat = (nodeId) =>
    heartbeat(image, { nodeId, brokerEpoch: 0, currentPosition: 9, damaged: [] });
  expect(() => beat(1)).toThrow('the version of Varve on node 1 is older than 0.5.0');
  expect(beat(2).response.isFenced).toBe(false);
});

test('a hold of level 5 counts as that of an admin if nobody else may create its queue', () => {
  const grants = [
    { user: 'ops', admin: true },
    { user: 'a', operation: 'All', group: 'a.*' },
  ];
  const acls = grants.flatMap(aclsOf).map((acl) => ({ type: 'acl', ...acl }));
  const queues = ['a.q', 'audit'].map((name) => queue(name, { holdRetention: true }));
  const holdsFrom = (level) =>
    queues.map(({ name }) => raised(stored(level, acls, queues)).queues.get(name).holds?.byAdmin);
  expect([holdsFrom(5), holdsFrom(6)]).toEqual([
    [undefined, ['t']],
    [undefined, undefined],
  ]);
});

test.for([5, 6])('stored defaults of level %i become kinds, and no value changes', (level) => {
  const mark = level === 6 ? { [DEAD_LETTERS_SETTING]: 'true' } : {};
  const defaults = (kind) =>
    Object.fromEntries([...kindDefaults(kind)].filter(([key]) => key !== DEAD_LETTERS_SETTING));
  const own = { 'key.index': 'events', 'max.compaction.lag.ms': '700000' };
  const before = stored(
    level,
    topic('s', { ...defaults('events'), ...own }),
    topic('mine', { ...defaults('adopted-dead-letters'), ...mark, 'retention.ms': '9' }),
    // Its queue was deleted.
    topic('q.dead-letters', { ...defaults('dead-letters'), ...mark }),
    topic('plain', { 'retention.ms': '-1' }),
    queue('r', { deadLetters: 'mine' }),
  );
  const image = raised(before);
  const topics = ['s', 'mine', 'q.dead-letters', 'plain'].map((name) => topicByName(image, name));
  for (const { name, configs } of topics)
    expect(Object.fromEntries(configs)).toMatchObject(
      Object.fromEntries(topicByName(before, name).configs),
    );
  expect(topics.map((one) => [one.kind, Object.fromEntries(ownConfigsOf(one))])).toEqual([
    ['events', own],
    ['adopted-dead-letters', { 'retention.ms': '9' }],
    ['dead-letters', {}],
    [undefined, { 'retention.ms': '-1' }],
  ]);
});

test('the queues of a store note a copy that began at level 6', () => {
  const copy = topic('copy', { [COPY_SOURCE]: idOf('t'), [COPY_INCOMPLETE]: 'true' });
  const { queues } = raised(
    stored(6, topic('t'), copy, queue('q'), queue('other', { topics: ['u'] })),
  );
  expect(['q', 'other'].map((name) => queues.get(name).copies)).toEqual([['copy'], undefined]);
});

test('a recovery of old data leaves automatic repair off', () => {
  const image = recoverImage(
    controllerFeatures,
    stored(3, broker(1, 3), broker(2, 3), topic('t', {}, [2, 1])),
    1,
    1,
  );
  expect(metadataLevel(image)).toBe(LOWEST_LEVEL);
  expect(image.brokerConfigs.get(null).get('cluster.repair')).toBe('off');
  expect(topicByName(image, 't').partitions[0].isr).toEqual([1]);
});
