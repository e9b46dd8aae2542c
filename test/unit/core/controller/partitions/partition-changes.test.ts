import { expect, test } from 'vitest';
import { nodeId } from '../../../../../src/base/model/ids.ts';
import {
  hasReplicas,
  resignLeaderships,
  takeLeaderships,
} from '../../../../../src/core/controller/partitions/partition-changes.ts';
import { ClusterMetadata } from '../../../../support/cluster-metadata.ts';

/** Brokers 1 to 4, of which 3 is fenced. */
function cluster(...partitions) {
  const made = ClusterMetadata.formed();
  for (const id of [1, 2, 3, 4]) made.register(id, 'i', { isFenced: id === 3 });
  made.topic('t', ...partitions);
  return made;
}

const nodes = (...ids) => new Set(ids.map(nodeId));

/** Leader, in-sync and eligible replicas of each partition. */
const stateOf = ({ image }) =>
  [...image.topics.values()].flatMap(({ partitions }) =>
    partitions.map(({ leader, isr, eligible }) => `${leader} [${isr}] (${eligible})`),
  );

test('the first replica in sync that is in service leads next, and nobody waits for the others', () => {
  const made = cluster([1, 3, 4, 2], [1, 3], [2, 1], [4]);
  const before = made.image;
  made.write(resignLeaderships(made.image, nodes(1)));
  expect(made.leaders).toEqual(['4@1', 'none@1', '2@0', '4@0']);
  expect(stateOf(made)).toEqual(['4 [4,2] ()', 'null [3] (1)', '2 [2] (1)', '4 [4] ()']);
  // Who follows learns of it by the partition epoch.
  const [topic] = made.image.topics.values();
  expect(topic.partitions.map(({ partitionEpoch }) => partitionEpoch)).toEqual([1, 1, 1, 0]);
  expect([...before.topics.values()][0].partitions[3]).toBe(topic.partitions[3]);
});

test('who left while too few were in sync has every safe record, and leads when nobody else can', () => {
  const made = cluster([1, 2, 4]);
  for (const id of [1, 2, 4]) made.fence(id);
  // Of three, one may go before anything is frozen: 1 has not seen what came after.
  expect(stateOf(made)).toEqual(['null [4] (2)']);
  made.heartbeat(1);
  expect(stateOf(made)).toEqual(['null [4] (2)']);
  made.heartbeat(2);
  expect(stateOf(made)).toEqual(['2 [2] (4)']);
  made.heartbeat(4);
  expect(stateOf(made)).toEqual(['2 [2] (4)']);
});

test('the last one in sync stays so while nobody else is', () => {
  const made = cluster([1], [1, 2]);
  made.fence(1, 2);
  expect(stateOf(made)).toEqual(['null [1] ()', 'null [1,2] ()']);
  made.heartbeat(2);
  expect(stateOf(made)).toEqual(['null [1] ()', '2 [2] (1)']);
  made.heartbeat(1);
  expect(stateOf(made)).toEqual(['1 [1] ()', '2 [2] (1)']);
});

test('who may have lost records does not lead for what it had, unless nobody else is left', () => {
  const made = cluster([1, 2, 4], [1]);
  made.fence(2);
  made.fence(4);
  made.write(resignLeaderships(made.image, nodes(1), () => true));
  // 2 left while two others were in sync; 4 has all.
  expect(stateOf(made)).toEqual(['null [] (4)', 'null [1] ()']);
  made.write(takeLeaderships(made.image, nodeId(1)));
  expect(stateOf(made)).toEqual(['null [] (4)', '1 [1] ()']);
  made.heartbeat(4);
  expect(stateOf(made)[0]).toBe('4 [4] ()');
});

test('who holds a replica is known, leader or not', () => {
  const { image } = cluster([1, 2]);
  expect([1, 2, 4].map((id) => hasReplicas(image, nodeId(id)))).toEqual([true, true, false]);
});

test('a leader begins a new epoch when a replica loses its log, and so forgets what it has heard of that', () => {
  const made = cluster([1, 2, 4]);
  const [topicId] = made.image.topics.keys();
  made.fence(4);
  expect(made.leaders).toEqual(['1@0']);
  made.heartbeat(2, { damaged: [{ topicId, partition: 0, isReadable: false }] });
  expect(made.leaders).toEqual(['1@1']);
  expect(stateOf(made)).toEqual(['1 [1] ()']);
});
