import { type Refusal, refuse, repeatedNames } from '../../../base/model/refusal.ts';
import { isSafeguard } from '../../../base/model/topic-kinds.ts';
import { type ConfigTexts, shownKey, type TopicConfigRules } from '../topics/topic-configs.ts';

/**
 * One of Kafka's operations on a setting. `append` and `subtract` work only on lists: they add
 * missing items, or remove existing ones.
 */
export interface ConfigOperation {
  readonly key: string;
  readonly operation: 'set' | 'delete' | 'append' | 'subtract';
  /** Ignored by `delete`. The other operations refuse null. */
  readonly value: string | null;
}

/** A setting in a request. Null is refused. */
export interface ConfigText {
  readonly key: string;
  readonly value: string | null;
}

/**
 * Changes to the settings of one topic, in one of three forms. `set` and `unset` set some and reset
 * others to the broker's default. `operations` change one setting each. `replacement` replaces all
 * settings but the safeguards.
 */
export type ConfigChanges = { readonly name: string } & (
  | { readonly set: ConfigTexts; readonly unset: readonly string[] }
  | { readonly operations: readonly ConfigOperation[] }
  | { readonly replacement: readonly ConfigText[] }
);

/** The new values by key; null means the broker's default. */
export type WantedConfigs = ReadonlyMap<string, string | null>;

/**
 * Returns the changed settings, or why one of them is invalid. `configs` has the current settings.
 */
export function wantedConfigs(
  changes: ConfigChanges,
  configs: ReadonlyMap<string, string>,
  rules: TopicConfigRules,
): WantedConfigs | Refusal {
  if ('operations' in changes) return operated(changes.operations, configs, rules);
  if ('replacement' in changes) return replaced(changes.replacement, configs, rules);
  return setAndUnset(changes.set, changes.unset, rules);
}

/** The settings of a new topic. Null values are refused, as in Kafka. */
export function initialConfigs(
  configs: ConfigTexts | readonly ConfigText[],
  rules: TopicConfigRules,
): ReadonlyMap<string, string> | Refusal {
  if (!isList(configs)) return rules.normalize(configs);
  const empty = configs.find(({ value }) => value === null);
  if (empty !== undefined) {
    return refuse(
      'INVALID_CONFIG',
      `${shownKey(empty.key)} has no value, give one or leave it out`,
    );
  }
  const refusal = checkTexts(configs, []);
  if (refusal !== null) return refusal;
  const values = new Map<string, string>();
  for (const { key, value } of configs) {
    const result = rules.normalizeOne(key, value ?? '');
    if (typeof result !== 'string') return result;
    values.set(key, result);
  }
  return values;
}

const isList = (configs: ConfigTexts | readonly ConfigText[]): configs is readonly ConfigText[] =>
  Array.isArray(configs);

function setAndUnset(
  set: ConfigTexts,
  unset: readonly string[],
  rules: TopicConfigRules,
): WantedConfigs | Refusal {
  const values = rules.normalize(set);
  if ('error' in values) return values;
  const wanted = new Map<string, string | null>(values);
  for (const key of new Set(unset)) {
    const refusal = rules.checkKey(key);
    if (refusal !== null) return refusal;
    if (values.has(key)) {
      return refuse('INVALID_REQUEST', `${key}: the request both sets and unsets it`);
    }
    wanted.set(key, null);
  }
  return wanted;
}

function operated(
  operations: readonly ConfigOperation[],
  configs: ReadonlyMap<string, string>,
  rules: TopicConfigRules,
): WantedConfigs | Refusal {
  const refusal = checkTexts(
    operations,
    operations.filter(({ operation }) => operation !== 'delete'),
  );
  if (refusal !== null) return refusal;
  const wanted = new Map<string, string | null>();
  for (const operation of operations) {
    const { key } = operation;
    // As in Kafka, any key can be deleted. MirrorMaker deletes all that the source leaves at their
    // defaults.
    const result =
      operation.operation === 'delete' ? null : afterOperation(operation, configs.get(key), rules);
    if (result !== null && typeof result !== 'string') return result;
    wanted.set(key, result);
  }
  return wanted;
}

function afterOperation(
  { key, operation, value }: ConfigOperation,
  own: string | undefined,
  rules: TopicConfigRules,
): string | Refusal {
  const text = value ?? '';
  if (operation === 'set') return rules.normalizeOne(key, text);
  const items = rules.itemsOf(key, own);
  if ('error' in items) return items;
  const given = text.split(',').map((item) => item.trim());
  const changed =
    operation === 'append'
      ? [...new Set([...items, ...given])]
      : items.filter((item) => !given.includes(item));
  return rules.normalizeOne(key, changed.join(','));
}

function replaced(
  replacement: readonly ConfigText[],
  configs: ReadonlyMap<string, string>,
  rules: TopicConfigRules,
): WantedConfigs | Refusal {
  const refusal = checkTexts(replacement, replacement);
  if (refusal !== null) return refusal;
  const wanted = new Map<string, string | null>();
  for (const [key, value] of configs) if (!isSafeguard(key, value)) wanted.set(key, null);
  for (const { key, value } of replacement) {
    const result = rules.normalizeOne(key, value ?? '');
    if (typeof result !== 'string') return result;
    wanted.set(key, result);
  }
  return wanted;
}

/** Checks that no setting is repeated, and that settings in `valued` have a value. */
function checkTexts(all: readonly ConfigText[], valued: readonly ConfigText[]): Refusal | null {
  const [repeated] = repeatedNames(all.map(({ key: name }) => ({ name })));
  if (repeated !== undefined) {
    return refuse('INVALID_REQUEST', `${shownKey(repeated)} stands twice in the request`);
  }
  const empty = valued.find(({ value }) => value === null);
  if (empty === undefined) return null;
  return refuse('INVALID_REQUEST', `${shownKey(empty.key)} has no value, give one`);
}
