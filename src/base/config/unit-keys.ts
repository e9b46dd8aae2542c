import type { AnySettingGroup, GivenSetting } from './parse-settings.ts';
import { SettingError } from './setting.ts';

/**
 * Replaces Kafka's keys in other units (`log.retention.hours: 168`) by the main setting
 * (`log.retention.ms: 168h`), unless that is given too. Throws `SettingError`.
 */
export function withoutUnitKeys<Value extends string | GivenSetting>(
  given: ReadonlyMap<string, Value>,
  groups: readonly AnySettingGroup[],
): Map<string, Value | GivenSetting> {
  const settings = new Map<string, Value | GivenSetting>(given);
  for (const { key: own, inUnits } of groups.flatMap((group) => Object.values(group))) {
    if (inUnits === undefined) continue;
    for (const [key, unit] of Object.entries(inUnits)) {
      const value = settings.get(key);
      if (value === undefined) continue;
      settings.delete(key);
      const inOwn = withUnit(key, value, unit);
      if (!settings.has(own)) settings.set(own, inOwn);
    }
  }
  return settings;
}

function withUnit(key: string, value: string | GivenSetting, unit: string): GivenSetting {
  const { text, origin = key } = typeof value === 'string' ? { text: value } : value;
  const digits = text.trim();
  if (!/^-?\d+$/.test(digits)) {
    const problem = `${JSON.stringify(text.slice(0, 100))} is not valid, give a whole number`;
    throw new SettingError(key, problem, typeof value === 'string' ? undefined : value.origin);
  }
  // Negative numbers mean "no limit".
  return { text: digits.startsWith('-') ? '-1' : `${digits}${unit}`, origin };
}
