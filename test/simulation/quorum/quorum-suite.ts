import { withoutNeedless } from '../minimise.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { drawPlan, type Plan } from './plan.ts';
import { QuorumTotals, SEEDS_FOR_TOTALS } from './quorum-totals.ts';
import { type QuorumResult, runPlan, voidReason } from './run-quorum-seed.ts';

/** Whole nodes of the metadata quorum. */
export const quorumSuite: SeedSuite<Plan, QuorumResult> = {
  name: 'raft',
  seedsForTotals: SEEDS_FOR_TOTALS,
  makeTotals: () => new QuorumTotals(),
  drawPlan,
  runPlan,
  voidReason,
  minimise: async (plan, runs, fails) => {
    const half = Math.floor(runs / 2);
    const faults = await withoutNeedless(plan.faults, half, (left) =>
      fails({ ...plan, faults: left }),
    );
    const commands = await withoutNeedless(plan.commands, half, (left) =>
      fails({ ...plan, faults, commands: left }),
    );
    return { ...plan, faults, commands };
  },
  // What comes all the time says little.
  isTelling: (line) => !line.includes('heartbeat'),
};
