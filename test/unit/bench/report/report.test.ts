import { expect, test } from 'vitest';
import { renderReport } from '../../../../bench/report/report.ts';
import { row } from '../rows.ts';

const rows = [
  row({ system: 'limit', metric: 'bandwidth', unit: 'MB/s', value: 300 }),
  row({ metric: 'bandwidth', unit: 'MB/s', value: 150 }),
  row({ system: 'kafka', mode: 'no-fsync', metric: 'bandwidth', unit: 'MB/s', value: 75 }),
];

test('there is a chart for each group with rows, and the summary shows it', () => {
  const files = renderReport([
    ...rows,
    row({ scenario: 'startup', mode: 'default', metric: 'first_ack' }),
  ]);
  expect([...files.keys()]).toEqual(['produce.svg', 'startup.svg', 'summary.md']);
  expect(files.get('summary.md')).toContain('![produce](produce.svg)');
});

test('the table has a line for each figure and mode and a column for each system that was measured', () => {
  const lines = renderReport(rows).get('summary.md')!.split('\n');
  expect(lines).toContain('| scenario | mode | figure | Varve | Kafka | limit |');
  expect(lines).toContain('| produce-1k | fsync | bandwidth, MB/s | 150 |  | 300 |');
  expect(lines).toContain('| produce-1k | no-fsync | bandwidth, MB/s |  | 75.0 |  |');
  expect(lines).toContain(
    '- 2026-11-21T00:00:00.000Z, one run, commit abc, a machine, load average from 0.25 at a start',
  );
});

test('only the newest commit of a scenario is shown', () => {
  const newer = row({
    metric: 'bandwidth',
    unit: 'MB/s',
    value: 160,
    commit: 'def',
    time: '2026-11-22T00:00:00.000Z',
  });
  const summary = renderReport([newer, ...rows]).get('summary.md')!;
  expect(summary).toContain('| produce-1k | fsync | bandwidth, MB/s | 160 |');
  expect(summary).not.toContain('| 150 |');
});

test('chart and table have the median of the runs of a commit', () => {
  const service = { scenario: 'service', mode: 'default', metric: 'throughput' } as const;
  const runs = [444, 111, 555].map((value, day) =>
    row({ ...service, value, time: `2026-11-2${day}T00:00:00.000Z` }),
  );
  const chart = renderReport(runs).get('service.svg')!;
  expect(chart).toContain('median of 3 runs');
  expect(chart.match(/>\d+</g)).toEqual(['>444<']);
  expect(renderReport(runs).get('summary.md')).toContain('| 444 (111–555) |');
});

test('a rate that only one of three runs has reached is left out', () => {
  const runs = [[100, 300, 1000], [100, 300], [100]].flatMap((rates, run) =>
    rates.map((rate) =>
      row({ scenario: 'curve-1', mode: 'default', metric: `p50_at_${rate}`, time: `${run}` }),
    ),
  );
  expect(
    renderReport(runs)
      .get('summary.md')
      .match(/p50 at \d+/g),
  ).toEqual(['p50 at 100', 'p50 at 300']);
});

test('rounds count as runs', () => {
  expect(renderReport([row({ rounds: 3 })]).get('summary.md')).toContain('up to 3 runs');
});

test('a curve has logarithmic axes, and ends at the last rate that its system reached', () => {
  const points = [
    ['varve', 100, 1],
    ['varve', 1_000, 10],
    ['varve', 10_000, 100],
    ['nats', 100, 10],
  ];
  const measured = points.flatMap(([system, rate, value]) =>
    ['p50', 'p99', 'cpu'].map((figure) =>
      row({ scenario: 'curve-1', mode: 'default', system, metric: `${figure}_at_${rate}`, value }),
    ),
  );
  const chart = renderReport(measured).get('curve.svg')!;
  const [varve, nats] = [...chart.matchAll(/points="([^"]+)"/g)].map(([, line]) =>
    line.split(' ').map((point) => point.split(',').map(Number)),
  );
  for (const axis of [0, 1])
    expect(Math.abs(varve[0][axis] + varve[2][axis] - 2 * varve[1][axis])).toBeLessThan(2);
  expect(nats).toEqual([[varve[0][0], varve[1][1]]]);
  expect(chart).not.toMatch(/NaN|Infinity/);
});

test('rows of scenarios that are no longer there are left out', () => {
  expect([...renderReport([row({ scenario: 'gone' })]).keys()]).toEqual(['summary.md']);
});
