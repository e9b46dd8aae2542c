import type { SimulatedMachine } from '../env/simulated-env.ts';
import type { CrashScript, Subject } from './explorer.ts';
import { TieredLog } from './tiered-log.ts';

/** The ranges that the disk may have, as `TieredLog.check` gives them. */
type Ranges = readonly string[];

/** @param prepare returns the work that is watched. Afterwards only the last range is allowed. */
const script = (
  name: string,
  ranges: Ranges,
  prepare: (log: TieredLog, machine: SimulatedMachine) => Promise<() => Promise<void>>,
  open = TieredLog.open,
): CrashScript<Ranges> => ({
  name,
  async play(machine, watch) {
    const act = await prepare(await TieredLog.open(machine), machine);
    let allowed = ranges;
    const subject: Subject<Ranges> = {
      expected: () => allowed,
      keyOf: (expected) => `${expected}`,
      inspect: async () => [],
      reopen: async (crashed, expected) => await (await open(crashed)).check(expected),
    };
    watch(subject);
    await act();
    allowed = ranges.slice(-1);
  },
});

const evicting = async (log: TieredLog) => {
  await log.appendTo(5);
  return () => log.evict(4);
};

const seeding = async (log: TieredLog, machine: SimulatedMachine) => {
  const leader = await TieredLog.leaderBeside(machine);
  return () => log.seedFrom(leader);
};

export const tierScripts: readonly CrashScript<Ranges>[] = [
  script('an eviction', ['0 to 5', '4 to 5'], evicting),
  script(
    'an eviction, and lost checkpoints',
    ['0 to 5', '4 to 5'],
    evicting,
    TieredLog.openWithoutCheckpoints,
  ),
  script('a seed of a new replica', ['0 to 0', '4 to 4'], seeding),
  // The removal of evicted segments is not synced, so the emptied log may find them again.
  script(
    'a seed of a replica that has evicted',
    ['2 to 3', '0 to 3', '0 to 2', '0 to 0', '4 to 4'],
    async (log, machine) => {
      await log.appendTo(3);
      await log.evict(2);
      return await seeding(log, machine);
    },
  ),
];
