/** How far a group has come in a partition, when records finish out of order. */
export interface GroupOffset {
  /** All records before it are finished, except the pending ones. */
  readonly end: number;
  /** Offsets below `end`, in rising order. */
  readonly pending: readonly number[];
}

/** The same as the coordinator stores it. */
export interface StoredOffset {
  /** The first record that is not finished. Other clients go on here, and ignore the text. */
  readonly offset: number;
  readonly metadata: string;
}

/** Brokers take 4,096 bytes by default. */
export const MAX_METADATA_BYTES: number = 4_000;

/** `varve:100+20-0,3,7` says that the 20 records from offset 100 on are finished, except 100, 103 and 107. */
const FORMAT = /^varve:(\d{1,15})\+(\d{1,15})-(0(?:,\d{1,15})*)$/;
const HEAD_BYTES = 'varve:+-'.length + 2 * 15;

/** What does not fit into `maxBytes` counts as not finished. */
export function toStored({ end, pending }: GroupOffset, maxBytes: number): StoredOffset {
  const offset = pending[0] ?? end;
  let count = 0;
  for (let bytes = HEAD_BYTES; count < pending.length; count++) {
    bytes += `${pending[count]! - offset},`.length;
    if (bytes > maxBytes) break;
  }
  let limit = pending[count] ?? end;
  // Pending records at the very end need no mention. So a loop, which finishes in order, stores no text.
  while (count > 0 && pending[count - 1] === limit - 1) limit = pending[--count]!;
  if (count === 0) return { offset, metadata: '' };
  const gaps = pending.slice(0, count).map((each) => each - offset);
  return { offset, metadata: `varve:${offset}+${limit - offset}-${gaps.join()}` };
}

/** Ignores text that another program has stored, and text that belongs to another offset. */
export function fromStored({ offset, metadata }: StoredOffset): GroupOffset {
  const [, first, length, gaps] = FORMAT.exec(metadata) ?? [];
  if (gaps === undefined || Number(first) !== offset) return { end: offset, pending: [] };
  const pending = gaps.split(',').map((gap) => offset + Number(gap));
  return { end: offset + Number(length), pending };
}
