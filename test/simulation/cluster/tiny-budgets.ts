import { SimulatedRandom } from '../env/simulated-random.ts';
import type { ClusterPlan } from './cluster-plan.ts';

/** Gives a quarter of the seeds a budget for state that is always or often full. */
export function withTinyBudgets(plan: ClusterPlan): ClusterPlan {
  const random = new SimulatedRandom(plan.seed).fork('tiny budgets');
  if (random.uint32() % 4 !== 0) return plan;
  const settings = {
    ...plan.shape.settings,
    'state.heap.bytes': random.pick(['1KiB', '64KiB', '96KiB', '128KiB', '256KiB']),
    'state.off.heap.bytes': random.pick(['1KiB', '16KiB', '2MiB']),
  };
  return { ...plan, shape: { ...plan.shape, settings } };
}

export const hasTinyBudget = ({ settings }: Pick<ClusterPlan['shape'], 'settings'>): boolean =>
  'state.heap.bytes' in settings;
