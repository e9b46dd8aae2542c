import { schemaIdOf } from '../../../base/model/schema-id.ts';
import type { Payload } from '../api.ts';

const DEPTH_MAX = 32;

export const bytesOf = ({ base64 }: Payload): Uint8Array<ArrayBuffer> =>
  Uint8Array.from(atob(base64), (char) => char.charCodeAt(0));

/** `undefined` for bytes that are not UTF-8 or hold control characters. */
export function textOf(payload: Payload): string | undefined {
  const bytes = bytesOf(payload);
  try {
    // The beginning of a longer text may end inside a character.
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes, {
      stream: bytes.length < payload.size,
    });
    return /[^\P{Cc}\t\n\r]/u.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** Begins a label, for bytes that seem to be written with a schema registry. */
export function schemaLabel(bytes: Uint8Array): string {
  const id = schemaIdOf(bytes);
  return id === undefined ? '' : `schema id ${id} · `;
}

export const hexOf = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(' ');

export const hexDump = (bytes: Uint8Array): string =>
  Array.from({ length: Math.ceil(bytes.length / 16) }, (_, line) => {
    const part = bytes.subarray(line * 16, line * 16 + 16);
    const ascii = String.fromCharCode(...part).replace(/[^ -~]/g, '.');
    return `${(line * 16).toString(16).padStart(6, '0')}  ${hexOf(part).padEnd(47)}  ${ascii}`;
  }).join('\n');

/**
 * The tokens of a JSON text, indented; `undefined` if it is not JSON. To print the parsed value
 * would round large numbers, reorder keys and drop repeated ones.
 */
export function jsonTokens(text: string): string[] | undefined {
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  let depth = 0;
  const line = (by: number): string => {
    depth += by;
    return `\n${'  '.repeat(Math.min(depth, DEPTH_MAX))}`;
  };
  return text.match(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\}|\[\]|[\w.+-]+|\S/g)!.map((token) => {
    if (token === '{' || token === '[') return token + line(1);
    if (token === '}' || token === ']') return line(-1) + token;
    if (token === ',') return token + line(0);
    return token === ':' ? ': ' : token;
  });
}
