import { expect, test } from 'vitest';
import { continues, endOf } from '../../src/core/replication/divergence.ts';
import { findSuccessor } from '../../src/core/replication/successor.ts';
import { effort } from '../support/effort.ts';
import { epochLog } from '../support/epoch-log.ts';
import { explore, outcomeOf } from './election-model.ts';

const NODES = [0, 1, 2];
/** Two are enough for logs that diverge. Failovers and faults have no limit. */
const ENTRIES = effort(3, 2);
/** At full effort a variant has millions of states. */
const LIMIT_MS = 1_200_000;

test.for([
  ['three replicas and an older disk', {}],
  ['a minimum of 3 and an older disk', { minimum: 3 }],
  ['two replicas and an older disk', { replicas: 2, entries: 3 }],
  ['a minimum of 1 and whole disks', { minimum: 1, olderDisks: 0 }],
  ['no markers and whole disks', { hasMarkers: false, olderDisks: 0 }],
])(
  'with %s, no short history loses a record, circles or stalls',
  { timeout: LIMIT_MS },
  ([, variant]) => {
    const { fault, states } = explore({ entries: ENTRIES, ...variant });
    expect(fault).toBeUndefined();
    expect(states).toBeGreaterThan(1_000);
  },
);

const UNCLEAN = { deletes: true, electsUnclean: true, olderDisks: 0 };

test.for([
  ['an older disk', { deletes: true }],
  ['an unclean election', UNCLEAN],
  ['an unclean election without markers', { ...UNCLEAN, hasMarkers: false }],
])('a deletion and %s lose no other record', { timeout: LIMIT_MS }, ([, variant]) => {
  const { fault, states } = explore({ replicas: effort(3, 2), ...variant });
  expect(fault).toBeUndefined();
  expect(states).toBeGreaterThan(1_000);
});

test.for([
  ['a minimum of 1', { minimum: 1 }],
  ['one replica', { replicas: 1, minimum: 1 }],
  ['two older disks, which vouch for each other', { olderDisks: 2 }],
])('the promise does not cover %s', ([, variant]) => {
  expect(explore(variant).fault).toMatch(/^loss/);
});

test.for([
  [
    'a majority is enough',
    { awaitedReplicas: (check) => (check.reports.length > 0 ? [] : check.others) },
  ],
  ['a timer ends the wait', { awaitedReplicas: () => [] }],
  ['there are no markers', { hasMarkers: false }],
  [
    'all logs compete before there are markers',
    {
      hasMarkers: false,
      olderDisks: 0,
      findSuccessor: (check) => findSuccessor({ ...check, safe: check.others }),
    },
  ],
  [
    'an empty follower kept its start',
    { ...UNCLEAN, hasMarkers: false, skipsRecords: () => false },
  ],
  ['a clean stop counts as a check', { cleanStopChecks: true }],
])('records would be lost if %s', ([, variant]) => {
  expect(explore(variant).fault).toMatch(/^loss/);
});

test.for([
  ['0+1+2 down, 0 recovers, 1 recovers', 'serves'],
  ['0 down, 1 down, 2 down, 0 recovers, 1 recovers', 'waits'],
  ['2 down, 0+1 down, 0 recovers, 2 recovers', 'waits'],
  ['2 down, 1 down, 0 down, 0 resumes', 'serves'],
])('after "%s" the partition %s', ([schedule, outcome]) => {
  expect(outcomeOf(schedule)).toBe(outcome);
});

/** To whom a replica hands over if all three are safe and in service. */
function successorOf(logs, self) {
  const own = endOf(logs[self]);
  const safe = NODES.filter((node) => node !== self);
  const reports = safe.map((nodeId) => ({
    nodeId,
    ...endOf(logs[nodeId]),
    continues: continues(logs[nodeId], own),
  }));
  return findSuccessor({ own, safe, reports });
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
