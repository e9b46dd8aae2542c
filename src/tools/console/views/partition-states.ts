import { ailments, problemsOf } from '../../../base/model/ailments.ts';
import type { ClusterSurvey } from '../../../client/api/admin-cluster.ts';
import type { TopicDescription } from '../../../client/api/admin-topics.ts';
import { observer } from '../../../client/health/observed.ts';
import type { WaitOf } from '../../../client/health/waits.ts';
import type { PartitionState } from '../api.ts';

export type ObservedState = PartitionState & {
  readonly isBlocked: boolean;
  readonly isInternal: boolean;
};

const WORST_FIRST = [...new Set(['offline', 'waiting', ...ailments] as const)];

/** The partitions of a topic as they are, also if the metadata are stale. */
export const statesOf = (
  survey: ClusterSurvey,
  { name, internal, partitions }: TopicDescription,
  waitOf: WaitOf,
): ObservedState[] =>
  partitions.map(observer(survey)).map((each) => ({
    ...each,
    topic: name,
    isInternal: internal,
    problem: waitOf(name, each.partition).awaitedIds ? 'waiting' : (problemsOf(each)[0] ?? null),
  }));

export const worstOf = (partitions: readonly PartitionState[]): PartitionState['problem'] =>
  WORST_FIRST.find((ailment) => partitions.some(({ problem }) => problem === ailment)) ?? null;

/** The partitions that have a problem. The many of internal topics must not bury those of users. */
export const troubledOf = <State extends ObservedState>(partitions: readonly State[]): State[] =>
  [false, true].flatMap((internal) =>
    WORST_FIRST.flatMap((ailment) =>
      partitions.filter(
        ({ isInternal, problem }) => isInternal === internal && problem === ailment,
      ),
    ),
  );
