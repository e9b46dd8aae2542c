import type { Setting } from '../../../base/config/setting.ts';

/**
 * Where a value comes from, the strongest first: the topic, its kind, a dynamic setting for this
 * node or for the cluster, the settings that this broker was started with, or the program.
 */
export type ConfigSource = 'topic' | 'kind' | 'node' | 'cluster' | 'broker' | 'default';

/** Types of settings by Kafka's names, and its codes for them (`ConfigDef.Type`). */
export const configTypes: { readonly [name in ConfigType]: number } = {
  BOOLEAN: 1,
  STRING: 2,
  INT: 3,
  SHORT: 4,
  LONG: 5,
  DOUBLE: 6,
  LIST: 7,
  CLASS: 8,
  PASSWORD: 9,
};

export type ConfigType =
  'BOOLEAN' | 'STRING' | 'INT' | 'SHORT' | 'LONG' | 'DOUBLE' | 'LIST' | 'CLASS' | 'PASSWORD';

/** The value that one source gives to a setting. */
export interface ConfigSynonym<Source = ConfigSource> {
  /** The key that the setting has in that source. */
  readonly name: string;
  /** Null if it is sensitive. */
  readonly value: string | null;
  readonly source: Source;
}

/** A setting with its value in force. */
export interface ConfigEntry<Value extends string | null = string, Source = ConfigSource> {
  readonly name: string;
  readonly value: Value;
  readonly type: ConfigType;
  readonly source: Source;
  /** The values of all sources, the one in force first. */
  readonly synonyms: readonly ConfigSynonym<Source>[];
  readonly isReadOnly: boolean;
  /** The broker never shows the value of a sensitive setting. */
  readonly isSensitive: boolean;
  readonly documentation: string;
}

const MAX_INT32 = 2 ** 31 - 1;

/**
 * Kafka's tools write "for ever" as the largest 64-bit number. They would take ours, the largest
 * safe integer of JavaScript, for a changed value.
 */
export const shownValue = (value: string): string =>
  value === `${Number.MAX_SAFE_INTEGER}` ? `${2n ** 63n - 1n}` : value;

export function configTypeOf({ type, max, isSecret }: Setting<unknown>): ConfigType {
  if (max !== undefined) return max <= MAX_INT32 ? 'INT' : 'LONG';
  if (type === 'boolean') return 'BOOLEAN';
  if (type === 'double') return 'DOUBLE';
  if (type === 'list') return 'LIST';
  return isSecret ? 'PASSWORD' : 'STRING';
}
