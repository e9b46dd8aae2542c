import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ApiError } from '../../src/base/model/errors.ts';
import { replayModern } from '../../src/core/group/modern-group.ts';
import { heartbeat } from '../../src/core/group/modern-heartbeat.ts';
import { stateOf } from '../../src/core/group/modern-queries.ts';
import {
  decodeModernRecord,
  encodeModernRecord,
} from '../../src/core/group/modern-record-codec.ts';
import {
  fenceMember,
  fenceSlowMember,
  revocationDeadline,
  updateMetadata,
} from '../../src/core/group/modern-upkeep.ts';
import { beat, join, settings, topic, topicsOf } from '../unit/core/group/modern-fixtures.ts';

const CLIENTS = 5;
const NAMES = ['a', 'b', 'c'];
const SUBSCRIPTIONS = [
  { subscribedTopicNames: ['a'] },
  { subscribedTopicNames: ['a', 'b', 'c'] },
  { subscribedTopicNames: ['a', 'b', 'c'] },
  { subscribedTopicNames: ['b', 'missing'] },
  { subscribedTopicRegex: '[ac]' },
];

const client = fc.nat(CLIENTS - 1);
const fate = fc.constantFrom('answered', 'answered', 'answered', 'answer lost', 'request lost');
const topicChange = fc.record({
  do: fc.constant('topic'),
  name: fc.constantFrom(...NAMES),
  partitions: fc.nat(7),
  isNew: fc.boolean(),
  isNoticed: fc.boolean(),
});
const step = fc.oneof(
  { weight: 12, arbitrary: fc.record({ do: fc.constant('beat'), client, fate }) },
  { weight: 6, arbitrary: fc.record({ do: fc.constant('give up'), client }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('leave'), client, fate }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('session ends'), client }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('too slow'), client }) },
  {
    weight: 2,
    arbitrary: fc.record({ do: fc.constant('subscribe'), client, to: fc.nat(4) }),
  },
  { weight: 2, arbitrary: topicChange },
  { weight: 1, arbitrary: fc.constant({ do: 'restart' }) },
);

/** Consumers as their clients behave, and the coordinator's functions between them. */
function world() {
  let group;
  let log = [];
  let topicNumber = 0;
  let memberNumber = 0;
  let version = 0;
  const topics = new Map();
  const clients = Array.from({ length: CLIENTS }, (_, at) => ({
    // The last two are static members.
    instanceId: at < CLIENTS - 2 ? null : `instance-${at}`,
    subscription: SUBSCRIPTIONS[at],
    memberId: null,
    epoch: 0,
    owned: new Set(),
    toGiveUp: new Set(),
    mustSayAll: false,
    hasGivenUp: false,
    isFenced: false,
    missed: 0,
  }));

  const view = () => ({ ...topicsOf(...topics.values()), version });
  const listed = (owned) => {
    const list = [...owned].map((each) => each.split(':'));
    return list.map(([topicId, partition]) => ({ topicId, partitions: [Number(partition)] }));
  };
  const partitionsOf = (assignment) =>
    [...assignment].flatMap(([id, partitions]) => partitions.map((each) => `${id}:${each}`));

  function apply(records) {
    for (const record of records) {
      const bytes = encodeModernRecord(record);
      const key = Buffer.from(bytes.key).toString('hex');
      log.push({ key, record: decodeModernRecord(bytes) });
      const before = group;
      group = replayModern(group, record);
      expect(group.epoch).toBeGreaterThanOrEqual(before?.epoch ?? 0);
      expect(group.targetEpoch).toBeGreaterThanOrEqual(before?.targetEpoch ?? 0);
      expect(group.targetEpoch).toBeLessThanOrEqual(group.epoch);
    }
  }

  /** No partition is read by two clients, except by one that was fenced and will hear of it. */
  function checkOwners() {
    const owners = new Map();
    for (const each of clients) {
      if (each.isFenced) continue;
      for (const partition of each.owned) {
        expect(owners.get(partition), `a second owner of ${partition}`).toBeUndefined();
        owners.set(partition, each);
      }
    }
  }

  function forget(each) {
    Object.assign(each, { epoch: 0, owned: new Set(), toGiveUp: new Set() });
    Object.assign(each, { mustSayAll: false, hasGivenUp: false, isFenced: false, missed: 0 });
  }

  function requestOf(each) {
    const { instanceId, subscription, epoch } = each;
    if (epoch === 0) {
      each.memberId ??= `member-${memberNumber++}`;
      return join(each.memberId, null, { instanceId, ...subscription });
    }
    const owned = each.mustSayAll || each.hasGivenUp ? listed(each.owned) : null;
    const all = each.mustSayAll ? { rebalanceTimeoutMs: 60_000, ...subscription } : {};
    return beat(each.memberId, epoch, { instanceId, ...all, ownedPartitions: owned });
  }

  /** Asks the coordinator; undefined if no answer arrives. */
  function ask(each, request, fateOfIt) {
    if (fateOfIt === 'request lost') return undefined;
    try {
      const decision = heartbeat(group, request, view(), settings);
      apply(decision.records);
      each.missed++;
      return fateOfIt === 'answered' ? decision.response : undefined;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      // One lost answer costs a member nothing.
      const reason = each.isFenced ? 'UNKNOWN_MEMBER_ID' : 'FENCED_MEMBER_EPOCH';
      expect([error.error.name, each.isFenced || each.missed > 1]).toEqual([reason, true]);
      if (fateOfIt === 'answered') forget(each);
      else each.isFenced = true;
      return undefined;
    }
  }

  function sendBeat(each, fateOfIt) {
    const response = ask(each, requestOf(each), fateOfIt);
    if (fateOfIt !== 'answered') each.mustSayAll = true;
    if (response === undefined) return;
    expect(response.memberEpoch).toBeGreaterThanOrEqual(each.epoch);
    Object.assign(each, { epoch: response.memberEpoch, missed: 0 });
    Object.assign(each, { mustSayAll: false, hasGivenUp: false });
    if (response.assignment === null) return;
    const told = new Set(partitionsOf(response.assignment));
    each.toGiveUp = each.owned.difference(told);
    each.owned = each.owned.union(told);
  }

  function giveUp(each) {
    if (each.toGiveUp.size === 0) return;
    each.owned = each.owned.difference(each.toGiveUp);
    each.toGiveUp = new Set();
    each.hasGivenUp = true;
  }

  /** Ends the membership of a client that does not know of it. */
  function fence(memberId, records) {
    apply(records);
    const each = clients.find((one) => one.memberId === memberId);
    if (records.length > 0 && each !== undefined) each.isFenced = true;
  }

  const actions = {
    beat: ({ client: at, fate: fateOfIt }) => sendBeat(clients[at], fateOfIt),
    'give up': ({ client: at }) => giveUp(clients[at]),
    leave({ client: at, fate: fateOfIt }) {
      const each = clients[at];
      if (each.epoch === 0) return;
      const { memberId, instanceId } = each;
      const epoch = instanceId === null ? -1 : -2;
      // A static member can only come back after its coordinator has heard that it left.
      const heard = instanceId === null ? fateOfIt : 'answered';
      ask(each, beat(memberId, epoch, { instanceId }), heard);
      forget(each);
      each.memberId = null;
    },
    'session ends'({ client: at }) {
      const { memberId } = clients[at];
      if (memberId !== null) fence(memberId, fenceMember(group, memberId, view()));
    },
    'too slow'({ client: at }) {
      const { memberId } = clients[at];
      const deadline = memberId && revocationDeadline(group, memberId);
      if (deadline === null) return;
      fence(memberId, fenceSlowMember(group, memberId, deadline.memberEpoch, view()));
    },
    subscribe({ client: at, to }) {
      const nothing = { subscribedTopicNames: [], subscribedTopicRegex: '' };
      clients[at].subscription = { ...nothing, ...SUBSCRIPTIONS[to] };
      clients[at].mustSayAll = true;
    },
    topic({ name, partitions, isNew, isNoticed }) {
      const known = topics.get(name);
      version++;
      if (partitions === 0) topics.delete(name);
      else if (known === undefined || isNew) {
        topics.set(name, topic(name, known?.partitionCount ?? partitions, ++topicNumber));
      } else {
        const partitionCount = Math.max(partitions, known.partitionCount);
        topics.set(name, { ...known, partitionCount });
      }
      if (isNoticed) apply(updateMetadata(group, view()));
    },
    restart() {
      const replayed = replayed_(log);
      expect(plain(replayed)).toEqual(plain(group));
      log = compacted(log);
      expect(plain(replayed_(log))).toEqual(plain(group));
      group = replayed;
    },
  };

  /** Everybody goes on; who is gone times out. */
  function settle() {
    const alive = new Set(clients.filter(({ isFenced }) => !isFenced).map((each) => each.memberId));
    for (const memberId of [...(group?.members.keys() ?? [])]) {
      if (!alive.has(memberId)) apply(fenceMember(group, memberId, view()));
    }
    apply(updateMetadata(group, view()));
    for (let round = 0; round < 12; round++) {
      for (const each of clients) {
        sendBeat(each, 'answered');
        checkOwners();
        giveUp(each);
      }
    }
  }

  function checkSettled() {
    expect(stateOf(group)).toBe('Stable');
    const owned = clients.flatMap((each) => [...each.owned]);
    const wanted = new Set(clients.flatMap((each) => [...partitionsFor(each)]));
    expect(owned.sort()).toEqual([...wanted].sort());
    for (const heavy of clients) {
      for (const light of clients) {
        if (heavy.owned.size - light.owned.size < 2) continue;
        const takeable = heavy.owned.intersection(partitionsFor(light));
        expect([...takeable], 'partitions that would be better with another member').toEqual([]);
      }
    }
  }

  function partitionsFor({ subscription }) {
    const { subscribedTopicNames: names = [], subscribedTopicRegex: regex } = subscription;
    const pattern = regex ? new RegExp(`^${regex}$`) : /^$/;
    const chosen = [...topics.values()].filter(
      ({ name }) => names.includes(name) || pattern.test(name),
    );
    return new Set(
      chosen.flatMap(({ topicId, partitionCount }) =>
        Array.from({ length: partitionCount }, (_, at) => `${topicId}:${at}`),
      ),
    );
  }

  return {
    run(each) {
      actions[each.do](each);
      checkOwners();
    },
    settle,
    checkSettled,
    restart: actions.restart,
  };
}

const replayed_ = (log) => {
  let group;
  for (const { record } of log) group = replayModern(group, record);
  return group;
};

/** The last record of each key, in the order of the log. */
const compacted = (log) => {
  const last = new Map(log.map((each, at) => [each.key, at]));
  return log.filter(({ key }, at) => last.get(key) === at);
};

/** A group as plain values that do not depend on its history. */
const plain = (value) => {
  if (value === null || typeof value !== 'object') return value;
  if (Array.isArray(value)) return value.map(plain);
  const entries = Symbol.iterator in value ? [...value] : Object.entries(value);
  return entries
    .map(([key, each]) => [String(key), plain(each)])
    .sort(([a], [b]) => (a < b ? -1 : 1));
};

test('members of a modern group never share a partition, and in the end have all of them evenly', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 80 }), topicChange, (steps, last) => {
      const run = world();
      run.run({ do: 'topic', name: 'a', partitions: 5, isNew: true, isNoticed: false });
      for (const each of steps) run.run(each);
      run.settle();
      run.checkSettled();
      // A change of the topics alone.
      run.run(last);
      run.settle();
      run.checkSettled();
      run.restart();
    }),
    { numRuns: 100 },
  );
});
