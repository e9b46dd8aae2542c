import { expect, test } from 'vitest';
import { handOver } from '../../src/controller/partitions/hand-over.ts';
import {
  changePartition,
  resignLeaderships,
  takeLeaderships,
} from '../../src/controller/partitions/partition-changes.ts';
import { continues, endOf } from '../../src/replication/divergence.ts';
import { findSuccessor } from '../../src/replication/successor.ts';
import { effort } from '../support/effort.ts';
import { epochLog } from '../support/epoch-log.ts';

const NODES = [0, 1, 2];
/** Two are enough for logs that diverge. Failovers and faults have no limit. */
const RECORDS = effort(3, 2);

/**
 * One partition, under the real rules of the controller. A log is a string with the leader epoch of
 * each record. Only epochs with records get a number, so there are finitely many states.
 */
const START = {
  logs: ['', '', ''],
  /** The leader's log after each write. An older copy may be any of them. */
  written: [],
  acknowledged: '',
  hasEpochRecords: false,
  active: NODES,
  unchecked: [],
  leader: 0,
  isr: NODES,
  eligible: [],
};

const plus = (set, node) => NODES.filter((each) => each === node || set.includes(each));
const minus = (set, node) => set.filter((each) => each !== node);
const subsets = (set) => set.reduce((all, n) => all.flatMap((some) => [some, [...some, n]]), [[]]);
const lastEpoch = (log = '') => Number(log.at(-1) ?? 0);
const safeOf = ({ isr, eligible }) => [...isr, ...eligible];
const isLed = ({ leader, unchecked }) => leader !== null && !unchecked.includes(leader);

/** The state after a decision of the controller, which returns one change or none. */
function decided(state, decide) {
  const { leader, isr, eligible, active, configs } = state;
  const partitions = [
    { leader, isr, eligible, leaderEpoch: 0, replicas: NODES, adding: [], removing: [] },
  ];
  const topic = { name: 't', topicId: 't', configs, partitions };
  const brokers = new Map(active.map((node) => [node, { state: 'unfenced' }]));
  const [change] = decide({ brokers, topics: new Map([['t', topic]]) }, topic);
  if (change === undefined) return state;
  return {
    ...state,
    leader: change.leader,
    isr: change.isr,
    eligible: change.eligible,
    hasEpochRecords: state.hasEpochRecords && change.leaderEpoch === 0,
  };
}

function* faults(state) {
  const { logs, written, active, unchecked } = state;
  for (const node of NODES) {
    if (active.includes(node)) {
      const down = { ...state, active: minus(active, node) };
      yield [`${node} stops`, decided(down, (image) => resignLeaderships(image, new Set([node])))];
      continue;
    }
    const up = decided({ ...state, active: plus(active, node) }, (image) =>
      takeLeaderships(image, node),
    );
    yield [`${node} starts`, up];
    for (const log of ['', ...written]) {
      const cut = { ...up, logs: logs.with(node, log), unchecked: plus(unchecked, node) };
      yield [`${node} starts unchecked with "${log}"`, cut];
    }
  }
}

function* replication(state) {
  const { logs, written, leader, isr, active, unchecked, minimum } = state;
  const own = logs[leader];
  if (written.length < RECORDS) {
    const log = own + (lastEpoch(written.at(-1)) + Number(!state.hasEpochRecords));
    const more = { logs: logs.with(leader, log), written: [...written, log] };
    yield [`${leader} writes "${log}"`, { ...state, ...more, hasEpochRecords: true }];
  }
  const acknowledged = own.slice(0, state.acknowledged.length + 1);
  if (isr.length >= minimum && isr.every((node) => logs[node].startsWith(acknowledged)))
    yield [`"${acknowledged}" is safe`, { ...state, acknowledged }];
  for (const node of minus(active, leader)) {
    const log = logs[node];
    if (log !== own) {
      const next = own.startsWith(log) ? own.slice(0, log.length + 1) : log.slice(0, -1);
      yield [`${node} follows to "${next}"`, { ...state, logs: logs.with(node, next) }];
    } else if (!isr.includes(node)) {
      const joined = decided(state, (image, topic) => [
        changePartition(image, topic, 0, { leader, isr: plus(isr, node) }),
      ]);
      yield [`${node} joins`, { ...joined, unchecked: minus(unchecked, node) }];
    }
  }
}

/** Each way in which the elected replica can decide before its patience ends. */
function* verdicts(state) {
  const { logs, leader, unchecked } = state;
  if (leader === null || isLed(state)) return;
  const log = epochLog(logs[leader]);
  const [others, safe, active] = [NODES, safeOf(state), state.active].map((set) =>
    minus(set, leader),
  );
  const answers = active.map((nodeId) => ({
    nodeId,
    ...endOf(epochLog(logs[nodeId])),
    continues: continues(epochLog(logs[nodeId]), endOf(log)),
    unchecked: unchecked.includes(nodeId),
  }));
  for (const reports of subsets(answers)) {
    const { successor, isCertain } = findSuccessor({ log, others, safe, active, reports });
    if (!isCertain) continue;
    yield successor === undefined
      ? [`${leader} leads`, { ...state, unchecked: minus(unchecked, leader) }]
      : [`${leader} hands over to ${successor}`, handedOver(state, successor)];
  }
}

const handedOver = (state, nodeId) =>
  decided(state, (image) => {
    const changes = [];
    const plan = { image, addConsequences: (records) => changes.push(...records) };
    const request = { topicId: 't', partition: 0, leaderEpoch: 0, successor: { nodeId } };
    handOver(plan, state.leader, [request]);
    return changes;
  });

const hasLost = (state) => isLed(state) && !state.logs[state.leader].startsWith(state.acknowledged);

/** Why the safe records must outlast the next election; undefined if nothing promises that. */
function promiseOf(state) {
  const { logs, acknowledged, unchecked } = state;
  const safe = safeOf(state);
  const hasAll = (node) => logs[node].startsWith(acknowledged);
  if (safe.every(hasAll)) return 'no safe replica has lost any';
  if (safe.some((node) => !unchecked.includes(node))) return 'a safe replica is checked';
  const diverged = NODES.filter((node) => !hasAll(node) && !acknowledged.startsWith(logs[node]));
  // Figure 8 of the Raft paper: the newest epoch is the wrong one.
  const misleading = diverged.filter((node) => lastEpoch(logs[node]) > lastEpoch(acknowledged));
  const isSafe = (node) => safe.includes(node);
  if (safe.some(hasAll) && !misleading.some(isSafe)) return 'a safe replica has them';
  if (NODES.some(hasAll) && misleading.length === 0 && !diverged.some(isSafe))
    return 'another replica has them';
  return undefined;
}

/** Follows the hand-overs from here, and returns the steps to a loss or of a circle. */
function failureFrom(state, mayLose, steps = []) {
  if ((hasLost(state) && !mayLose) || steps.length > NODES.length) return steps;
  for (const [step, next] of verdicts(state)) {
    const failure = failureFrom(next, mayLose, [...steps, step]);
    if (failure !== undefined) return failure;
  }
  return undefined;
}

/** The names of the nodes do not matter, as they may stop and start in any order. */
function keyOf(state) {
  const { logs, written, acknowledged, hasEpochRecords, leader } = state;
  const sets = [state.active, state.unchecked, state.isr, state.eligible, [leader]];
  const nodes = NODES.map((n) => sets.reduce((key, set) => key + +set.includes(n), logs[n]));
  return [nodes.sort(), written, acknowledged, hasEpochRecords].join('|');
}

const historyOf = ({ before, step }) => (before ? [...historyOf(before), step] : []);

test.for([1, 2, 3])(
  'with a minimum of %i, no short history of cut tails and older copies loses what is promised',
  (minimum) => {
    const configs = new Map([['min.insync.replicas', `${minimum}`]]);
    const found = new Map([[keyOf(START), { state: { ...START, minimum, configs } }]]);
    /** The shortest history that breaks each promise. */
    const broken = {};
    for (const before of found.values()) {
      const { state } = before;
      const promise = promiseOf(state);
      const failure = failureFrom(state, promise === undefined);
      if (failure) broken[promise ?? 'one leads'] ??= [...historyOf(before), ...failure].join(', ');
      const steps = isLed(state)
        ? replication(state)
        : verdicts(state).filter(([, next]) => !hasLost(next));
      for (const [step, next] of [...steps, ...faults(state)]) {
        const key = keyOf(next);
        if (!found.has(key)) found.set(key, { state: next, before, step });
      }
    }
    expect(broken).toEqual({});
    expect(found.size).toBeGreaterThan(1_000);
  },
);

/** To whom a replica hands over if all three are safe and in service. */
function successorOf(logs, self, checked = []) {
  const others = minus(NODES, self);
  const reports = others.map((nodeId) => ({
    nodeId,
    ...endOf(logs[nodeId]),
    continues: continues(logs[nodeId], endOf(logs[self])),
    unchecked: !checked.includes(nodeId),
  }));
  return findSuccessor({ log: logs[self], others, safe: others, active: others, reports })
    .successor;
}

test('hand-overs end, also among logs that have deleted safe records', () => {
  const circles = [];
  for (const [safe, ...deposed] of [
    ['1111', '12', '1122'],
    ['1333', '111', '122'],
    ['1114', '12', '1133'],
  ]) {
    const logs = deposed.map((epochs) => epochLog(epochs));
    for (let end = 0; end <= safe.length; end++)
      for (let start = 0; start <= end; start++) logs.push(epochLog(safe.slice(start, end), start));
    for (const three of logs.flatMap((a) => logs.flatMap((b) => logs.map((c) => [a, b, c])))) {
      let leader = 0;
      for (let step = 0; step < NODES.length && leader !== undefined; step++)
        leader = successorOf(three, leader);
      if (leader !== undefined)
        circles.push(three.map((log) => ({ ...endOf(log), from: log.logStartOffset })));
    }
  }
  expect(circles.slice(0, 3)).toEqual([]);
});

test('a replica that a checked one confirms does not hand over to an older copy', () => {
  expect(successorOf([epochLog('111'), epochLog('111'), epochLog('12')], 0, [1])).toBeUndefined();
});
