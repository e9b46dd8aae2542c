import { parseArgs } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import type { Turn } from './cpu-meter.ts';
import type { Cost } from './large-cluster.ts';
import { PARTITIONS_PER_TOPIC, type Size, scaleEvents } from './scale-events.ts';
import { KINDS } from './traffic.ts';

/** Five brokers leave two that do not vote, and each node has a loopback address of its own. */
const [LEAST_BROKERS, MAX_BROKERS] = [5, 250];

/**
 * `npm run sim -- --suite scale`: prints what each event costs a cluster of one size. Returns the
 * exit code.
 */
export async function runScale(args: readonly string[]): Promise<number> {
  const size = sizeOf(args);
  // Steps of marking would hide in the turns of nodes, as only whole collections are reported.
  setFlagsFromString('--no-incremental-marking');
  console.log(`${size.brokers} brokers, ${size.partitions} partitions with three replicas\n`);
  const columns = [
    ...['event', 'simulated s', ...KINDS.map((kind) => `${kind}: messages; KB`)],
    ...[
      'CPU of all nodes, ms',
      'of the busiest, ms',
      'longest turn in service, ms',
      'out of service, ms',
    ],
  ];
  printRow(columns);
  printRow(columns.map(() => '---'));
  for await (const [event, cost] of scaleEvents(size)) printRow([event, ...figuresOf(cost)]);
  const { maxRSS, userCPUTime } = process.resourceUsage();
  console.log(
    `\nThe run took ${whole(userCPUTime / 1e6)} s of CPU and ${whole(maxRSS / 1024)} MiB.`,
  );
  return 0;
}

function figuresOf({ virtualMs, traffic, turns }: Cost): string[] {
  const byNode = [...Map.groupBy(turns, ({ node }) => node).values()];
  return [
    (virtualMs / 1000).toFixed(1),
    ...KINDS.map(
      (kind) => `${whole(traffic[kind].messages)}; ${whole(traffic[kind].bytes / 1000)}`,
    ),
    whole(totalMs(turns)),
    whole(Math.max(0, ...byNode.map(totalMs))),
    whole(longestMs(turns.filter(({ isInService }) => isInService))),
    whole(longestMs(turns.filter(({ isInService }) => !isInService))),
  ];
}

const totalMs = (turns: readonly Turn[]): number =>
  turns.reduce((sum, { cpuMs }) => sum + cpuMs, 0);
const longestMs = (turns: readonly Turn[]): number =>
  turns.reduce((most, { cpuMs }) => Math.max(most, cpuMs), 0);

function sizeOf(args: readonly string[]): Size {
  const { values } = parseArgs({
    args: [...args],
    options: {
      suite: { type: 'string' },
      brokers: { type: 'string', default: '10' },
      partitions: { type: 'string', default: '10000' },
    },
  });
  const [brokers, partitions] = [Number(values.brokers), Number(values.partitions)];
  if (!Number.isInteger(brokers) || brokers < LEAST_BROKERS || brokers > MAX_BROKERS) {
    const range = `${LEAST_BROKERS} to ${MAX_BROKERS}`;
    throw new Error(`--brokers is ${values.brokers}, and must be a whole number from ${range}`);
  }
  if (!(partitions > 0 && partitions % PARTITIONS_PER_TOPIC === 0)) {
    const wanted = `a positive multiple of ${PARTITIONS_PER_TOPIC}, the size of a topic`;
    throw new Error(`--partitions is ${values.partitions}, and must be ${wanted}`);
  }
  return { brokers, partitions };
}

const whole = (value: number): string => Math.round(value).toLocaleString('en-US');
const printRow = (cells: readonly string[]): void => console.log(`| ${cells.join(' | ')} |`);
