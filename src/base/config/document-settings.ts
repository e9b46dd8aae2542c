import type { AnySettingGroup } from './parse-settings.ts';
import type { Setting } from './setting.ts';

/** A markdown table of all settings of `groups`, sorted by key, each key once. */
export function documentSettings(groups: readonly AnySettingGroup[]): string {
  const byKey = new Map<string, Setting<unknown>>();
  for (const group of groups) {
    for (const declared of Object.values(group)) byKey.set(declared.key, declared);
  }
  const rows = [...byKey.values()].sort((a, b) => (a.key < b.key ? -1 : 1)).map(documentRow);
  return ['| setting | type | default | what it does |', '| --- | --- | --- | --- |', ...rows].join(
    '\n',
  );
}

function documentRow(declared: Setting<unknown>): string {
  const { key, type, valid, doc, inUnits = {} } = declared;
  const others = Object.keys(inUnits).map((other) => `\`${other}\``);
  const also = others.length === 0 ? '' : ` Also as Kafka’s ${others.join(' and ')}.`;
  const value = declared.describe(declared.default);
  const shown = value === '' ? '(empty)' : `\`${value}\``;
  const cells = [`\`${key}\``, valid === '' ? type : `${type}, ${valid}`, shown, `${doc}${also}`];
  return `| ${cells.map((cell) => cell.replaceAll('|', '\\|').replaceAll('\n', ' ')).join(' | ')} |`;
}
