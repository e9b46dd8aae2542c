import { type AnySettingGroup, type GivenSettings, parseSettings } from './parse-settings.ts';
import type { Setting } from './setting.ts';

export interface SettingValue {
  readonly declared: Setting<unknown>;
  /** In the form of `Setting.format`. */
  readonly value: string;
}

/**
 * The current values of all settings of `groups`, sorted by key. A key that several groups have is
 * listed once. Throws `SettingError` for an invalid value.
 */
export function settingValues(
  groups: readonly AnySettingGroup[],
  given: GivenSettings,
): SettingValue[] {
  const byKey = new Map<string, SettingValue>();
  for (const group of groups) {
    const values = parseSettings<{ readonly [name: string]: unknown }>(group, given);
    for (const [name, declared] of Object.entries(group)) {
      byKey.set(declared.key, { declared, value: declared.format(values[name]) });
    }
  }
  return [...byKey.values()].sort((a, b) => (a.declared.key < b.declared.key ? -1 : 1));
}

/**
 * Like `settingValues`, but lists them at the first call: most nodes are never asked for theirs.
 */
export function lazySettingValues(
  groups: readonly AnySettingGroup[],
  given: GivenSettings,
): () => readonly SettingValue[] {
  let values: readonly SettingValue[] | undefined;
  return () => {
    values ??= settingValues(groups, given);
    return values;
  };
}
