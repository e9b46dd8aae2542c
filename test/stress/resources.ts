import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { median } from '../../bench/system.ts';

const SAMPLE_MS = 5_000;
const QUARTERS = [0, 1, 2, 3];
/**
 * A figure is flat if the last quarter exceeds the second by at most this factor, plus `SLACK`. The
 * first warms up.
 */
const GROWTH_MAX = 1.15;
const SLACK = 5;
/** In a shorter run, retention and caches have not come to their level by the second quarter. */
const JUDGED_MS = 30 * 60_000;

export type Gauges = Readonly<Record<string, () => number>>;

/** What Linux tells of a process. */
export function gaugesOf(name: string, pid: () => number): Gauges {
  const handles = (pattern: RegExp) => (): number =>
    readdirSync(`/proc/${pid()}/fd`).filter((fd) =>
      pattern.test(targetOf(`/proc/${pid()}/fd/${fd}`)),
    ).length;
  const status = (): string => readFileSync(`/proc/${pid()}/status`, 'utf8');
  return {
    [`${name}, memory in MiB`]: () => Number(/RssAnon:\s+(\d+)/.exec(status())![1]) / 1024,
    [`${name}, open files`]: handles(/^\//),
    [`${name}, sockets and other handles`]: handles(/^\w/),
  };
}

/** Empty for a file descriptor that was closed meanwhile. */
function targetOf(link: string): string {
  try {
    return readlinkSync(link);
  } catch {
    return '';
  }
}

/**
 * Reads the gauges until `signal` aborts, and prints the median of each quarter of the time. True
 * if all are flat.
 */
export async function stayFlat(gauges: Gauges, signal: AbortSignal): Promise<boolean> {
  const series = Object.entries(gauges).map(([name, read]) => ({
    name,
    read,
    samples: [] as number[],
  }));
  const sinceMs = performance.now();
  while (!signal.aborted) {
    for (const { read, samples } of series) {
      try {
        samples.push(read());
      } catch {
        // The process is down, or a folder was removed while it was read.
      }
    }
    await sleep(SAMPLE_MS, undefined, { signal }).catch(() => {});
  }
  const isJudged = performance.now() - sinceMs >= JUDGED_MS;
  if (!isJudged) console.log('the run is too short to judge whether these figures are flat:');
  const verdicts = series.map(({ name, samples }) => {
    const size = samples.length / QUARTERS.length;
    const medians = QUARTERS.map((at) => median(samples.slice(at * size, (at + 1) * size)));
    const isFlat = !isJudged || medians[3]! <= medians[1]! * GROWTH_MAX + SLACK;
    console.log(
      `${isFlat ? '' : 'GROWS '}${name}, by quarter: ${medians.map(Math.round).join(', ')}`,
    );
    return isFlat;
  });
  return verdicts.every((isFlat) => isFlat);
}
