/**
 * A log takes any batch with a known epoch and sequences for a repeat. So a producer that takes a new
 * epoch for each request can begin its sequences at a checksum of that request. Other records under
 * the same epoch are then out of order, for every replica and after every restart.
 *
 * Such sequences have a range of their own. A batch that has only overtaken the first one of its
 * epoch is far below it.
 */
const FIRST = 2 ** 30;
const COUNT = 2 ** 29;

/** The first sequence of the request with this checksum. */
export const sequenceOf = (fingerprint: number): number => FIRST + (fingerprint & (COUNT - 1));

export const mayBeginEpoch = (sequence: number): boolean =>
  sequence === 0 || (sequence >= FIRST && sequence < FIRST + COUNT);

export const REUSED_ID: string =
  'the id was used for other records, or a later one was used since; give each request next_id of the answer before it, or send no records to get a new id';
