import { DEDUPLICATION_WINDOW } from '../../base/model/deduplication.ts';
import type { TopicPartition } from '../../base/model/ids.ts';
import { outcomesOf } from '../../client/admin/failed-items.ts';
import type { Admin } from '../../client/api/admin.ts';
import type { CreatedTopic } from '../../client/api/admin-topics.ts';
import type { CallOptions, Outcome, ValidateOption } from '../../client/api/calls.ts';
import { type Asking, moveImpacts, tierImpacts, topicSettingImpacts } from './assess-impact.ts';
import { impactsOfCompression } from './compression-impact.ts';
import type { Impact } from './impact.ts';
import { validated } from './validation.ts';

type Settings = Readonly<Record<string, string>>;

/** One call that creates or changes a topic. */
export type TopicStep = { readonly name: string } & (
  | {
      readonly action: 'create-topic';
      /** These two are missing for the cluster's defaults. */
      readonly partitionCount?: number | undefined;
      readonly replicationFactor?: number | undefined;
      readonly set: Settings;
    }
  | {
      readonly action: 'configure-topic';
      readonly set: Settings;
      readonly unset: readonly string[];
    }
  | { readonly action: 'add-partitions' | 'change-replicas'; readonly to: number }
);

/** What the cluster says of steps. */
export interface TopicOutcome {
  readonly lagWarning?: string;
  readonly created?: CreatedTopic;
  readonly moves?: readonly (TopicPartition & { readonly replicaIds: readonly number[] })[];
}

export interface TopicPlan {
  /** What the steps would make. */
  readonly preview: TopicOutcome;
  /** `run` confirms those that need it. */
  readonly impacts: readonly Impact[];
  /** `advice` is what only a topic that exists can tell, and nobody needs to confirm. */
  run(): Promise<TopicOutcome & { readonly advice: readonly Impact[] }>;
}

/** How a front end differs. */
export interface TopicPlanOptions {
  /** Makes and validates the changes, if that is not `asking.admin`. */
  readonly admin?: Admin;
  /** Throws if some of the partitions of a step have failed. By default the first error. */
  readonly checkMoves?: (moves: readonly Outcome<unknown>[]) => unknown;
}

/**
 * Orders, validates and assesses changes of topics, for the command, the console and `apply`. It
 * changes nothing, and rejects if the cluster would refuse a step on the topic as it is now.
 */
export async function planTopicSteps(
  asking: Asking,
  wanted: readonly TopicStep[],
  { admin = asking.admin, checkMoves }: TopicPlanOptions = {},
): Promise<TopicPlan> {
  const steps = inOrder(wanted);
  const call = { ...(asking.signal && { signal: asking.signal }) };
  const send = (step: TopicStep, validateOnly: boolean, force: boolean): Promise<TopicOutcome> =>
    sendTopicStep(admin, step, { ...call, validateOnly }, force, checkMoves);
  const preview = {};
  const impacts: Impact[] = [];
  const forced = new Set<TopicStep>();
  for (const step of steps) {
    const checked = await validated((force) => send(step, true, force));
    Object.assign(preview, checked.preview);
    impacts.push(...checked.losses);
    if (checked.force) forced.add(step);
  }
  for (const step of steps) impacts.push(...(await impactsOf(asking, step, preview)));
  return {
    preview,
    impacts,
    async run() {
      const outcome = {};
      for (const step of steps) Object.assign(outcome, await send(step, false, forced.has(step)));
      const created = steps.find((step) => step.action === 'create-topic');
      return {
        ...outcome,
        advice: created ? await adviceOn(asking, created.name, created.set) : [],
      };
    },
  };
}

/**
 * Settings come first, as added partitions cannot be taken back. But a topic gets no partitions once
 * it has a deduplication window.
 */
export function inOrder<Step extends TopicStep>(steps: readonly Step[]): Step[] {
  const rankOf = (step: TopicStep): number => {
    if (step.action !== 'configure-topic') return RANKS[step.action];
    const window = step.set[DEDUPLICATION_WINDOW];
    return window === undefined || Number.parseFloat(window) === 0 ? 1 : 3;
  };
  return steps.toSorted((a, b) => rankOf(a) - rankOf(b));
}

const RANKS = { 'create-topic': 0, 'add-partitions': 2, 'change-replicas': 4 } as const;

/** For a topic that was just created with these settings. */
export const adviceOn = async (asking: Asking, name: string, set: Settings): Promise<Impact[]> =>
  (await tierImpacts(asking, name, { set })).filter(({ deletes }) => !deletes);

export function succeeded<T>(outcomes: readonly Outcome<T>[]): readonly Outcome<T>[] {
  for (const { error } of outcomes) if (error !== undefined) throw error;
  return outcomes;
}

export async function sendTopicStep(
  admin: Admin,
  step: TopicStep,
  call: CallOptions & ValidateOption,
  force: boolean,
  checkMoves: TopicPlanOptions['checkMoves'] = succeeded,
): Promise<TopicOutcome> {
  const { name } = step;
  switch (step.action) {
    case 'create-topic': {
      const { partitionCount = 0, replicationFactor = 0, set: configs } = step;
      const spec = { name, partitionCount, replicationFactor, configs };
      return { created: await admin.createTopic(spec, { ...call, force }) };
    }
    case 'configure-topic':
      await admin.alterConfigs([{ name, set: step.set, unset: step.unset }], { ...call, force });
      return {};
    case 'add-partitions': {
      const [grown] = await admin.createPartitions([{ name, totalCount: step.to }], {
        ...call,
        force,
      });
      return grown?.warning === undefined ? {} : { lagWarning: grown.warning };
    }
    case 'change-replicas': {
      const topics = [{ topic: name, replicationFactor: step.to }];
      const moves = await outcomesOf(admin.reassignPartitions({ topics }, { ...call, force }));
      checkMoves(moves);
      return { moves };
    }
  }
}

async function impactsOf(
  asking: Asking,
  step: TopicStep,
  { moves = [], lagWarning }: TopicOutcome,
): Promise<Impact[]> {
  const { name } = step;
  switch (step.action) {
    case 'create-topic':
      return impactsOfCompression(name, step.set);
    case 'configure-topic':
      return await topicSettingImpacts(asking, name, step);
    case 'add-partitions':
      return lagWarning === undefined ? [] : [{ text: lagWarning, deletes: false }];
    case 'change-replicas':
      return await moveImpacts(asking, moves);
  }
}
