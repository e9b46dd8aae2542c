import { fileText } from '../../../base/config/file-text.ts';
import { BackupError } from '../../backup/errors.ts';

export interface Property {
  readonly value: string;
  readonly line: number;
}

const JAVA_ONLY = /^[ \t]*(?:sasl\.jaas\.|ssl\.truststore\.|ssl\.keystore\.(?:type|key))/m;
const LIBRDKAFKA_ONLY =
  /^[ \t]*(?:sasl\.(?:username|password|mechanisms)|ssl\.(?:ca|certificate|key)\.location)\b/m;
const ENTRY = /^((?:\\.|[^\\=: \t\f])*)[ \t\f]*[=:]?[ \t\f]*(.*)$/s;
const ESCAPES: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' };

/**
 * Reads the format of `java.util.Properties`, in ISO 8859-1 as Kafka's tools do unless a BOM says
 * otherwise. A file for librdkafka is UTF-8, and a backslash in it is only a backslash.
 */
export function parseProperties(bytes: Uint8Array): Map<string, Property> {
  const text = fileText(bytes);
  const isJava = JAVA_ONLY.test(text) || !LIBRDKAFKA_ONLY.test(text);
  const lines = (isJava ? javaText(bytes) : text)
    .split(/\r\n|\r|\n/)
    .map((line) => line.replace(/^[ \t\f]+/, ''));
  const properties = new Map<string, Property>();
  for (let at = 0; at < lines.length; at++) {
    if (/^(?:[#!]|\\?$)/.test(lines[at]!)) continue;
    const line = at + 1;
    let whole = '';
    while (isJava && isContinued(lines[at] ?? '')) whole += lines[at++]!.slice(0, -1);
    const [, key = '', value = ''] = ENTRY.exec(whole + (lines[at] ?? '')) ?? [];
    if (isJava) properties.set(unescaped(key, line), { value: unescaped(value, line), line });
    else properties.set(key, { value, line });
  }
  return properties;
}

/**
 * The Encoding Standard has no ISO 8859-1: that name means Windows-1252. Its `x-user-defined` gives
 * each byte above 0x7f as U+F700 plus the byte.
 */
const javaText = (bytes: Uint8Array): string =>
  fileText(bytes, 'x-user-defined').replace(/[\uf780-\uf7ff]/g, (character) =>
    String.fromCharCode(character.charCodeAt(0) - 0xf700),
  );

function isContinued(line: string): boolean {
  let backslashes = 0;
  while (line.at(-1 - backslashes) === '\\') backslashes++;
  return backslashes % 2 === 1;
}

const unescaped = (text: string, line: number): string =>
  text.replace(/\\(u[0-9a-fA-F]{4}|.)/gs, (_, code: string) => {
    if (code.length > 1) return String.fromCharCode(Number.parseInt(code.slice(1), 16));
    if (code !== 'u') return ESCAPES[code] ?? code;
    throw new BackupError(
      `line ${line} of the properties has \\u without four hex digits; write a backslash as \\\\`,
    );
  });
