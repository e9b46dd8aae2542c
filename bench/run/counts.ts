import type { Child } from './child.ts';
import type { Counts } from './counts-probe.ts';
import { announced } from './workspace.ts';

/** The arguments of Node that make a process count. */
export const COUNTING: readonly string[] = [
  '--import',
  new URL('./counts-probe.ts', import.meta.url).href,
];

const asked = new WeakMap<Child, number>();

/** Only for a process with the probe: the signal would end another. */
export function askCounts(child: Child): Promise<Counts> {
  const number = (asked.get(child) ?? 0) + 1;
  asked.set(child, number);
  process.kill(child.pid, 'SIGUSR2');
  return child.seek(announced<Counts>(`counts ${number}`));
}

export const countsBetween = (before: Counts, after: Counts): Counts => ({
  messages: after.messages - before.messages,
  durableWrites: after.durableWrites - before.durableWrites,
  cpuUs: after.cpuUs - before.cpuUs,
});
