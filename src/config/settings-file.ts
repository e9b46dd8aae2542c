import type { LineCounter, Node, YAMLMap } from 'yaml';
import type { GivenSetting } from './parse-settings.ts';
import { SettingError } from './setting.ts';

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
  // Loaded only when there is a file, as it takes longer than the start of a broker.
  const yaml = await import('yaml');
  const lineCounter = new yaml.LineCounter();
  // 'failsafe' only knows texts, lists and maps, so no value turns into a number or a date.
  const document = yaml.parseDocument(withLineFeeds(text), {
    lineCounter,
    prettyErrors: false,
    schema: 'failsafe',
    uniqueKeys: false,
  });
  const reader = new SettingsFileReader(path, lineCounter, yaml);
  const mistake = document.errors[0] ?? document.warnings[0];
  if (mistake !== undefined) reader.fail('file', mistake.message, mistake.pos[0]);
  const root = document.contents;
  if (root === null) return reader.given;
  if (!yaml.isMap(root)) reader.fail('file', 'has no settings, give key: value lines', 0);
  reader.readMap('', root as YAMLMap<Node, Node | null>);
  return reader.given;
}

/**
 * Reads a YAML or JSON file that may hold secrets. A mistake is told by its place, without the
 * text.
 *
 * @throws SettingError under `key`
 */
export async function readYaml(key: string, path: string, text: string): Promise<unknown> {
  const yaml = await import('yaml');
  const lineCounter = new yaml.LineCounter();
  const document = yaml.parseDocument(withLineFeeds(text), { lineCounter, prettyErrors: false });
  const mistake = document.errors[0] ?? document.warnings[0];
  const invalid = (origin: string): SettingError =>
    new SettingError(key, 'is not valid YAML; put texts with special characters in quotes', origin);
  if (mistake !== undefined) throw invalid(`${path}:${lineCounter.linePos(mistake.pos[0]).line}`);
  try {
    return document.toJS();
  } catch {
    throw invalid(path);
  }
}

/** YAML ends a line at a lone carriage return, too. The library would let a comment run on. */
export const withLineFeeds = (text: string): string => text.replace(/\r\n?/g, '\n');

/** These mean "no value" in YAML and JSON, unless they are in quotes. */
const nothing: ReadonlySet<string> = new Set(['', '~', 'null']);

type Yaml = typeof import('yaml');

/** Collects the values of a document. */
class SettingsFileReader {
  readonly given: Map<string, GivenSetting> = new Map();
  readonly #path: string;
  readonly #lineCounter: LineCounter;
  readonly #yaml: Yaml;

  constructor(path: string, lineCounter: LineCounter, yaml: Yaml) {
    this.#path = path;
    this.#lineCounter = lineCounter;
    this.#yaml = yaml;
  }

  readMap(prefix: string, map: YAMLMap<Node, Node | null>): void {
    for (const { key, value } of map.items) {
      const position = key.range?.[0] ?? 0;
      if (!this.#yaml.isScalar<string>(key)) {
        this.fail(prefix || 'file', 'has a key that is not a plain text', position);
      }
      const name = prefix === '' ? `${key.value}` : `${prefix}.${key.value}`;
      if (this.#yaml.isMap<Node, Node | null>(value)) this.readMap(name, value);
      else this.#add(name, this.#readValue(name, value, position), position);
    }
  }

  fail(key: string, problem: string, position: number): never {
    throw new SettingError(key, problem, this.#origin(position));
  }

  #readValue(key: string, node: Node | null, position: number): string {
    if (this.#yaml.isSeq<Node>(node)) {
      return node.items.map((item) => this.#readItem(key, item, position)).join(',');
    }
    if (this.#yaml.isScalar<string>(node)) {
      const isNothing = node.type === 'PLAIN' && nothing.has(node.value);
      if (!isNothing) return node.value;
      this.fail(key, 'has no value, give one or leave the key out', position);
    }
    return this.fail(key, 'has a value that is not a text, a number or a list', position);
  }

  #readItem(key: string, item: Node, position: number): string {
    if (this.#yaml.isScalar<string>(item) && !item.value.includes(',')) return item.value;
    return this.fail(key, 'has an item that is not a text without commas', position);
  }

  #add(key: string, text: string, position: number): void {
    const earlier = this.given.get(key);
    if (earlier !== undefined) this.fail(key, `stands already at ${earlier.origin}`, position);
    this.given.set(key, { text, origin: this.#origin(position) });
  }

  #origin(position: number): string {
    const { line, col } = this.#lineCounter.linePos(position);
    return `${this.#path}:${line}:${col}`;
  }
}
