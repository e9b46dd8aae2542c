import {
  Document,
  isAlias,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  type ParsedNode,
  parseDocument,
  visit,
} from 'yaml';
import { printable } from '../model/printable.ts';
import { noUnits, parseQuantity, type Units } from '../model/units.ts';
import { fileText, garbledLine, SAVE_AS_UTF8 } from './file-text.ts';
import { hintFor } from './parse-settings.ts';

// The library takes long to load, so only code that is itself loaded on demand imports this file.

export const MAX_FILE_BYTES: number = 4 * 1024 * 1024;
const MAX_DEPTH = 16;
/** An alias counts with all that it stands for, so nested aliases cannot exhaust the memory. */
const MAX_VALUES = 500_000;

/** A mistake in a file. It has the code of the client's errors for wrong arguments. */
export class Mistake extends Error {
  readonly code = 'INVALID_ARGUMENT';
  /** `FILE:LINE` */
  readonly at: string;
  readonly column: number;
  /** It may quote the file. */
  readonly problem: string;

  constructor(at: string, problem: string, column = 1) {
    super(`${at}: ${problem}`);
    this.at = at;
    this.column = column;
    this.problem = problem;
  }
}

/** @param at `FILE:LINE` */
export const mistake = (at: string, problem: string): Error => new Mistake(at, problem);

interface Place {
  /** `FILE:LINE` */
  readonly at: string;
  readonly column: number;
}

type Content = string | null | readonly Value[] | ReadonlyMap<string, Value>;

/**
 * A part of a YAML file that knows its line. A scalar stays text until it is read as a type, so a
 * topic may be named `007` or `no`. The methods throw the error of `mistake`.
 */
export class Value {
  /** The key under which it stands. */
  readonly name: string;
  readonly at: string;
  readonly column: number;
  readonly content: Content;
  /** A scalar as it is written, if it has no quotes. */
  readonly plain: string | undefined;

  constructor(name: string, { at, column }: Place, content: Content, plain?: string) {
    this.name = name;
    this.at = at;
    this.column = column;
    this.content = content;
    this.plain = plain;
  }

  fail(problem: string): never {
    throw new Mistake(this.at, problem, this.column);
  }

  text(): string {
    return typeof this.content === 'string' ? this.content : this.#expected('a single value');
  }

  /** One text, or a list of them. */
  texts(): string[] {
    return (Array.isArray(this.content) ? this.items() : [this]).map((item) => item.text());
  }

  oneOf<const T extends string>(...choices: T[]): T {
    const text = this.text().toLowerCase();
    return choices.find((each) => each === text) ?? this.#expected(choices.join(' or '));
  }

  flag(): boolean {
    return this.oneOf('true', 'false') === 'true';
  }

  number(min: number, units: Units = noUnits): number {
    const value = parseQuantity(this.text(), units);
    if (value !== undefined && value >= min && Number.isSafeInteger(value)) return value;
    return this.#expected(`${units.noun}, at least ${min}`);
  }

  items(): readonly Value[] {
    const content = this.content ?? [];
    return Array.isArray(content) ? content : this.#expected('a list');
  }

  entries(): Value[] {
    const content = this.content ?? new Map();
    return content instanceof Map ? [...content.values()] : this.#expected('a map');
  }

  record<T>(read: (value: Value) => T): Record<string, T> {
    return Object.fromEntries(this.entries().map((each) => [each.name, read(each)]));
  }

  /** Reads a map that has only these keys, and any that begin with `x-`, which can hold anchors. */
  fields<T>(readers: { readonly [key in keyof T]: (value: Value) => T[key] }): Partial<T> {
    const known = Object.keys(readers);
    const result: Partial<T> = {};
    for (const entry of this.entries().filter(({ name }) => !name.startsWith('x-'))) {
      const key = entry.name as keyof T & string;
      if (!known.includes(key))
        entry.fail(
          `${this.name} has no field ${shown(key)}${hintFor(key, known) || `; it has ${known.join(', ')}`}`,
        );
      result[key] = readers[key](entry);
    }
    return result;
  }

  #expected(what: string): never {
    const { content } = this;
    const other = content === null ? 'empty' : Array.isArray(content) ? 'a list' : 'a map';
    this.fail(
      `${this.name} must be ${what}, not ${typeof content === 'string' ? shown(content) : other}`,
    );
  }
}

const shown = (text: string): string => JSON.stringify(text.slice(0, 100));

/** YAML ends a line at a lone carriage return, too. The library would let a comment run on. */
const withLineFeeds = (text: string): string => text.replace(/\r\n?/g, '\n');

function decode(path: string, bytes: Uint8Array): string {
  if (bytes.length > MAX_FILE_BYTES)
    throw mistake(path, 'the file is larger than 4 MiB; split it by prefix');
  const text = fileText(bytes);
  const garbled = garbledLine(path, text);
  if (garbled !== undefined) throw mistake(garbled, SAVE_AS_UTF8);
  return text;
}

const TOO_DEEP = `the file is nested more than ${MAX_DEPTH} levels deep`;
const TOO_MANY = `the file has more than ${MAX_VALUES} values, counting those of aliases`;
const PROBLEMS: Readonly<Record<string, string>> = {
  MULTIPLE_DOCS: 'a second document begins here; a file has only one',
  BAD_ALIAS: 'put a text that begins with * in quotes',
  RESOURCE_EXHAUSTION: TOO_DEEP,
};

/** What a text from a web page or a chat brings along. The parser's messages do not name it. */
const PASTED = [
  [/^```/m, 'a code fence; remove it'],
  [/\u00a0/, 'a no-break space; use an ordinary one'],
  [/^ *\/\//m, '//; begin a comment with #'],
] as const;

/** Each of these begins or separates a value. */
const INDICATORS = [',', '-', ':', '[', '{'];

/** Parsing takes ten times as long as this look at the tokens. */
function hasTooManyValues(text: string): boolean {
  if (text.length <= MAX_VALUES) return false;
  const counts = INDICATORS.map(() => 0);
  for (const token of new Lexer().lex(text)) {
    const at = INDICATORS.indexOf(token);
    if (at >= 0 && ++counts[at]! > MAX_VALUES) return true;
  }
  return false;
}

/**
 * Parses a YAML or JSON file, with anchors and merge keys. All files of Varve go through it.
 *
 * @param joinsMaps a key may stand twice if both values are maps, as in a file made of fragments
 * @throws Mistake
 */
export function parseYaml(path: string, source: Uint8Array | string, joinsMaps = false): Value {
  const lineCounter = new LineCounter();
  // The library's search for repeated keys, and for the anchor of an alias, takes quadratic time.
  const options = { lineCounter, prettyErrors: false, schema: 'failsafe', uniqueKeys: false };
  const text = withLineFeeds(typeof source === 'string' ? source : decode(path, source));
  if (hasTooManyValues(text)) throw mistake(path, TOO_MANY);
  let document: Document.Parsed;
  try {
    document = parseDocument(text, options);
  } catch (error) {
    // The parser leaves nested blocks by recursion.
    if (!(error instanceof RangeError)) throw error;
    throw mistake(`${path}:${lineCounter.lineStarts.length}`, TOO_DEEP);
  }
  const placeAt = (position: number): Place => {
    const { line, col: column } = lineCounter.linePos(position);
    return { at: `${path}:${line}`, column };
  };
  const wrongAt = ({ at, column }: Place, problem: string) => new Mistake(at, problem, column);
  // Whoever reads a scalar gives it its type, so these two tags change nothing.
  const warning = document.warnings.find(({ message }) => !/2002:(int|bool)$/.test(message));
  const error = document.errors[0] ?? warning;
  if (error !== undefined) {
    const [pattern, advice] = PASTED.find(([each]) => each.test(text)) ?? [];
    const hint = pattern ? `. ${placeAt(text.search(pattern)).at} has ${advice}` : '';
    throw wrongAt(placeAt(error.pos[0]), (PROBLEMS[error.code] ?? error.message) + hint);
  }
  const anchors = new Map<string, { readonly value: Value; readonly size: number }>();
  let count = 0;

  function convert(name: string, place: Place, node: ParsedNode | null, depth: number): Value {
    if (depth > MAX_DEPTH) throw wrongAt(place, TOO_DEEP);
    const before = count++;
    const content = node && contentOf(name, place, node, depth + 1);
    if (count > MAX_VALUES) throw wrongAt(place, TOO_MANY);
    const value = new Value(name, place, content, plainOf(node));
    if (node?.anchor) anchors.set(node.anchor, { value, size: count - before });
    return value;
  }

  function plainOf(node: ParsedNode | null): string | undefined {
    if (isAlias(node)) return anchors.get(node.source)?.value.plain;
    return isScalar(node) && node.type === 'PLAIN' ? node.source : undefined;
  }

  function contentOf(name: string, place: Place, node: ParsedNode, depth: number): Content {
    if (isAlias(node)) {
      const target = anchors.get(node.source);
      if (target === undefined)
        throw wrongAt(
          place,
          `no anchor ${shown(node.source)} ends before this line; ${PROBLEMS['BAD_ALIAS']}`,
        );
      count += target.size;
      return target.value.content;
    }
    if (isScalar(node))
      return node.type === 'PLAIN' && /^(|~|null)$/.test(node.source) ? null : node.source;
    if (isSeq(node))
      return node.items.map((item) =>
        convert(`an item of ${name}`, placeAt(item.range[0]), item, depth),
      );
    const own = new Map<string, Value>();
    for (const { key, value } of node.items) {
      const ofKey = key === null ? place : placeAt(key.range[0]);
      if (!isScalar(key)) throw wrongAt(ofKey, 'a key must be a plain text');
      add(own, convert(key.source, ofKey, value, depth));
    }
    const merged = own.get('<<');
    if (merged === undefined) return own;
    own.delete('<<');
    for (const source of Array.isArray(merged.content) ? merged.items() : [merged])
      for (const entry of source.entries()) if (!own.has(entry.name)) own.set(entry.name, entry);
    return own;
  }

  function add(map: Map<string, Value>, entry: Value): void {
    const { name, content } = entry;
    const earlier = map.get(name);
    if (earlier === undefined) return void map.set(name, entry);
    if (!(joinsMaps && earlier.content instanceof Map && content instanceof Map))
      entry.fail(`${shown(name)} is already at ${earlier.at}`);
    const joined = new Map(earlier.content);
    for (const each of content.values()) add(joined, each);
    map.set(name, new Value(name, earlier, joined));
  }

  return convert('the file', { at: `${path}:1`, column: 1 }, document.contents, 0);
}

/** Writes each list of scalars on one line, and what a terminal would obey as escapes. */
export function formatYaml(json: object): string {
  // YAML 1.1 reads `no` and `off` as false, so they get quotes.
  const document = new Document(json, { aliasDuplicateObjects: false, compat: 'yaml-1.1' });
  visit(document, {
    Seq(_, list) {
      list.flow = list.items.every(isScalar);
    },
    Scalar(_, scalar) {
      if (printable(`${scalar.value}`) !== `${scalar.value}`) scalar.type = 'QUOTE_DOUBLE';
    },
  });
  const style = { flowCollectionPadding: false, lineWidth: 0, doubleQuotedAsJSON: true };
  return document.toString(style).split('\n').map(printable).join('\n');
}
