import { isDeepStrictEqual } from 'node:util';
import { type Acl, aclText } from '../../base/model/acl.ts';
import type { Quota } from '../../client/api/admin-access.ts';
import type { QueueSettings, QueueSpec } from '../../client/api/admin-queues.ts';
import { withUnit } from '../operations/setting-text.ts';
import type { TopicStep } from '../operations/topic-plan.ts';
import { type Configs, quotaName, RATES, resolveQueue, type TopicType } from './resources.ts';

type TopicStepOf<Action> = Extract<TopicStep, { action: Action }>;

/** One change of the cluster. `at` is the line that asks for it; a removal has none. */
export type Step = { readonly name: string; readonly at?: string } & (
  | (TopicStepOf<'create-topic'> & { readonly type: TopicType })
  | (TopicStepOf<'configure-topic'> & { readonly before: Configs })
  | (TopicStepOf<'add-partitions' | 'change-replicas'> & { readonly from: string })
  | { readonly action: 'delete-topic'; readonly type: TopicType }
  | { readonly action: 'create-queue'; readonly spec: QueueSpec; readonly after: QueueSettings }
  | {
      readonly action: 'change-queue';
      readonly spec: QueueSpec;
      readonly before: QueueSettings;
      readonly after: QueueSettings;
    }
  | { readonly action: 'delete-queue' }
  | { readonly action: 'create-acl' | 'delete-acl'; readonly acl: Acl }
  | {
      readonly action: 'set-quota' | 'delete-quota';
      readonly quota: Quota;
      readonly before: Quota | undefined;
    }
);

export const isOfTopic = (step: Step): step is Extract<Step, TopicStep> =>
  ['create-topic', 'configure-topic', 'add-partitions', 'change-replicas'].includes(step.action);

export type QueueChange = Extract<Step, { action: 'change-queue' }>;

/** The names of the settings in which two versions of a queue differ. */
export const differences = (before: QueueSettings, after: QueueSettings): (keyof QueueSettings)[] =>
  (Object.keys({ ...after, ...before }) as (keyof QueueSettings)[]).filter(
    (key) => !isDeepStrictEqual(before[key], after[key]),
  );

export const addedTopics = ({ before, after }: Pick<QueueChange, 'before' | 'after'>): string[] =>
  after.topics.filter((topic) => !before.topics.includes(topic));

export const removedTopics = ({ before, after }: QueueChange): string[] =>
  before.topics.filter((topic) => !after.topics.includes(topic));

const textOf = (key: string, value: unknown): string =>
  withUnit(key, typeof value === 'string' ? value : JSON.stringify(value));

const arrow = (key: string, from: unknown, to: unknown, absent = 'none'): string =>
  `${key} ${[from ?? absent, to ?? absent].map((value) => textOf(key, value)).join(' -> ')}`;

/** The line of the plan. A new topic or queue shows its settings, so that a wrong unit can be seen. */
export function planText(step: Step): string {
  const shown = Object.entries(settingsOfNew(step)).filter(([, value]) => value !== undefined);
  const texts = shown.map(([key, value]) => `${key} ${textOf(key, value)}`);
  return texts.length === 0 ? stepText(step) : `${stepText(step)}: ${texts.join(', ')}`;
}

function settingsOfNew(step: Step): object {
  if (step.action === 'create-topic') {
    const { partitionCount, replicationFactor, type, set } = step;
    const keyIndex = type === 'topic' ? set['key.index'] : undefined;
    return { partitionCount, replicationFactor, ...set, 'key.index': keyIndex };
  }
  if (step.action !== 'create-queue') return {};
  const { name, after, spec } = step;
  const chosen = differences(resolveQueue(name, { topics: after.topics }), after);
  const own = Object.fromEntries(chosen.map((key) => [key, after[key]]));
  return { topics: after.topics, from: spec.from, ...own };
}

export function stepText(step: Step): string {
  const { name } = step;
  switch (step.action) {
    case 'create-topic':
      return `create ${step.type} ${name}`;
    case 'configure-topic': {
      const keys = [...Object.keys(step.set), ...step.unset];
      const changes = keys.map((key) => arrow(key, step.before.get(key), step.set[key], 'default'));
      return `change ${name}: ${changes.join(', ')}`;
    }
    case 'add-partitions':
      return `change ${name}: ${arrow('partitionCount', step.from, step.to)}`;
    case 'change-replicas':
      return `change ${name}: ${arrow('replicationFactor', step.from, step.to)}`;
    case 'delete-topic':
      return `delete ${step.type} ${name}`;
    case 'create-queue':
      return `create queue ${name}`;
    case 'change-queue': {
      const { before, after } = step;
      const changes = differences(before, after).map((key) => arrow(key, before[key], after[key]));
      return `change queue ${name}: ${changes.join(', ') || `create ${after.deadLetters} again`}`;
    }
    case 'delete-queue':
      return `delete queue ${name}`;
    case 'create-acl':
      return `create ACL: ${aclText(step.acl)}`;
    case 'delete-acl':
      return `delete ACL: ${aclText(step.acl)}`;
    case 'set-quota': {
      const { before = {}, quota } = step;
      const changes = RATES.filter((key) => before[key] !== quota[key]).map((key) =>
        arrow(key, before[key], quota[key]),
      );
      return `set the quota of ${quotaName(quota)}: ${changes.join(', ')}`;
    }
    case 'delete-quota':
      return `delete the quota of ${name}`;
  }
}
