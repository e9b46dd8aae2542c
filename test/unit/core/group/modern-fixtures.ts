import { ApiError } from '../../../../src/base/model/errors.ts';
import { topicId } from '../../../../src/base/model/ids.ts';
import { replayModern } from '../../../../src/core/group/modern-group.ts';
import { heartbeat } from '../../../../src/core/group/modern-heartbeat.ts';

export const settings = {
  maxSize: 10,
  heartbeatIntervalMs: 5000,
  assignors: ['uniform', 'range'],
};

/** An id that stays the same when it is written as bytes. */
export const idOf = (number) => topicId(`${String(number).padStart(21, 'A')}A`);

export const topic = (name, partitionCount, number = name.charCodeAt(0), racks = []) => ({
  name,
  partitionCount,
  racks,
  topicId: idOf(number),
});

export function topicsOf(...all) {
  const byName = new Map(all.map((each) => [each.name, each]));
  return {
    version: 7,
    timestamp: 1000,
    names: [...byName.keys()].sort(),
    byName: (name) => byName.get(name),
  };
}

/** A heartbeat that says nothing new. */
export const beat = (memberId, memberEpoch, more = {}) => ({
  groupId: 'g',
  memberId,
  memberEpoch,
  instanceId: null,
  rackId: null,
  clientId: 'client',
  clientHost: '/127.0.0.1',
  rebalanceTimeoutMs: null,
  subscribedTopicNames: null,
  subscribedTopicRegex: null,
  serverAssignor: null,
  ownedPartitions: null,
  ...more,
});

export const join = (memberId, names, more = {}) =>
  beat(memberId, 0, {
    subscribedTopicNames: names,
    rebalanceTimeoutMs: 60_000,
    ownedPartitions: [],
    ...more,
  });

/** A list of owned partitions, from an assignment. */
export const listOf = (assignment) =>
  [...assignment].map(([id, partitions]) => ({ topicId: id, partitions }));

/** A group whose decisions are replayed as soon as they are made. */
export function groupWith(topics, changed = {}) {
  const group = {
    topics,
    state: undefined,
    log: [],
    apply(records) {
      group.log.push(...records);
      for (const record of records) group.state = replayModern(group.state, record);
      return records;
    },
    ask(request) {
      const decision = heartbeat(group.state, request, group.topics, { ...settings, ...changed });
      group.apply(decision.records);
      return decision.response;
    },
    refusal(request) {
      try {
        heartbeat(group.state, request, group.topics, { ...settings, ...changed });
      } catch (error) {
        if (error instanceof ApiError) return `${error.error.name}: ${error.message}`;
        throw error;
      }
      return 'none';
    },
  };
  return group;
}
