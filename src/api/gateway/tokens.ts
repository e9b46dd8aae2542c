import { crc32c, crc32cOfRange } from '../../base/codec/crc32c.ts';
import { ByteReader, CorruptError } from '../../base/codec/reader.ts';
import { ByteWriter } from '../../base/codec/writer.ts';
import type { Random } from '../../base/env/ports.ts';
import { MAX_CURSOR_BYTES } from '../../base/rpc/api/message-limits.ts';
import { MAX_SERIAL } from '../../base/rpc/api/schedule-service.ts';
import { toBuffer } from '../../base/rpc/plain-bytes.ts';
import type { TimeRange } from '../../client/consumer/partition-reader.ts';
import { invalid } from './statuses.ts';

/** Shared, as new memory would cost more than the rest of a token. */
const writer = new ByteWriter();

/**
 * Cursors and ids are base64url of a CRC32C and of varlongs, the first of which is the kind. Callers
 * store them, so a kind never changes. Anybody can forge one, so none grants a right.
 */
class Token<Field extends string> {
  readonly #kind: number;
  readonly #refusal: string;
  readonly #ranges: readonly (readonly [Field, Range])[];

  constructor(kind: number, refusal: string, ranges: Readonly<Record<Field, Range>>) {
    this.#kind = kind;
    this.#refusal = refusal;
    this.#ranges = Object.entries(ranges) as [Field, Range][];
  }

  write(fields: Readonly<Record<Field, number>>, offsets: readonly number[] = []): string {
    writer.clear();
    writer.reserve(4);
    writer.varlong(this.#kind);
    for (const [name] of this.#ranges) writer.varlong(fields[name]);
    for (const offset of offsets) writer.varlong(offset);
    const bytes = toBuffer(writer.toBytes());
    bytes.writeUInt32BE(crc32cOfRange(writer.memory, 4, writer.length));
    return bytes.toString('base64url');
  }

  isKindOf(text: string): boolean {
    return text.length <= MAX_CURSOR_BYTES && numbersIn(text)[0] === this.#kind;
  }

  /** @throws ApiError */
  read(text: string): Record<Field, number> & { readonly offsets: number[] } {
    const [kind, ...numbers] = text.length > MAX_CURSOR_BYTES ? [] : numbersIn(text);
    const offsets = numbers.slice(this.#ranges.length);
    const isValid =
      kind === this.#kind &&
      this.#ranges.every(([, [min, max]], at) => numbers[at]! >= min && numbers[at]! <= max) &&
      offsets.every((offset) => offset >= 0);
    if (!isValid) throw invalid(this.#refusal);
    const fields = Object.fromEntries(this.#ranges.map(([name], at) => [name, numbers[at]]));
    return { ...(fields as Record<Field, number>), offsets };
  }
}

function numbersIn(text: string): number[] {
  const bytes = Buffer.from(text, 'base64url');
  const reader = new ByteReader(bytes);
  const numbers: number[] = [];
  try {
    if (reader.uint32() !== crc32c(bytes.subarray(4))) return [];
    while (reader.remaining > 0) numbers.push(reader.varlong());
    return numbers;
  } catch (error) {
    if (error instanceof CorruptError) return [];
    throw error;
  }
}

type Range = readonly [min: number, max: number];

const MAX_INT32 = 2 ** 31 - 1;
const ANY: Range = [0, 2 ** 52];
const NODE: Range = [0, MAX_INT32];

/** Stands for names in a token, so that a token of something else is noticed. */
export const hashOf = (...names: readonly string[]): number =>
  crc32c(Buffer.from(JSON.stringify(names)));

/** 51 bits. */
export const randomNumber = (random: Random): number =>
  random.uint32() * 2 ** 19 + (random.uint32() >>> 13);

const notFrom = (call: string): string =>
  `the cursor is damaged, or does not come from ${call}; give that of the last answer, or none to begin`;

/** `partitions` and `batchBytes` let each attempt of a request make the same batches. */
export const sendId: Token<
  'user' | 'topic' | 'partitions' | 'batchBytes' | 'producerId' | 'serial' | 'salt'
> = new Token(
  1,
  'the id does not come from Send; send no records to get the first one, and then take next_id of each answer',
  {
    user: ANY,
    topic: ANY,
    partitions: [1, MAX_INT32],
    batchBytes: [0, MAX_INT32],
    producerId: ANY,
    serial: [0, MAX_SERIAL],
    salt: ANY,
  },
);

type ReadField = 'node' | 'topic' | 'partition';

const READ_REFUSAL = notFrom('a Read without a key');
const READ_RANGES = { node: NODE, topic: ANY, partition: [-1, MAX_INT32] } as const;

/** `node` may have fetched ahead. `partition` is -1 for all. */
export const topicCursor: Token<ReadField> = new Token<ReadField>(2, READ_REFUSAL, READ_RANGES);

/** After the offsets comes a number for each: 0, or 1 more than `seenTo` is ahead of it. */
const watchedCursor = new Token<ReadField>(5, READ_REFUSAL, READ_RANGES);

/** Like `watchedCursor`, with the times of its records. `MAX_CURSOR_MS` is no limit. */
const timedCursor = new Token<ReadField | keyof TimeRange>(6, READ_REFUSAL, {
  ...READ_RANGES,
  fromMs: [-1, ANY[1]],
  untilMs: ANY,
});

/** The latest time that a cursor can hold. */
export const MAX_CURSOR_MS: number = 2 ** 51;

export interface TopicCursor extends Record<ReadField, number> {
  readonly offsets: readonly number[];
  /** See `read-tombstones.ts`. Missing below `WATCHED_CURSORS_LEVEL`. */
  readonly seenTo?: readonly (number | undefined)[] | undefined;
  /** Only with `seenTo`. */
  readonly times?: TimeRange | undefined;
}

export function writeTopicCursor({ offsets, seenTo, times, ...fields }: TopicCursor): string {
  if (seenTo === undefined) return topicCursor.write(fields, offsets);
  const ahead = offsets.map((offset, at) =>
    seenTo[at] === undefined ? 0 : 1 + Math.max(0, seenTo[at] - offset),
  );
  const numbers = [...offsets, ...ahead];
  return times
    ? timedCursor.write({ ...fields, ...times }, numbers)
    : watchedCursor.write(fields, numbers);
}

/** @throws ApiError */
export function readTopicCursor(text: string): TopicCursor {
  if (watchedCursor.isKindOf(text)) return withSeenTo(watchedCursor.read(text));
  if (!timedCursor.isKindOf(text)) return topicCursor.read(text);
  const { fromMs, untilMs, ...others } = timedCursor.read(text);
  return { ...withSeenTo(others), times: { fromMs, untilMs } };
}

function withSeenTo({ offsets, ...fields }: ReturnType<typeof watchedCursor.read>): TopicCursor {
  if (offsets.length % 2 !== 0) throw invalid(READ_REFUSAL);
  const seenTo = offsets
    .splice(offsets.length / 2)
    .map((ahead, at) => (ahead === 0 ? undefined : offsets[at]! + ahead - 1));
  return { ...fields, offsets, seenTo };
}

export const keyCursor: Token<'topic' | 'key' | 'version'> = new Token(
  3,
  notFrom('a Read with a key'),
  {
    topic: ANY,
    key: ANY,
    version: [-1, ANY[1]],
  },
);

export const LEASE_MS = { min: 1_000, usual: 60_000, max: 3_600_000 } as const;

/**
 * `serial` rises with each response that has records. A successor inherits `leaseMs`. The `offsets`
 * are the locks of the response's jobs (`job-locks.ts`).
 */
export const memberCursor: Token<'node' | 'user' | 'subject' | 'member' | 'serial' | 'leaseMs'> =
  new Token(4, notFrom('Consume or Take'), {
    node: NODE,
    user: ANY,
    subject: ANY,
    member: ANY,
    serial: ANY,
    leaseMs: [LEASE_MS.min, LEASE_MS.max],
  });

export type MemberCursor = ReturnType<typeof memberCursor.read>;
