import { isUtf8 } from 'node:buffer';
import { withoutMark } from '../../byte-order-mark.ts';
import type { CommandContext } from '../../command-context.ts';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { readChunks } from '../../input.ts';
import { wholeInput } from '../../keyed-topics.ts';
import { isBlank, LineReader } from '../../line-reader.ts';

/** Other line ends and encodings leave these in a line, and so do files that were joined. */
const STRAY = /^\ufeff|[^\t\P{Cc}]/u;

/** The lines of standard input, as the events of `varve events append`. */
export async function inputEvents({
  input,
  errors,
  signal,
}: CommandContext): Promise<Uint8Array[]> {
  const bytes = await wholeInput(withoutMark(readChunks(input, signal)), signal);
  const reader = new LineReader({
    maxLineBytes: bytes.length,
    keepsReturns: false,
    onTooLong() {},
  });
  const lines = [...reader.lines(bytes), reader.end()].filter((line) => line !== undefined);
  if (lines.filter((line) => !isBlank(line)).length > 1 && isJson(bytes)) {
    const message =
      'the input is one JSON value in several lines, and each line would become an event; nothing was stored. Put each event in one line, as "jq -c" does';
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
  const stray = STRAY.exec(Buffer.from(line).toString().replace(/\r$/, ''))?.[0];
  if (stray === undefined) return undefined;
  if (stray === '\r') return 'has a carriage return, which ends no line without a line feed';
  return `has the invisible character U+${stray.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}`;
}

function isJson(bytes: Uint8Array): boolean {
  try {
    JSON.parse(Buffer.from(bytes).toString());
    return true;
  } catch {
    return false;
  }
}
