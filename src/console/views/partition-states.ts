import type { ClusterSurvey } from '../../client/api/admin-cluster.ts';
import type { TopicDescription } from '../../client/api/admin-topics.ts';
import { observer } from '../../client/health/observed.ts';
import { type Ailment, ailments, problemsOf } from '../../model/ailments.ts';
import type { PartitionState } from '../api.ts';

export type ObservedState = PartitionState & {
  readonly isBlocked: boolean;
  readonly isInternal: boolean;
};

/** The partitions of a topic as they are, also if the metadata are stale. */
export const statesOf = (
  survey: ClusterSurvey,
  { name, internal, partitions }: TopicDescription,
): ObservedState[] =>
  partitions.map(observer(survey)).map((each) => ({
    ...each,
    topic: name,
    isInternal: internal,
    problem: problemsOf(each)[0] ?? null,
  }));

export const worstOf = (partitions: readonly PartitionState[]): Ailment | null =>
  ailments.find((ailment) => partitions.some(({ problem }) => problem === ailment)) ?? null;

/** The partitions that have a problem. The many of internal topics must not bury those of users. */
export const troubledOf = <State extends ObservedState>(partitions: readonly State[]): State[] =>
  [false, true].flatMap((internal) =>
    ailments.flatMap((ailment) =>
      partitions.filter(
        ({ isInternal, problem }) => isInternal === internal && problem === ailment,
      ),
    ),
  );
