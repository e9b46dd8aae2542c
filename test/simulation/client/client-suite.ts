import { CountedTotals } from '../counted-totals.ts';
import { withoutNeedless } from '../minimise.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { type ClientPlan, drawPlan, FAULT_KINDS } from './client-plan.ts';
import { type ClientResult, runPlan, voidReason } from './run-client-seed.ts';

/** Green seeds say little unless these have occurred. */
const NEEDED: readonly string[] = [
  ...FAULT_KINDS.map((kind) => `fault ${kind}`),
  ...['for await', 'batches', 'run'].map((way) => `loops with ${way}`),
  ...['throw', 'hang', 'pause', 'seek', 'stop', 'close'].map((deed) => `handlers that ${deed}`),
  ...['hooks that throw', 'long rests', 'commits with gaps', 'loops ended by an unreadable record'],
  ...['projections rebuilt', 'saves that fail', 'replays that catch up'],
  'warning: records were deleted before they were read',
  'warning: the member has lost its partitions',
  'warning: close has stopped waiting for work on records',
];

/** Drawn programs that use the client against a cluster under faults. */
export const clientSuite: SeedSuite<ClientPlan, ClientResult> = {
  name: 'client',
  seedsForTotals: 100,
  makeTotals: () => new CountedTotals(NEEDED),
  drawPlan,
  runPlan,
  voidReason,
  minimise: async (plan, runs, fails) => ({
    ...plan,
    faults: await withoutNeedless(plan.faults, runs, (faults) => fails({ ...plan, faults })),
  }),
  isTelling: (line) => !/ (begins|finishes) orders/.test(line),
};
