import { BackupError } from '../../backup/errors.ts';
import type { Setting } from './settings.ts';

export interface Jaas {
  /** The name of the class without its package. */
  readonly module: string;
  readonly options: ReadonlyMap<string, string>;
}

// As in Kafka, a single slash outside quotes starts a comment too.
const TOKEN =
  /\/\*.*?(?:\*\/|$)|\/[^\r\n]*|(["'])((?:\\.|(?!\1)[^\\\r\n])*)\1?|([=;])|([^\0- "'/=;]+)/gs;
const ESCAPES: Readonly<Record<string, string>> = {
  ...{ a: '\x07', b: '\b', f: '\f', n: '\n' },
  ...{ r: '\r', t: '\t', v: '\v' },
};

/** Reads `CLASS FLAG name=value …;`, of which a client has exactly one. */
export function parseJaas({ name, value }: Setting): Jaas {
  let shape = '';
  const words: string[] = [];
  for (const [, , quoted, sign, bare] of value.matchAll(TOKEN)) {
    const word = quoted === undefined ? bare : unescaped(quoted);
    if (word !== undefined) words.push(word);
    shape += word === undefined ? (sign ?? '') : 'w';
  }
  const [module = '', flag = '', ...rest] = words;
  if (!/^ww(?:w=w)*;$/.test(shape) || !/^(?:required|requisite|sufficient|optional)$/i.test(flag)) {
    throw new BackupError(
      `${name} is malformed; write one MODULE required name="value" …; with the semicolon, and end each line but the last with a backslash`,
    );
  }
  const options = new Map<string, string>();
  for (let at = 0; at < rest.length; at += 2) options.set(rest[at]!, rest[at + 1]!);
  return { module: module.split('.').at(-1)!, options };
}

const unescaped = (text: string): string =>
  text.replace(/\\(?:([0-3][0-7]{2}|[0-7]{1,2})|(.))/gs, (_, octal?: string, other = '') =>
    octal === undefined
      ? (ESCAPES[other] ?? other)
      : String.fromCharCode(Number.parseInt(octal, 8)),
  );
