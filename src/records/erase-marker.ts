import type { RecordCursor } from './record-cursor.ts';

/** A record with this header and no value erases the older records of its key, in a topic with key.index=events. */
export const ERASE_HEADER = 'varve-erase';

export const isEraseMarker = (record: RecordCursor): boolean =>
  !record.hasValue && record.headers.some(({ key }) => key === ERASE_HEADER);
