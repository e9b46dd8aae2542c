import { garbledLine, SAVE_AS_UTF8 } from './file-text.ts';
import type { GivenSetting } from './parse-settings.ts';
import { SettingError } from './setting.ts';
import type { Mistake, Value } from './yaml-value.ts';

/**
 * Reads a YAML or JSON file (JSON is YAML) into values by dotted key. Keys may be dotted, nested or
 * both: `log.segment.bytes: 1`, `log: { segment.bytes: 1 }`. A list becomes its items separated by
 * commas. Every scalar stays text; its setting determines the type. Throws `SettingError` with
 * file, line and column at the first mistake.
 */
export async function readSettingsFile(
  path: string,
  text: string,
): Promise<Map<string, GivenSetting>> {
  const invalid = (at: Mistake): Error => new SettingError('file', at.problem, originOf(at));
  const root = await parse('file', path, text, invalid, true);
  if (root.content !== null && !(root.content instanceof Map))
    throw new SettingError('file', 'has no settings, give key: value lines', originOf(root));
  const given = new Map<string, GivenSetting>();
  for (const [key, value] of flattened('', root)) {
    const origin = originOf(value);
    const earlier = given.get(key);
    if (earlier !== undefined)
      throw new SettingError(key, `stands already at ${earlier.origin}`, origin);
    given.set(key, { text: textOf(key, value), origin });
  }
  return given;
}

/**
 * Reads a YAML or JSON file that may hold secrets, into objects, lists, texts and nulls. A mistake
 * is told by its place, without the text.
 *
 * @throws SettingError under `key`
 */
export async function readYaml(key: string, path: string, text: string): Promise<unknown> {
  const problem = 'is not valid YAML; put texts with special characters in quotes';
  return plainOf(await parse(key, path, text, ({ at }) => new SettingError(key, problem, at)));
}

async function parse(
  key: string,
  path: string,
  text: string,
  invalid: (mistake: Mistake) => Error,
  joinsMaps = false,
): Promise<Value> {
  const garbled = garbledLine(path, text);
  if (garbled !== undefined) throw new SettingError(key, SAVE_AS_UTF8, garbled);
  // Loaded only when there is a file, as it takes longer than the start of a broker.
  const { Mistake, parseYaml } = await import('./yaml-value.ts');
  try {
    return parseYaml(path, text, joinsMaps);
  } catch (error) {
    throw error instanceof Mistake ? invalid(error) : error;
  }
}

const originOf = ({ at, column }: Value | Mistake): string => `${at}:${column}`;

function* flattened(prefix: string, map: Value): Iterable<[key: string, value: Value]> {
  for (const entry of map.entries()) {
    const key = prefix + entry.name;
    if (entry.content instanceof Map) yield* flattened(`${key}.`, entry);
    else yield [key, entry];
  }
}

function textOf(key: string, value: Value): string {
  const invalid = (problem: string): Error => new SettingError(key, problem, originOf(value));
  if (value.content === null) throw invalid('has no value, give one or leave the key out');
  if (typeof value.content === 'string') return value.content;
  const items = value.items().map(({ content, plain }) => plain ?? content);
  if (items.every((item) => typeof item === 'string' && !item.includes(','))) return items.join();
  throw invalid('has an item that is not a text without commas');
}

function plainOf(value: Value): unknown {
  if (value.content instanceof Map) return value.record(plainOf);
  return Array.isArray(value.content) ? value.items().map(plainOf) : value.content;
}
