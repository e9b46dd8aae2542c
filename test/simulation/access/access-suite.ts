import { CountedTotals } from '../counted-totals.ts';
import { withoutNeedless } from '../minimise.ts';
import type { SeedSuite } from '../seed-suite.ts';
import { type AccessPlan, drawPlan } from './access-world.ts';
import { type AccessResult, runPlan } from './run-access-seed.ts';

/** Without these, green seeds say little. */
const NEEDED = [
  ...['revoke', 'deny', 'delete', 'records read', 'clients that were told of their refusal'],
  ...['ok after the revocation', 'STALE_METADATA'],
];

/** Users that get rights and lose them, in clusters with faults. */
export const accessSuite: SeedSuite<AccessPlan, AccessResult> = {
  name: 'access',
  seedsForTotals: 30,
  makeTotals: () => new CountedTotals(NEEDED),
  drawPlan,
  runPlan,
  voidReason: ({ counts }) => (counts.has('ok') ? null : 'no user was let in'),
  minimise: async (plan, runs, fails) => ({
    ...plan,
    faults: await withoutNeedless(plan.faults, runs, (faults) => fails({ ...plan, faults })),
  }),
  isTelling: () => true,
};
