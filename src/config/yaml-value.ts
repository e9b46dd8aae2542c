import {
  Document,
  isAlias,
  isScalar,
  isSeq,
  LineCounter,
  type ParsedNode,
  parseDocument,
  visit,
} from 'yaml';
import { hintFor } from './parse-settings.ts';
import { withLineFeeds } from './settings-file.ts';
import { noUnits, parseQuantity, type Units } from './units.ts';

// The library takes long to load, so only code that is itself loaded on demand imports this file.

export const MAX_FILE_BYTES: number = 4 * 1024 * 1024;
const MAX_DEPTH = 16;
/** An alias counts with all that it stands for, so nested aliases cannot exhaust the memory. */
const MAX_VALUES = 500_000;

/**
 * A mistake in a file. It has the code of the client's errors for wrong arguments.
 *
 * @param at `FILE:LINE`
 */
export const mistake = (at: string, problem: string): Error =>
  Object.assign(new Error(`${at}: ${problem}`), { code: 'INVALID_ARGUMENT' });

type Content = string | null | readonly Value[] | ReadonlyMap<string, Value>;

/**
 * A part of a YAML file that knows its line. A scalar stays text until it is read as a type, so a
 * topic may be named `007` or `no`. The methods throw the error of `mistake`.
 */
export class Value {
  /** The key under which it stands. */
  readonly name: string;
  readonly at: string;
  readonly content: Content;

  constructor(name: string, at: string, content: Content) {
    this.name = name;
    this.at = at;
    this.content = content;
  }

  fail(problem: string): never {
    throw mistake(this.at, problem);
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

function decode(path: string, bytes: Uint8Array): string {
  if (bytes.length > MAX_FILE_BYTES)
    throw mistake(path, 'the file is larger than 4 MiB; split it by prefix');
  // Windows PowerShell redirects the output of a command as UTF-16.
  const encoding = bytes[0] === 0xff ? 'utf-16le' : bytes[0] === 0xfe ? 'utf-16be' : 'utf-8';
  const text = withLineFeeds(new TextDecoder(encoding).decode(bytes));
  const wrong = text.search(/[\0\ufffd]/);
  if (wrong < 0) return text;
  throw mistake(`${path}:${text.slice(0, wrong).split('\n').length}`, 'save the file as UTF-8');
}

const TOO_DEEP = `the file is nested more than ${MAX_DEPTH} levels deep`;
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

/** Parses a YAML or JSON file, with anchors and merge keys. */
export function parseYaml(path: string, bytes: Uint8Array): Value {
  const lineCounter = new LineCounter();
  // The library's search for repeated keys, and for the anchor of an alias, takes quadratic time.
  const options = { lineCounter, prettyErrors: false, schema: 'failsafe', uniqueKeys: false };
  const text = decode(path, bytes);
  let document: Document.Parsed;
  try {
    document = parseDocument(text, options);
  } catch (error) {
    // The parser leaves nested blocks by recursion.
    if (!(error instanceof RangeError)) throw error;
    throw mistake(`${path}:${lineCounter.lineStarts.length}`, TOO_DEEP);
  }
  const lineAt = (position: number): string => `${path}:${lineCounter.linePos(position).line}`;
  const error = document.errors[0] ?? document.warnings[0];
  if (error !== undefined) {
    const [pattern, advice] = PASTED.find(([each]) => each.test(text)) ?? [];
    const hint = pattern ? `. ${lineAt(text.search(pattern))} has ${advice}` : '';
    throw mistake(lineAt(error.pos[0]), (PROBLEMS[error.code] ?? error.message) + hint);
  }
  const anchors = new Map<string, { readonly content: Content; readonly size: number }>();
  let count = 0;

  function convert(name: string, at: string, node: ParsedNode | null, depth: number): Value {
    if (depth > MAX_DEPTH) throw mistake(at, TOO_DEEP);
    const before = count++;
    const content = node && contentOf(name, at, node, depth + 1);
    if (count > MAX_VALUES)
      throw mistake(at, `the file has more than ${MAX_VALUES} values, counting those of aliases`);
    if (node?.anchor) anchors.set(node.anchor, { content, size: count - before });
    return new Value(name, at, content);
  }

  function contentOf(name: string, at: string, node: ParsedNode, depth: number): Content {
    if (isAlias(node)) {
      const target = anchors.get(node.source);
      if (target === undefined)
        throw mistake(
          at,
          `no anchor ${shown(node.source)} ends before this line; ${PROBLEMS['BAD_ALIAS']}`,
        );
      count += target.size;
      return target.content;
    }
    if (isScalar(node))
      return node.type === 'PLAIN' && /^(|~|null)$/.test(node.source) ? null : node.source;
    if (isSeq(node))
      return node.items.map((item) =>
        convert(`an item of ${name}`, lineAt(item.range[0]), item, depth),
      );
    const own = new Map<string, Value>();
    for (const { key, value } of node.items) {
      const line = key === null ? at : lineAt(key.range[0]);
      if (!isScalar(key)) throw mistake(line, 'a key must be a plain text');
      const earlier = own.get(key.source);
      if (earlier !== undefined)
        throw mistake(line, `${shown(key.source)} is already at ${earlier.at}`);
      own.set(key.source, convert(key.source, line, value, depth));
    }
    const merged = own.get('<<');
    if (merged === undefined) return own;
    own.delete('<<');
    for (const source of Array.isArray(merged.content) ? merged.items() : [merged])
      for (const entry of source.entries()) if (!own.has(entry.name)) own.set(entry.name, entry);
    return own;
  }

  return convert('the file', `${path}:1`, document.contents, 0);
}

/** Writes each list of scalars on one line. */
export function formatYaml(json: object): string {
  const document = new Document(json, { aliasDuplicateObjects: false });
  visit(document, {
    Seq(_, list) {
      list.flow = list.items.every(isScalar);
    },
  });
  return document.toString({ flowCollectionPadding: false, lineWidth: 0 });
}
