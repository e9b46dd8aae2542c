import { isUtf8 } from 'node:buffer';
import { wholeInput } from '../../cluster/keyed-topics.ts';
import type { CommandContext } from '../../command-context.ts';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { readChunks } from '../../input/input.ts';
import { LineReader } from '../../input/line-reader.ts';
import { utf8Input } from '../../input/utf8-input.ts';

/** Other line ends and encodings leave these in a line, and so do files that were joined. */
const STRAY = /^\ufeff|[^\t\P{Cc}]/u;

/** The lines of standard input, as the events of `varve events append`. */
export async function inputEvents({
  input,
  errors,
  signal,
}: CommandContext): Promise<Uint8Array[]> {
  const bytes = await wholeInput(utf8Input(readChunks(input, signal)), signal);
  const reader = new LineReader({
    maxLineBytes: bytes.length,
    keepsReturns: false,
    onTooLong() {},
  });
  const lines = [...reader.lines(bytes), reader.end()].filter((line) => line !== undefined);
  if (hasJsonAcrossLines(Buffer.from(bytes).toString())) {
    const message =
      'the input has one JSON value in several lines, and each line would become an event; nothing was stored. Put each event in one line, as "jq -c" does';
    throw new CommandError(ExitCode.usage, message);
  }
  // An event may be any bytes, so this is no reason to refuse it.
  for (const [at, line] of lines.entries()) {
    const oddity = oddityOf(line);
    if (oddity === undefined) continue;
    errors.tell(`warning: line ${at + 1} ${oddity}; the command takes it as it is\n`);
    break;
  }
  return lines;
}

function oddityOf(line: Uint8Array): string | undefined {
  if (!isUtf8(line)) return 'is not UTF-8';
  const stray = STRAY.exec(Buffer.from(line).toString())?.[0];
  if (stray === undefined) return undefined;
  return `has the invisible character U+${stray.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}`;
}

/** Whether the text is a series of JSON values up to one that takes several lines. */
function hasJsonAcrossLines(text: string): boolean {
  let from = 0;
  let depth = 0;
  let isInString = false;
  for (let at = 0; at < text.length; at++) {
    const char = text[at]!;
    if (char === '"') isInString = !isInString;
    else if (isInString) at += char === '\\' ? 1 : 0;
    else if ('{['.includes(char)) depth++;
    else if ('}]'.includes(char) ? --depth === 0 : char === '\n' && depth === 0) {
      const value = text.slice(from, at + 1).trim();
      if (value !== '' && !isJson(value)) return false;
      if (value.includes('\n')) return true;
      from = at + 1;
    }
  }
  return false;
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
