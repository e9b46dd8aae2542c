import { handOver } from '../../src/controller/partitions/hand-over.ts';
import {
  changePartition,
  resignLeaderships,
  takeLeaderships,
} from '../../src/controller/partitions/partition-changes.ts';
import { continues, endOf } from '../../src/replication/divergence.ts';
import { awaitedReplicas, findSuccessor } from '../../src/replication/successor.ts';
import { epochLog } from '../support/epoch-log.ts';

// All histories of one partition under the real rules of the controller and of the election.
//
// A log is a string with the leader epoch of each record, and perhaps a marker: "113", "11m3". Only
// epochs in which something is written get a number, so there are finitely many states. A disk may
// roll back to any log that a leader has had. Not modelled: deletions, moves and messages in flight.

const DEFAULTS = {
  replicas: 3,
  minimum: 2,
  /** How many records and markers leaders write. */
  entries: 2,
  /** How many may be older at a time. One counts until it has joined the ISR or passed its check. */
  olderDisks: 1,
  hasMarkers: true,
  awaitedReplicas,
  findSuccessor,
  cleanStopChecks: false,
};

const plus = (set, node) => [...new Set([...set, node])].sort();
const minus = (set, ...gone) => set.filter((each) => !gone.includes(each));
const subsets = (set) => set.reduce((all, n) => all.flatMap((some) => [some, [...some, n]]), [[]]);
const recordsOf = (log) => log.split('m')[0];
const newestEpoch = (log = '') => Number(log.at(-1) ?? 0);
const isLed = ({ leader, unchecked }) => leader !== null && !unchecked.includes(leader);
const markedEndOf = (log) => ({
  ...endOf(epochLog(recordsOf(log))),
  markerEpoch: log.includes('m') ? newestEpoch(log) : undefined,
});

const checked = (state, node) => ({
  ...state,
  unchecked: minus(state.unchecked, node),
  older: minus(state.older, node),
});

function startOf(variant) {
  const rules = { ...DEFAULTS, ...variant, decisions: new Map() };
  const nodes = [0, 1, 2].slice(0, rules.replicas);
  const sets = { active: nodes, isr: nodes, eligible: [], unchecked: [], older: [] };
  const logs = nodes.map(() => '');
  return {
    rules,
    nodes,
    logs,
    written: [],
    acknowledged: '',
    hasWritten: false,
    leader: 0,
    ...sets,
  };
}

/** The state after a decision of the controller, which returns one change or none. */
function decided(state, name, decide) {
  const { rules, nodes: replicas, leader, isr, eligible, active } = state;
  const key = `${name}|${leader}|${isr}|${eligible}|${active}`;
  if (!rules.decisions.has(key)) {
    const partitions = [
      { leader, isr, eligible, leaderEpoch: 0, replicas, adding: [], removing: [] },
    ];
    const configs = new Map([['min.insync.replicas', `${rules.minimum}`]]);
    const topic = { name: 't', topicId: 't', configs, partitions };
    const brokers = new Map(active.map((node) => [node, { state: 'unfenced' }]));
    const image = { brokers, degradedBrokers: new Map(), topics: new Map([['t', topic]]) };
    rules.decisions.set(key, decide(image, topic)[0]);
  }
  const change = rules.decisions.get(key);
  if (change === undefined) return state;
  const hasWritten = state.hasWritten && change.leaderEpoch === 0;
  return {
    ...state,
    leader: change.leader,
    isr: change.isr,
    eligible: change.eligible,
    hasWritten,
  };
}

function* faults(state) {
  const { rules, nodes, logs, written, active, unchecked, older } = state;
  for (const gone of subsets(active).slice(1)) {
    const resign = (image) => resignLeaderships(image, new Set(gone));
    const step = `${gone.join('+')} down`;
    yield [step, decided({ ...state, active: minus(active, ...gone) }, step, resign)];
  }
  for (const node of minus(nodes, ...active)) {
    const take = (image) => takeLeaderships(image, node);
    const up = decided({ ...state, active: plus(active, node) }, `${node} up`, take);
    // After a clean stop, or a fence of a process that lives on.
    yield [
      `${node} resumes`,
      rules.cleanStopChecks ? { ...up, unchecked: minus(unchecked, node) } : up,
    ];
    const recovered = { ...up, unchecked: plus(unchecked, node) };
    yield [`${node} recovers`, recovered];
    if (plus(older, node).length > rules.olderDisks) continue;
    for (const log of ['', ...written]) {
      const disk = { logs: logs.with(node, log), older: plus(older, node) };
      yield [`${node} rolls back to "${log}"`, { ...recovered, ...disk }];
    }
  }
}

/** Whether a replica has what it needs of the leader's epoch to count for a commit, or to join. */
function hasEpoch({ rules, logs, leader, hasWritten }, node) {
  if (!rules.hasMarkers || recordsOf(logs[leader]) === '') return true;
  return hasWritten && newestEpoch(logs[node]) === newestEpoch(logs[leader]);
}

function* leading(state) {
  const { rules, logs, written, leader, isr, hasWritten } = state;
  const own = recordsOf(logs[leader]);
  const epoch = newestEpoch(written.at(-1)) + Number(!hasWritten);
  const needsMarker = rules.hasMarkers && !hasWritten && own !== '';
  const writes = needsMarker ? [`${own}${epoch}`, `${own}m${epoch}`] : [`${own}${epoch}`];
  for (const log of written.length < rules.entries ? writes : []) {
    const more = { logs: logs.with(leader, log), written: [...written, log], hasWritten: true };
    yield [`${leader} writes "${log}"`, { ...state, ...more }];
  }
  const acknowledged = own.slice(0, state.acknowledged.length + 1);
  const has = (node) => logs[node].startsWith(acknowledged) && hasEpoch(state, node);
  if (isr.length >= rules.minimum && isr.every(has))
    yield [`"${acknowledged}" is safe`, { ...state, acknowledged }];
}

/** The logs that a follower can have after its next step. */
function* followed({ rules, logs, leader, hasWritten }, node) {
  const [own, records] = [recordsOf(logs[leader]), recordsOf(logs[node])];
  if (!own.startsWith(records)) {
    yield records.slice(0, -1) + (rules.hasMarkers ? `m${newestEpoch(records)}` : '');
    return;
  }
  if (own !== records) yield own.slice(0, records.length + 1);
  const epoch = newestEpoch(logs[leader]);
  const isAtEpochStart = hasWritten && records !== '' && records === own.split(epoch)[0];
  if (rules.hasMarkers && isAtEpochStart) yield `${records}m${epoch}`;
}

function* following(state) {
  const { logs, leader, isr, active } = state;
  for (const node of minus(active, leader)) {
    for (const log of followed(state, node))
      yield [`${node} follows to "${log}"`, { ...state, logs: logs.with(node, log) }];
    const hasAll = recordsOf(logs[node]) === recordsOf(logs[leader]) && hasEpoch(state, node);
    if (!hasAll || isr.includes(node)) continue;
    const join = (image, topic) => [
      changePartition(image, topic, 0, { leader, isr: plus(isr, node) }),
    ];
    yield [`${node} joins`, checked(decided(state, `${node} joins`, join), node)];
  }
}

/** Each way in which an elected, unchecked replica can decide. */
function* verdicts(state) {
  const { rules, nodes, logs, leader, isr, eligible } = state;
  if (leader === null || isLed(state)) return;
  const [others, safe, active] = [nodes, [...isr, ...eligible], state.active].map((set) =>
    minus(set, leader),
  );
  const own = markedEndOf(logs[leader]);
  const reportOf = (nodeId) => ({
    nodeId,
    ...markedEndOf(logs[nodeId]),
    continues: continues(epochLog(recordsOf(logs[nodeId])), own),
    damaged: false,
  });
  // The leader may not know yet that a broker is in service.
  for (const heard of subsets(active)) {
    const check = { own, others, safe, active: heard, reports: heard.map(reportOf) };
    if (rules.awaitedReplicas(check).length > 0) continue;
    const successor = rules.findSuccessor(check);
    yield successor === undefined
      ? [`${leader} leads`, checked(state, leader)]
      : [`${leader} hands over to ${successor}`, handedOver(state, successor)];
  }
}

const handedOver = (state, nodeId) =>
  decided(state, `to ${nodeId}`, (image) => {
    const changes = [];
    const plan = { image, addConsequences: (records) => changes.push(...records) };
    const request = { topicId: 't', partition: 0, leaderEpoch: 0, successor: { nodeId } };
    handOver(plan, state.leader, [request]);
    return changes;
  });

const stepsOf = (state) => [
  ...(isLed(state) ? [...leading(state), ...following(state)] : verdicts(state)),
  ...faults(state),
];

const circles = (state, depth = 0) =>
  depth > state.nodes.length || verdicts(state).some(([, next]) => circles(next, depth + 1));

function faultOf(state) {
  const { nodes, logs, leader, acknowledged, isr, eligible, active } = state;
  if (isLed(state)) return logs[leader].startsWith(acknowledged) ? undefined : 'loss';
  if (circles(state)) return 'circle';
  const up = [...isr, ...eligible].filter((node) => active.includes(node));
  const mustDecide = up.length >= 2 || active.length === nodes.length;
  return mustDecide && verdicts(state).next().done ? 'stall' : undefined;
}

/** The names of the nodes do not matter, as they may stop and start in any order. */
function keyOf(state) {
  const { active, unchecked, older, isr, eligible, leader } = state;
  const sets = [active, unchecked, older, isr, eligible, [leader]];
  const each = state.nodes.map(
    (n) => `${state.logs[n]}:${sets.reduce((bits, set) => 2 * bits + set.includes(n), 0)}`,
  );
  return `${each.sort()}|${state.written}|${state.acknowledged}|${state.hasWritten}`;
}

const historyOf = ({ before, step }) => (before ? [...historyOf(before), step] : []);

/** The shortest history that ends in a loss, a circle or a stall, and how many states were seen. */
export function explore(variant) {
  const start = startOf(variant);
  const found = new Map([[keyOf(start), { state: start }]]);
  for (const before of found.values()) {
    const fault = faultOf(before.state);
    if (fault) return { fault: `${fault}: ${historyOf(before).join(', ')}`, states: found.size };
    for (const [step, state] of stepsOf(before.state)) {
      const key = keyOf(state);
      if (!found.has(key)) found.set(key, { state, before, step });
    }
  }
  return { fault: undefined, states: found.size };
}

/** Whether the partition `serves` or `waits` after these steps. */
export function outcomeOf(schedule) {
  const state = schedule
    .split(', ')
    .reduce((from, name) => stepsOf(from).find(([step]) => step === name)[1], startOf({}));
  return isLed(state) || !verdicts(state).next().done ? 'serves' : 'waits';
}
