import { nameList } from '../../../base/model/name-list.ts';
import { exposuresOf } from '../restore/exposure.ts';
import type { Facts, Warn } from '../restore/inspect-target.ts';
import { relativesOf } from '../restore/live-topics.ts';
import { keepsName } from '../restore/options.ts';
import type { Decision, Plan } from '../restore/plan.ts';
import { NO_ACCESS_STEP } from '../restore/plan-access.ts';
import { planGroups } from '../restore/plan-groups.ts';
import { planQueues, queuePlansOf } from '../restore/plan-queues.ts';
import { planTopic } from '../restore/plan-topics.ts';

const LIMITS = [
  'the bucket has only uploaded records, and shows no common moment: each partition ends at its last upload, so a transaction may be incomplete, and new records reuse the later offsets',
  'the bucket has no groups, queues, scheduled records, users or ACLs, and no topics that were not tiered',
  'a deletion that the bucket had not yet seen is undone, and so is such an erasure unless this cluster has it; repeat it after the restore',
];

/** The restore of one topic. */
export interface Step {
  readonly facts: Facts;
  readonly decision: Decision;
}

/** Groups and queues keep the progress that the cluster has in another copy of the topic. */
export function planStep(facts: Facts): Step {
  const { selection, options, cluster } = facts;
  const topic = selection.topics[0]!;
  const warnings = [...selection.warnings];
  const warn: Warn = (text) => void warnings.push(text);
  // With `topic`, the plan would advise on other backups.
  const naming = { topic: undefined, as: keepsName(options) ? undefined : topic.name };
  const topicPlan = planTopic({ ...facts, options: { ...options, ...naming } }, topic, warn);
  for (const { topic: other } of relativesOf(cluster.image, topic)) {
    const origin = other.restore?.origins.find(({ topicId }) => topicId === topic.backup.topicId);
    const ahead = (origin?.ends ?? []).flatMap((end, at) =>
      end > (topic.limits[at]?.end ?? 0) ? `${at}` : [],
    );
    const what = other.deletion
      ? `the deleted topic ${other.deletion.name}`
      : `topic ${other.name}`;
    if (ahead.length > 0)
      warn(
        `${what} was restored with newer records than the bucket has, in partition ${nameList(ahead)}`,
      );
    if (other.deletion) warn(`${topic.name} will lack what this cluster has added to ${what}`);
  }
  const queues = planQueues(facts, warn);
  for (const text of exposuresOf(facts)) warn(text);
  const plan: Plan = {
    backup: selection.manifest.id,
    olderBackups: [],
    asOfMs: selection.manifest.timeMs,
    topics: [topicPlan],
    groups: facts.live.groups.size > 0 ? planGroups(facts, warn) : [],
    queues: queuePlansOf(queues),
    schedules: [],
    users: [],
    rights: [],
    settings: {},
    warnings,
  };
  return { facts, decision: { plan, access: NO_ACCESS_STEP, queues } };
}

/** What the operator sees of all steps. There must be at least one. */
export function joinPlans(
  steps: readonly Step[],
  leftOut: readonly string[],
  tierProblem: string | undefined,
): Plan {
  const plans = steps.map(({ decision }) => decision.plan);
  return {
    ...plans[0]!,
    backup: '',
    asOfMs: plans.reduce((max, { asOfMs }) => Math.max(max, asOfMs), 0),
    topics: plans.flatMap(({ topics }) => topics),
    groups: plans.flatMap(({ groups }) => groups),
    queues: plans.flatMap(({ queues }) => queues),
    warnings: [
      ...LIMITS,
      ...leftOut,
      ...(tierProblem ? [`this cluster may not upload the restored records: ${tierProblem}`] : []),
      ...plans.flatMap(({ warnings }) => warnings),
    ],
  };
}
