import type { Acl } from '../../base/model/acl.ts';
import { closesStore } from '../../base/model/cutover.ts';
import { INHERITED_SETTINGS } from '../../base/model/snapshot-table.ts';
import { requestOf, settingsOf } from '../../client/admin/queue-spec.ts';
import type { Quota, QuotaEntity } from '../../client/api/admin-access.ts';
import type { QueueSettings, QueueSpec } from '../../client/api/admin-queues.ts';
import type { TopicDescription } from '../../client/api/admin-topics.ts';
import { TopicConfigRules } from '../../core/controller/topics/topic-configs.ts';
import { inertTopicSettings } from '../../core/log/inert-settings.ts';
import { topicLogSettings } from '../../core/log/topic-config.ts';
import {
  declaredSettings,
  publicSettingsOf,
} from '../../features/queues/controller/queue-settings.ts';

export type Configs = ReadonlyMap<string, string>;
export type TopicType = 'topic' | 'store' | 'table';

export const KEY_INDEXES = { topic: undefined, store: 'events', table: 'table' } as const;
export const RATES = [
  'producerByteRate',
  'consumerByteRate',
  'controllerMutationRate',
  'connectionCreationRate',
] as const;

export interface Located {
  /** `FILE:LINE` */
  readonly at: string;
}

export interface DeclaredTopic extends Located {
  readonly name: string;
  readonly type: TopicType;
  readonly partitionCount?: number | undefined;
  readonly replicationFactor?: number | undefined;
  readonly configs: Configs;
  readonly snapshots?: boolean;
}

export interface DeclaredQueue extends Located {
  readonly name: string;
  readonly spec: QueueSpec;
}

/** The content of a file. */
export interface Declarations extends Located {
  readonly prefixes: readonly string[];
  readonly topics: readonly DeclaredTopic[];
  readonly queues: readonly DeclaredQueue[];
  /** Undefined if the file does not manage them, as that needs rights on the whole cluster. */
  readonly acls: readonly (Located & { readonly acl: Acl })[] | undefined;
  readonly quotas: readonly (Located & { readonly quota: Quota })[] | undefined;
}

export interface ExistingTopic {
  readonly topicId: string;
  readonly restore: TopicDescription['restore'];
  readonly name: string;
  readonly type: TopicType;
  readonly partitionCount: number;
  /** The distinct ones of its partitions, when their moves have ended. */
  readonly replicationFactors: readonly number[];
  /** What a user has set. Undefined if the caller may not read it. */
  readonly configs: Configs | undefined;
  /** The defaults of its kind that are in force. */
  readonly implied: Configs;
  readonly hasDeadLetters: boolean;
  /** A restore, copy or import is still writing it. */
  readonly isFilling: boolean;
  /** The id of the store from which it is copied. */
  readonly copySource: string | undefined;
  /** The store was closed for its copy. */
  readonly isClosed: boolean;
}

/** What the caller sees of a cluster, without internal topics. */
export interface ClusterState {
  readonly topics: ReadonlyMap<string, ExistingTopic>;
  readonly queues: ReadonlyMap<string, QueueSettings>;
  /** By topic, a queue that holds its retention, and that the caller may not describe. */
  readonly hiddenReaders: ReadonlyMap<string, string>;
  readonly acls: readonly Acl[];
  readonly quotas: readonly Quota[];
  /** A principal. */
  readonly caller: string;
  /** Set if deleting a topic would purge it. */
  readonly whyDeletionIsFinal: string | undefined;
}

export const configRules: TopicConfigRules = new TopicConfigRules({
  ...inertTopicSettings,
  ...topicLogSettings,
});

/** Whether a setting records the progress of a store's copy, which no file may undo. */
export const isCopyState = (key: string, value: string): boolean =>
  key.startsWith('copy.') || (key === 'allowed.writes' && closesStore(value));

/** The name of an unfinished copy of a store. */
export function runningCopyOf({ topics }: ClusterState, name: string): string | undefined {
  const store = topics.get(name);
  if (store?.type !== 'store') return undefined;
  return [...topics.values()].find((each) => each.isFilling && each.copySource === store.topicId)
    ?.name;
}

export function withKeyIndex(type: TopicType, configs: Configs): Configs {
  const keyIndex = KEY_INDEXES[type];
  return keyIndex === undefined ? configs : new Map(configs).set('key.index', keyIndex);
}

/** The settings that the snapshot table of a store takes from it. */
export const inheritedFrom = (store: Configs): Configs =>
  new Map([...store].filter(([key]) => INHERITED_SETTINGS.includes(key)));

/** The settings that the controller would give a new queue. Throws if it would refuse them. */
export function resolveQueue(name: string, spec: QueueSpec): QueueSettings {
  const request = { ...requestOf(name, spec), starts: [], validateOnly: true };
  return settingsOf(publicSettingsOf(declaredSettings(request, undefined, []).settings));
}

export const aclKey = (acl: Acl): string =>
  JSON.stringify([
    acl.principal,
    acl.host,
    acl.permission,
    acl.resource,
    acl.pattern,
    acl.name,
    acl.operation,
  ]);

/** Names the entity of a quota, uniquely. */
export const quotaName = (entity: QuotaEntity): string =>
  (['user', 'clientId', 'ip'] as const)
    .flatMap((part) =>
      entity[part] === undefined ? [] : `${part} ${JSON.stringify(entity[part])}`,
    )
    .join(' and ');

/** Says which resources belong to a file with these prefixes. */
export function scopeOf(prefixes: readonly string[]): Scope {
  const name = (text: string): boolean => prefixes.some((prefix) => text.startsWith(prefix));
  return {
    name,
    acl: (acl) => acl.resource !== 'cluster' && name(acl.name),
    quota: ({ user, clientId }) => name(user ?? clientId ?? ''),
  };
}

export interface Scope {
  name(name: string): boolean;
  acl(acl: Acl): boolean;
  quota(quota: QuotaEntity): boolean;
}
