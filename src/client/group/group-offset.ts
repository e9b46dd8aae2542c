import { deflateRawSync, inflateRawSync } from 'node:zlib';

/** How far a group has come in a partition, when records finish out of order. */
export interface GroupOffset {
  /** All records before it are finished, except the pending ones. */
  readonly end: number;
  /** Offsets below `end`, in rising order. */
  readonly pending: readonly number[];
}

/** A `GroupOffset` as the coordinator stores it. */
export interface StoredOffset {
  /** The first record that is not finished. Other clients go on here, and ignore the text. */
  readonly offset: number;
  readonly metadata: string;
}

/** Brokers take 4,096 bytes by default. */
export const MAX_METADATA_BYTES: number = 4_000;

/**
 * `varve:100+20-0,3,7` says that the 20 records from offset 100 on are finished, except 100, 103
 * and 107. A long list follows a `~` instead: the steps from gap to gap (`0,3,4`), deflated, in
 * base64url.
 */
const FORMAT = /^varve:(\d{1,15})\+(\d{1,15})(?:-(.+)|~([\w-]+))$/;
const LIST = /^0(?:,\d{1,15})*$/;
/** A longer list is deflated, as a broker may take less than the default. */
const MAX_PLAIN_BYTES = 512;
const MAX_LIST_BYTES = 1024 * 1024;
/** The most gaps in a list. They fit into `MAX_LIST_BYTES`, however long their numbers are. */
const MAX_GAPS = 65_000;

/** What does not fit into `maxBytes` counts as not finished. */
export function toStored({ end, pending }: GroupOffset, maxBytes: number): StoredOffset {
  const offset = pending[0] ?? end;
  for (let count = Math.min(pending.length, MAX_GAPS); ; count = Math.floor(count * 0.8)) {
    let limit = pending[count] ?? end;
    // Pending records at the very end need no mention. So a loop, which finishes in order, stores
    // no text.
    while (count > 0 && pending[count - 1] === limit - 1) limit = pending[--count]!;
    if (count === 0 || maxBytes === 0) return { offset, metadata: '' };
    const gaps = pending.slice(0, count).map((each) => each - offset);
    const head = `varve:${offset}+${limit - offset}`;
    const plain = `${head}-${gaps.join()}`;
    const metadata =
      plain.length <= Math.min(maxBytes, MAX_PLAIN_BYTES) ? plain : `${head}~${packedGaps(gaps)}`;
    if (metadata.length <= maxBytes) return { offset, metadata };
  }
}

/** Ignores text that another application has stored, and text that belongs to another offset. */
export function fromStored({ offset, metadata }: StoredOffset): GroupOffset {
  const [, first, length, plain, deflated] = FORMAT.exec(metadata) ?? [];
  const gaps = deflated === undefined ? numbersOf(plain) : unpacked(deflated);
  if (gaps.length === 0 || Number(first) !== offset) return { end: offset, pending: [] };
  return { end: offset + Number(length), pending: gaps.map((gap) => offset + gap) };
}

/** In a compacted topic, the text begins with `HeldPartition.tombstonesSeenTo`. */
const SEEN = /^varve:seen=(\d{1,15});/;

export const withSeenTo = (metadata: string, seenTo: number | undefined): string =>
  seenTo === undefined ? metadata : `varve:seen=${seenTo};${metadata}`;

export function splitSeenTo(text: string): { metadata: string; seenTo: number | undefined } {
  const [prefix = '', digits] = SEEN.exec(text) ?? [];
  return {
    metadata: text.slice(prefix.length),
    seenTo: digits === undefined ? undefined : +digits,
  };
}

const numbersOf = (list = ''): number[] => (LIST.test(list) ? list.split(',').map(Number) : []);

export const packedGaps = (gaps: readonly number[]): string =>
  deflateRawSync(gaps.map((gap, at) => gap - (gaps[at - 1] ?? 0)).join()).toString('base64url');

function unpacked(text: string): number[] {
  try {
    const list = inflateRawSync(Buffer.from(text, 'base64url'), {
      maxOutputLength: MAX_LIST_BYTES,
    });
    const gaps = numbersOf(list.toString());
    for (let at = 1; at < gaps.length; at++) gaps[at]! += gaps[at - 1]!;
    return gaps;
  } catch {
    return [];
  }
}
