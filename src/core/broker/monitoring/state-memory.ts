import { type Problem, problem } from '../../../base/model/problems.ts';
import { sizeText } from '../../../base/model/quantities.ts';
import type { StateBudget } from '../../../base/model/state-budget.ts';
import type { Metrics } from '../../../base/telemetry/metrics.ts';

/** The alert `VarveMemoryLow` has the same share. */
const WARNING_SHARE = 0.8;

const poolsOf = ({ heap, offHeap, tls }: StateBudget) =>
  Object.entries({ heap, 'off-heap': offHeap, tls });

export function registerStateMetrics(metrics: Metrics, budget: StateBudget): void {
  const used = metrics.gauge(
    'varve_state_bytes',
    'Estimated memory of each kind of state, in heap, off-heap or tls, with caches.',
    ['memory', 'kind'],
  );
  const held = metrics.gauge('varve_state_held_bytes', 'State that is no cache.', ['memory']);
  const limit = metrics.gauge('varve_state_limit_bytes', 'The budget for state.', ['memory']);
  for (const [memory, pool] of poolsOf(budget)) {
    const shown = new Set<string>();
    limit.labels(memory).set(pool.limitBytes);
    metrics.beforeExpose(() => {
      const kinds = pool.bytesByKind();
      for (const kind of kinds.keys()) shown.add(kind);
      for (const kind of shown) used.labels(memory, kind).set(kinds.get(kind) ?? 0);
      held.labels(memory).set(pool.heldBytes());
    });
  }
}

/** @param mayName whether the caller may learn of a topic, group or queue with this name */
export function* memoryProblems(
  { nodeId, stateBudget }: { readonly nodeId: number; readonly stateBudget: StateBudget },
  mayName: (name: string) => boolean,
): Iterable<Problem> {
  for (const [memory, pool] of poolsOf(stateBudget)) {
    const share = pool.heldBytes() / pool.limitBytes;
    if (share < WARNING_SHARE) continue;
    const { kind, name, bytes } = pool.largest()!;
    const holder = name !== '' && mayName(name) ? `${kind} of ${name}` : kind;
    yield problem('memory-low', {
      cause: `node ${nodeId} uses ${Math.round(100 * share)}% of its ${sizeText(pool.limitBytes)} of ${memory} memory for state, ${sizeText(pool.heldBytes(kind))} for ${kind}, and the largest holder is ${holder} with ${sizeText(bytes)}`,
      nextStep: 'reduce that state, give the node more memory, or add brokers',
      nodeIds: [nodeId],
    });
  }
}
