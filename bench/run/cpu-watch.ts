import { readFileSync } from 'node:fs';
import { now, type TimedPart } from '../load/clock.ts';

/** How much of the processors processes had used at a moment. */
export interface CpuSample {
  /** On the clock that all processes of the machine share. */
  readonly atUs: number;
  /** User and system time of all their threads. */
  readonly cpuSeconds: number;
}

/**
 * Looks ten times a second how much of the processors processes have used together: when a load was
 * timed is known only after it. Sees nothing where there is no `/proc`.
 */
export class CpuWatch {
  readonly #samples: CpuSample[] = [];
  readonly #timer: NodeJS.Timeout;

  constructor(...pids: readonly number[]) {
    this.#timer = setInterval(() => this.#look(pids), INTERVAL_MS);
  }

  /**
   * In cores, of the timed part of a load; undefined if it was seen less than twice in it, or the
   * load does not tell it.
   */
  coresDuring(part: Partial<TimedPart>): number | undefined {
    return coresDuring(this.#samples, part);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #look(pids: readonly number[]): void {
    try {
      const cpuSeconds = readCpuSeconds(...pids);
      this.#samples.push({ atUs: Number(now() / 1_000n), cpuSeconds });
    } catch {
      // One has ended.
      this.stop();
    }
  }
}

/** Seconds of processor time a second, between the first and the last look within the part. */
export function coresDuring(
  samples: readonly CpuSample[],
  { fromUs, seconds }: Partial<TimedPart>,
): number | undefined {
  if (fromUs === undefined || seconds === undefined) return undefined;
  const endUs = fromUs + seconds * 1e6;
  const inside = samples.filter(({ atUs }) => atUs >= fromUs && atUs <= endUs);
  const [first, last] = [inside[0], inside.at(-1)];
  if (first === undefined || last === undefined || first === last) return undefined;
  return (last.cpuSeconds - first.cpuSeconds) / ((last.atUs - first.atUs) / 1e6);
}

/** The CPU time of running processes together, since their start. Linux only. */
export const readCpuSeconds = (...pids: readonly number[]): number =>
  pids.reduce((sum, pid) => sum + cpuSecondsOf(readFileSync(`/proc/${pid}/stat`, 'utf8')), 0);

/** The CPU time of this process, and of its children that have ended. Linux only. */
export function readOwnCpuSeconds(): number {
  const stat = readFileSync('/proc/self/stat', 'utf8');
  return cpuSecondsOf(stat) + cpuSecondsOf(stat, 16);
}

/**
 * Of the text of `/proc/PID/stat`: the user time in this field, and the system time in the next. The
 * second field is a name in brackets that may hold anything.
 */
export function cpuSecondsOf(stat: string, field = 14): number {
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [user, system] = [Number(fields[field - 3]), Number(fields[field - 2])];
  if (!(user >= 0 && system >= 0)) throw new Error(`not the stat of a process: '${stat}'`);
  return (user + system) / TICKS_PER_SECOND;
}

const INTERVAL_MS = 100;
/** What Linux tells times in, on all that Node runs on. */
const TICKS_PER_SECOND = 100;
