import type { ByteReader } from '../codec/reader.ts';
import type { ByteWriter } from '../codec/writer.ts';
import { readFlag, readList, readLong, readText, writeText } from './record-fields.ts';

/** Ends the errors that applications get from a standby. */
export const STANDBY_ADVICE =
  'connect to the active cluster, or promote this one with "varve backup restore"';

/** The state of a cluster that follows the backups of another one, or once did. */
export interface Standby {
  /** Random, and new with each change, so that a change can name the state that it was planned for. */
  readonly revision: string;
  /** The id of the cluster that it follows. */
  readonly originalId: string;
  /** The last backup that it has begun to apply, and so the oldest that it can promote; or empty. */
  readonly backup: string;
  /** The moment of the last backup that it has applied completely; 0 for none. */
  readonly appliedMs: number;
  /** A higher age of that moment is a problem. */
  readonly maxAgeMs: number;
  /** The backup that a promotion has chosen; empty until then. */
  readonly promotion: string;
  /** The record stays after the promotion, and keeps followers out. */
  readonly isPromoted: boolean;
  /** The follower's `--config`. A promotion keeps it, as it may be what keeps records from expiring. */
  readonly configs: Readonly<Record<string, string>>;
}

export interface StandbyRecord extends Standby {
  readonly type: 'standby';
}

export function writeStandby(out: ByteWriter, record: StandbyRecord): void {
  for (const text of [record.revision, record.originalId, record.backup, record.promotion])
    writeText(out, text);
  out.int64(record.appliedMs);
  out.int64(record.maxAgeMs);
  out.int8(Number(record.isPromoted));
  const configs = Object.entries(record.configs);
  out.int32(configs.length);
  for (const text of configs.flat()) writeText(out, text);
}

export const readStandby = (reader: ByteReader): StandbyRecord => ({
  type: 'standby',
  revision: readText(reader),
  originalId: readText(reader),
  backup: readText(reader),
  promotion: readText(reader),
  appliedMs: readLong(reader),
  maxAgeMs: readLong(reader),
  isPromoted: readFlag(reader),
  configs: Object.fromEntries(readList(reader, 8, () => [readText(reader), readText(reader)])),
});
