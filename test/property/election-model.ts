import { handOver } from '../../src/core/controller/partitions/hand-over.ts';
import {
  changePartition,
  resignLeaderships,
  takeLeaderships,
} from '../../src/core/controller/partitions/partition-changes.ts';
import { continues, predates, skipsRecords } from '../../src/core/replication/divergence.ts';
import { awaitedReplicas, findSuccessor } from '../../src/core/replication/successor.ts';
import {
  deletedBefore,
  epochLogOf,
  logStartOf,
  markedEndOf,
  newestEpoch,
  recordsOf,
  startedOver,
  withMarker,
  withoutLast,
  withRecord,
} from './election-logs.ts';

// All histories of one partition under the real rules of the controller and of the election.
//
// Only epochs in which something is written get a number, so there are finitely many states. A disk
// may roll back to any log that a leader has had. Not modelled: moves and messages in flight.

const DEFAULTS = {
  replicas: 3,
  minimum: 2,
  /** How many records and markers leaders write. */
  entries: 2,
  /** How many may be older at a time. One counts until it has joined the ISR or passed its check. */
  olderDisks: 1,
  hasMarkers: true,
  /** Whether a leader deletes all safe records, once. */
  deletes: false,
  /** Whether an operator holds an unclean election, once. */
  electsUnclean: false,
  skipsRecords,
  awaitedReplicas,
  findSuccessor,
  cleanStopChecks: false,
};

const plus = (set, node) => [...new Set([...set, node])].sort();
const minus = (set, ...gone) => set.filter((each) => !gone.includes(each));
const subsets = (set) => set.reduce((all, n) => all.flatMap((some) => [some, [...some, n]]), [[]]);
const isLed = ({ leader, unchecked }) => leader !== null && !unchecked.includes(leader);

const checked = (state, node) => ({
  ...state,
  unchecked: minus(state.unchecked, node),
  // A log that has just started over has no epoch yet, so it cannot outrank the next older disk.
  older: state.logs[node].endsWith('/') ? state.older : minus(state.older, node),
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
    /** The leader's log just after the deletion. */
    deleted: '',
    /** Acknowledged records below this offset were deleted on purpose. */
    keptFrom: 0,
    uncleanEpoch: 0,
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
    for (const log of new Set(['', ...written, state.deleted])) {
      const disk = { logs: logs.with(node, log), older: plus(older, node) };
      yield [`${node} rolls back to "${log}"`, { ...recovered, ...disk }];
    }
  }
}

/** Any replica in service may be chosen. The records that it lacks are given up. */
function* uncleanElections(state) {
  const { rules, logs, written, active, uncleanEpoch } = state;
  if (!rules.electsUnclean || uncleanEpoch > 0 || isLed(state)) return;
  for (const leader of active) {
    let { acknowledged } = state;
    while (!recordsOf(logs[leader]).startsWith(acknowledged))
      acknowledged = acknowledged.slice(0, -1);
    const keptFrom = Math.min(state.keptFrom, acknowledged.length);
    const elected = { leader, isr: [leader], eligible: [], hasWritten: false, acknowledged };
    const epoch = newestEpoch(written.at(-1)) + 1;
    yield [
      `${leader} is elected unclean`,
      checked({ ...state, ...elected, keptFrom, uncleanEpoch: epoch }, leader),
    ];
  }
}

/** What a follower must do to its log before its leader accepts it; undefined if nothing. */
function mended({ rules, logs, leader, isr, eligible, uncleanEpoch }, node) {
  const [own, log] = [logs[leader], logs[node]];
  const { length } = recordsOf(log);
  if (length < logStartOf(own)) return startedOver(own);
  if (length > logStartOf(log)) {
    const agrees = recordsOf(own)[length - 1] === recordsOf(log).at(-1);
    return agrees ? undefined : withoutLast(log, rules.hasMarkers);
  }
  if (length === 0) return undefined;
  const end = markedEndOf(log);
  const isOld = rules.hasMarkers && predates(end, uncleanEpoch);
  const isCurrent = [...isr, ...eligible].includes(node) && !isOld;
  const skips = !isCurrent && rules.skipsRecords(epochLogOf(own), end);
  return skips || length > recordsOf(own).length ? startedOver(own) : undefined;
}

/** Whether the leader counts a replica up to this offset. */
const reaches = (state, node, offset) =>
  recordsOf(state.logs[node]).length >= offset &&
  hasEpoch(state, node) &&
  mended(state, node) === undefined;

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
  const writes = (needsMarker ? [withRecord, withMarker] : [withRecord]).map((add) =>
    add(logs[leader], epoch),
  );
  for (const log of written.length < rules.entries ? writes : []) {
    const more = { logs: logs.with(leader, log), written: [...written, log], hasWritten: true };
    yield [`${leader} writes "${log}"`, { ...state, ...more }];
  }
  const acknowledged = own.slice(0, state.acknowledged.length + 1);
  const has = (node) => reaches(state, node, acknowledged.length);
  if (own.length > state.acknowledged.length && isr.length >= rules.minimum && isr.every(has)) {
    // A log that an unclean election gave up may lead again. Its deleted records stay deleted.
    const removed = recordsOf(state.deleted).slice(0, logStartOf(state.deleted));
    const keptFrom = removed.startsWith(acknowledged) ? acknowledged.length : state.keptFrom;
    yield [`"${acknowledged}" is safe`, { ...state, acknowledged, keptFrom }];
  }
  if (!rules.deletes || needsMarker || state.deleted !== '' || state.acknowledged === '') return;
  const keptFrom = state.acknowledged.length;
  const deleted = deletedBefore(logs[leader], keptFrom, rules.hasMarkers);
  yield [`${leader} deletes`, { ...state, logs: logs.with(leader, deleted), deleted, keptFrom }];
}

/** The logs that a follower can have after its next step. */
function* followed(state, node) {
  const { rules, logs, leader, hasWritten } = state;
  const log = logs[node];
  const [own, records, start] = [recordsOf(logs[leader]), recordsOf(log), logStartOf(logs[leader])];
  const truncated = mended(state, node);
  if (truncated !== undefined) {
    yield truncated;
    return;
  }
  if (records.length < own.length) yield withRecord(log, own[records.length]);
  if (logStartOf(log) < start) yield deletedBefore(log, start, rules.hasMarkers);
  const epoch = newestEpoch(logs[leader]);
  const isAtEpochStart =
    hasWritten && records !== '' && records.length === Math.max(start, own.split(epoch)[0].length);
  if (rules.hasMarkers && isAtEpochStart) yield withMarker(log, epoch);
}

function* following(state) {
  const { logs, leader, isr, active } = state;
  for (const node of minus(active, leader)) {
    for (const log of followed(state, node))
      yield [`${node} follows to "${log}"`, { ...state, logs: logs.with(node, log) }];
    const hasAll =
      reaches(state, node, recordsOf(logs[leader]).length) &&
      logStartOf(logs[node]) >= logStartOf(logs[leader]);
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
    continues: continues(epochLogOf(logs[nodeId]), own),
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
    const plan = { image, addWithoutLimit: (records) => changes.push(...records) };
    const request = { topicId: 't', partition: 0, leaderEpoch: 0, successor: { nodeId } };
    handOver(plan, state.leader, [request]);
    return changes;
  });

const stepsOf = (state) => [
  ...(isLed(state) ? [...leading(state), ...following(state)] : verdicts(state)),
  ...faults(state),
  ...uncleanElections(state),
];

const circles = (state, depth = 0) =>
  depth > state.nodes.length || verdicts(state).some(([, next]) => circles(next, depth + 1));

function hasAcknowledged({ acknowledged, keptFrom, uncleanEpoch }, log) {
  const kept = acknowledged.slice(keptFrom);
  // Only an unclean election may give the offsets of deleted records to new ones.
  if (kept === '') return uncleanEpoch > 0 || recordsOf(log).length >= keptFrom;
  return logStartOf(log) <= keptFrom && recordsOf(log).startsWith(kept, keptFrom);
}

function faultOf(state) {
  const { nodes, logs, leader, isr, eligible, active } = state;
  if (isLed(state)) return hasAcknowledged(state, logs[leader]) ? undefined : 'loss';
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
  return `${each.sort()}|${state.written}|${state.acknowledged}|${state.hasWritten}|${state.deleted}|${state.keptFrom}|${state.uncleanEpoch}`;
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
