import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hasEnoughRuns } from '../rounds.ts';
import type { Row } from '../rows.ts';
import type { Mode, Scenario, ServiceScenario, SystemName } from '../scenario.ts';
import { groups, scenarios } from '../scenarios.ts';
import { CURVE_FIGURES, curveMetric } from '../service-scenario.ts';
import { median } from '../system.ts';
import { formatNumber, formatRange } from '../table.ts';
import { type Bar, type Panel, renderChart } from './chart.ts';
import { type Plot, renderCurves } from './curve-chart.ts';

/**
 * Writes `summary.md` and a chart a group; returns their paths. Rows of scenarios no longer known
 * are left out.
 */
export function writeReport(rows: readonly Row[], folder: string): string[] {
  const files = renderReport(rows);
  for (const [name, text] of files) writeFileSync(join(folder, name), text);
  return [...files.keys()].map((name) => join(folder, name));
}

/** Texts by the name of their file. */
export function renderReport(rows: readonly Row[]): Map<string, string> {
  const files = new Map<string, string>();
  const sections: string[] = [];
  for (const group of groups) {
    const measured = scenarios
      .filter((scenario) => scenario.group === group)
      .map((scenario) => ({ scenario, rows: ofMostRuns(newestOf(scenario, rows)) }))
      .filter((one) => one.rows.length > 0);
    if (measured.length === 0) continue;
    const chart =
      group === 'curve'
        ? renderCurves(measured.flatMap(plotsOf))
        : renderChart(measured.flatMap(panelsOf));
    files.set(`${group}.svg`, chart);
    sections.push(`## ${group}\n\n![${group}](${group}.svg)\n\n${table(measured)}`);
  }
  files.set('summary.md', `${HEAD}\n\n${sections.join('\n\n')}\n`);
  return files;
}

const HEAD = `# What the bench measured

\`npm run bench -- --report\` makes this page from the rows beside it. Each figure is the median of the runs
at the newest commit that has measured its scenario, with their range in brackets. [The method](../README.md)
says what is measured and what the figures do not say. \`fsync\`: a record is acknowledged after an fsync; \`no-fsync\`:
from the page cache; \`default\`: as each system comes.`;

interface Measured {
  readonly scenario: Scenario;
  /** Of one commit. */
  readonly rows: readonly Row[];
}

/** Figures of different commits must not stand side by side. */
function newestOf({ name }: Scenario, rows: readonly Row[]): Row[] {
  const own = rows.filter(({ scenario }) => scenario === name);
  const newest = own.toSorted((a, b) => a.time.localeCompare(b.time)).at(-1);
  return own.filter(
    ({ commit, machine }) => commit === newest!.commit && machine === newest!.machine,
  );
}

const ofMostRuns = (rows: readonly Row[]): Row[] =>
  [...Map.groupBy(rows, ({ system, mode }) => `${system} ${mode}`).values()].flatMap((own) =>
    [...Map.groupBy(own, ({ metric }) => metric).values()]
      .filter((same) => hasEnoughRuns(runsIn(same), runsIn(own)))
      .flat(),
  );

/** Each round counts as a run. */
const runsIn = (rows: readonly Row[]): number =>
  [...Map.groupBy(rows, ({ time }) => time).values()].reduce(
    (sum, run) => sum + Math.max(...run.map(({ rounds = 1 }) => rounds)),
    0,
  );

function panelsOf({ scenario, rows: all }: Measured): Panel[] {
  const { name, columns, chartedColumns = 1 } = scenario;
  return columns.slice(0, chartedColumns).flatMap((metric) => {
    const own = all.filter((row) => row.metric === metric);
    const extent = runsIn(own) > 1 ? `, median of ${runsIn(own)} runs` : '';
    const labelOf = ({ system, mode }: Row): string =>
      mode === 'default' ? titles[system] : `${titles[system]}, ${mode}`;
    const sorted = own.toSorted((a, b) => order(a.system) - order(b.system));
    const bars = [...Map.groupBy(sorted, labelOf)].map(
      ([label, rows]): Bar => ({
        label,
        system: rows[0]!.system,
        value: median(rows.map(({ value }) => value)),
      }),
    );
    const title = `${name}: ${metric.replaceAll('_', ' ')}${extent}`;
    return bars.length === 0 ? [] : [{ title, unit: own[0]!.unit, bars }];
  });
}

function plotsOf({ scenario, rows }: Measured): Plot[] {
  const { partitions, curveRates = [] } = scenario as ServiceScenario;
  const systems = scenario.systems.toSorted((a, b) => order(a) - order(b));
  return Object.entries(CURVE_FIGURES).map(([figure, title]) => ({
    title: `${partitions} ${partitions === 1 ? 'partition' : 'partitions'}: ${title}`,
    curves: systems.map((system) => ({
      system,
      label: titles[system],
      points: curveRates.flatMap((rate) => {
        const own = rows.filter(
          (row) => row.system === system && row.metric === curveMetric(figure, rate),
        );
        return own.length === 0 ? [] : { rate, value: median(own.map(({ value }) => value)) };
      }),
    })),
  }));
}

/** In this order, so that what is loaded by the same client stands side by side. */
const titles: Readonly<Record<SystemName, string>> = {
  varve: 'Varve',
  'varve-before': 'Varve before',
  'varve-command': 'the command',
  'varve-grpc': 'plain gRPC',
  'varve-http': 'HTTP',
  'varve-kafkajs': 'Varve by kafkajs',
  'bare-grpc': 'a bare gRPC server',
  'varve-kafka': 'Varve by Kafka’s client',
  kafka: 'Kafka',
  'kafka-modern': 'Kafka with KIP-848 groups',
  'kafka-defaults': 'Kafka by default batches',
  'varve-perf': 'Varve by perf tool',
  'kafka-perf': 'Kafka by perf tool',
  'varve-librdkafka': 'Varve by librdkafka',
  'kafka-librdkafka': 'Kafka by librdkafka',
  kafkajs: 'Kafka by kafkajs',
  platformatic: 'Kafka by Platformatic',
  nats: 'NATS',
  'nats-fsync': 'NATS with fsync',
  postgres: 'PostgreSQL',
  rabbitmq: 'RabbitMQ',
  bullmq: 'BullMQ',
  limit: 'limit',
};
const allSystems = Object.keys(titles) as SystemName[];
const order = (system: SystemName): number => allSystems.indexOf(system);

function table(measured: readonly Measured[]): string {
  const systems = allSystems.filter((system) =>
    measured.some(({ rows }) => rows.some((row) => row.system === system)),
  );
  const lines = measured.flatMap(({ scenario, rows }) =>
    scenario.modes.flatMap((mode) =>
      scenario.columns.map((metric) => line(rows, mode, metric, systems)),
    ),
  );
  const present = lines.filter((cells) => cells !== undefined);
  const header = ['scenario', 'mode', 'figure', ...systems.map((system) => titles[system])];
  const runs = new Map(measured.map(({ rows }) => [rows[0]!.time, rows]));
  const notes = [...runs.values()].map(noteOf).join('\n');
  return `${markdownTable([header, ...present])}\n\n${notes}`;
}

function line(
  rows: readonly Row[],
  mode: Mode,
  metric: string,
  systems: readonly SystemName[],
): string[] | undefined {
  const own = rows.filter((row) => row.mode === mode && row.metric === metric);
  const [first] = own;
  if (first === undefined) return undefined;
  const name = `${metric.replaceAll('_', ' ')}, ${first.unit}`;
  const cells = systems.map((system) => cellOf(own.filter((one) => one.system === system)));
  return [first.scenario, mode, name, ...cells];
}

/** The median, and the range if there are several runs. */
function cellOf(rows: readonly Row[]): string {
  if (rows.length === 0) return '';
  const middle = formatNumber(median(rows.map(({ value }) => value)));
  const all = rows.flatMap(({ value, range }) => range ?? value);
  if (all.length === 1) return middle;
  return `${middle} (${formatRange(all)})`;
}

function noteOf(rows: readonly Row[]): string {
  const { time, commit, machine } = rows[0]!;
  const loads = rows.flatMap(({ load }) => (load === undefined ? [] : [load[0]]));
  const least = loads.length === 0 ? '' : `, load average from ${Math.min(...loads)} at a start`;
  return `- ${time}, ${runsIn(rows) === 1 ? 'one run' : `up to ${runsIn(rows)} runs`}, commit ${commit}, ${machine}${least}`;
}

function markdownTable([header, ...rows]: readonly (readonly string[])[]): string {
  const lineOf = (cells: readonly string[]) => `| ${cells.join(' | ')} |`;
  return [lineOf(header!), lineOf(header!.map(() => '---')), ...rows.map(lineOf)].join('\n');
}
