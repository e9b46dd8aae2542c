import { isUtf8 } from 'node:buffer';
import type { Clock } from '../../base/env/ports.ts';
import { beginsAppend, ID_HEADER } from '../../core/records/append-id.ts';
import {
  type Append,
  isMarker,
  type SourceEvent,
  sizeOf,
} from '../../tools/operations/stores/appends.ts';
import { bytesOf, headersOf, objectOf, parseJson, timeOf } from './json-record.ts';
import { LineError } from './keyed-line.ts';

/** `partition` says where the event was read, and `offset` is another name for `version`. */
const FIELDS = new Set(
  'key keyBase64 value valueBase64 timestamp id headers append version offset partition first last'.split(
    ' ',
  ),
);
const MAX_ID_BYTES = 256;
/** A broker's `message.timestamp.after.max.ms`. A time in microseconds is far beyond it. */
const MAX_AHEAD_MS = 3_600_000;
/** A day in April 1970. A time in seconds is below it. */
const MIN_LIKELY_MS = 1e10;

/** The lines of `varve events export` for one append. */
export function linesOf(partition: number, append: Append): string {
  const group = append.length > 1 ? `"append":"${partition}-${append[0]!.offset}",` : '';
  let text = '';
  for (const event of append) {
    const headers = event.headers.map(
      ({ key, value }) => `{"key":${JSON.stringify(key)},${fieldOf('value', value)}}`,
    );
    text += `{"version":${event.offset},"partition":${partition},${group}"timestamp":${event.timestampMs},${fieldOf('key', event.key)},${fieldOf('value', event.value)},"headers":[${headers}]}\n`;
  }
  return text;
}

/** Marks the first and the last line of an export, so that an import sees when lines are missing. */
export class MarkedLines {
  /** The newest lines, of which one may be the last. */
  #held: string | undefined;

  /** Returns the lines that can be printed now. */
  add(lines: string): string {
    if (lines === '') return '';
    const before = this.#held;
    this.#held = before === undefined ? `{"first":true,${lines.slice(1)}` : lines;
    return before ?? '';
  }

  /** @param count the events of the whole export */
  end(count: number): string {
    return this.#held === undefined ? '' : `${this.#held.slice(0, -2)},"last":${count}}\n`;
  }
}

/** Like `textField`. Objects with computed names would take half of an export's time. */
function fieldOf(name: string, bytes: Uint8Array | null): string {
  if (bytes === null) return `"${name}":null`;
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return isUtf8(bytes)
    ? `"${name}":${JSON.stringify(buffer.toString())}`
    : `"${name}Base64":"${buffer.toString('base64')}"`;
}

/** The version in a line, or 0. `EventLines` tells what is wrong with the line. */
export function versionIn(line: Uint8Array): number {
  try {
    const { offset, version = offset } = objectOf(parseJson(line), FIELDS);
    return typeof version === 'number' && version > 0 && version <= 2 ** 45 ? version : 0;
  } catch (error) {
    if (!(error instanceof LineError)) throw error;
    return 0;
  }
}

export interface EventLimits {
  readonly clock: Clock;
  readonly maxAppendBytes: number;
  /** The lowest version that the store gives. */
  readonly firstVersion: number;
}

/** Reads the lines of `varve events import`, and gathers those of each append. */
export class EventLines {
  /** The events so far. */
  count = 0;
  /** How many events have a missing or empty value, and are not erase markers. */
  blanks = 0;
  /** The count before the first line of the export whose last line is still to come. */
  #exportStart: number | undefined;
  #hasGap = false;
  readonly #limits: EventLimits;
  #events: SourceEvent[] = [];
  #bytes = 0;
  #group: string | undefined;

  constructor(limits: EventLimits) {
    this.#limits = limits;
  }

  /** The input so far has an export that is not whole. */
  get lacksLines(): boolean {
    return this.#hasGap || this.#exportStart !== undefined;
  }

  /** Returns the append before this line, if the line begins another. Throws `LineError`. */
  // Hot path: called for each line.
  take(line: Uint8Array): Append | undefined {
    const fields = objectOf(parseJson(line), FIELDS);
    const { append = null, first, last } = fields;
    if (first === true) {
      this.#hasGap = this.lacksLines;
      this.#exportStart = this.count;
    }
    if (last !== undefined) {
      this.#hasGap ||= last !== this.count + 1 - (this.#exportStart ?? Number.NaN);
      this.#exportStart = undefined;
    }
    const group = append === null ? undefined : JSON.stringify(append);
    const ended = group === undefined || group !== this.#group ? this.end() : undefined;
    const event = this.#withOneId(this.#eventOf(fields));
    this.#group = group;
    this.#events.push(event);
    this.#bytes += sizeOf(event);
    this.count++;
    if (!event.value?.length && !isMarker(event)) this.blanks++;
    if (this.#bytes <= this.#limits.maxAppendBytes) return ended;
    throw new LineError(
      `makes its append larger than the ${this.#limits.maxAppendBytes} bytes of max.message.bytes; raise that with "varve topic alter"`,
    );
  }

  /** Ends the append of the last lines. */
  end(): Append | undefined {
    const events = this.#events;
    this.#events = [];
    this.#bytes = 0;
    return events.length === 0 ? undefined : events;
  }

  #eventOf(fields: Readonly<Record<string, unknown>>): SourceEvent {
    const { timestamp, id = null, offset = null, version = offset } = fields;
    const { clock, firstVersion } = this.#limits;
    const nowMs = clock.wallMs();
    const key = bytesOf(fields, 'key');
    if (key === undefined || key === null) throw new LineError('has no key');
    const value = bytesOf(fields, 'value');
    if (value === undefined) throw new LineError('has no value');
    const timestampMs = timestamp === undefined ? nowMs : timeOf(timestamp);
    if (timestampMs > nowMs + MAX_AHEAD_MS)
      throw new LineError('has a timestamp in the future; a number counts ms since 1970');
    // A line with `partition` comes from Varve, which has counted in ms.
    const mayBeSeconds = typeof timestamp !== 'string' && fields['partition'] === undefined;
    if (mayBeSeconds && timestampMs > 0 && timestampMs < MIN_LIKELY_MS)
      throw new LineError(
        `has the timestamp ${timestampMs}, which is in 1970, as a number counts ms; multiply seconds by 1000, or give the time as text`,
      );
    if (version !== null && !Number.isSafeInteger(version))
      throw new LineError('has a version that is not a whole number');
    if (version !== null && (version as number) >= firstVersion)
      throw new LineError(
        `has the version ${version}, and the new ones begin at ${firstVersion}; delete the store, and import again with --above and the highest version`,
      );
    const headers = headersOf(fields['headers'] ?? []);
    if (id !== null) {
      if (beginsAppend({ headers }))
        throw new LineError(`has both an id and the header ${ID_HEADER}`);
      const bytes = bytesOf(fields, 'id')!;
      if (bytes.length === 0 || bytes.length > MAX_ID_BYTES)
        throw new LineError(`has an id of ${bytes.length} bytes; 1 to ${MAX_ID_BYTES} are allowed`);
      headers.push({ key: ID_HEADER, value: bytes });
    }
    return { key, value, headers, timestampMs, offset: this.count };
  }

  /** A table may repeat the id of an append in each of its rows. A store has it on the first. */
  #withOneId(event: SourceEvent): SourceEvent {
    const [first] = this.#events;
    if (first === undefined || !beginsAppend(event)) return event;
    if (idOf(first) === idOf(event))
      return { ...event, headers: event.headers.filter(({ key }) => key !== ID_HEADER) };
    throw new LineError(
      'has another id than the first line of its append; give the id of a single event as a header',
    );
  }
}

function idOf({ headers }: SourceEvent): string {
  return Buffer.from(headers.find(({ key }) => key === ID_HEADER)?.value ?? []).toString('latin1');
}
