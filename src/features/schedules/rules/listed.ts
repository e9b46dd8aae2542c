import { ApiError, Errors } from '../../../base/model/errors.ts';
import { MAX_ID_BYTES, MAX_LISTED } from '../../../base/rpc/api/schedule-service.ts';
import type {
  ListedSchedule,
  ListSchedulesRequest,
} from '../../../base/rpc/generated/varve/v1/schedule.ts';
import {
  bodyReaderOf,
  dueOf,
  idIn,
  isRepeating,
  placeOf,
  presentPartition,
  readNullable,
  repeatIn,
  targetIn,
} from './stored-records.ts';

const PREVIEW_BYTES = 256;

/** A list goes through the repeating entries of all shards, and then through their other entries. */
export interface Cursor {
  readonly repeating: boolean;
  readonly shard: number;
  /** See `ListScheduledRequest`. */
  readonly position: string;
}

export const cursorText = ({ repeating, shard, position }: Cursor): string =>
  `${repeating ? 'r' : 'o'}${shard}.${Buffer.from(position).toString('base64url')}`;

/** Where a page begins. Throws `ApiError` if the request is wrong. */
export function startOf({ cursor, limit, id }: ListSchedulesRequest): Cursor {
  const invalid = (detail: string) => new ApiError(Errors.INVALID_REQUEST, detail);
  if (limit < 0 || limit > MAX_LISTED)
    throw invalid(`the limit is ${limit}; a page has up to ${MAX_LISTED} records`);
  if (Buffer.byteLength(id) > MAX_ID_BYTES)
    throw invalid(`an id has 1 to ${MAX_ID_BYTES} bytes, not ${Buffer.byteLength(id)}`);
  const [, kind, shard, encoded = ''] =
    /^([ro])(\d{1,4})\.([\w-]{0,400})$/.exec(cursor || 'r0.') ?? [];
  const position = Buffer.from(encoded, 'base64url').toString();
  if (kind === 'r' || (kind === 'o' && /^\d{0,15}$/.test(position)))
    return { repeating: kind === 'r', shard: Number(shard), position };
  throw invalid(
    `${JSON.stringify(cursor.slice(0, 100))} is not a cursor; give that of the page before, or none`,
  );
}

/** Decodes a schedule for a listing. The result keeps no view of the bytes. */
export function listedOf(
  name: Uint8Array,
  entry: Uint8Array,
  partitionCount: number,
): ListedSchedule {
  const place = placeOf(targetIn(entry));
  const reader = bodyReaderOf(entry);
  const [key, value] = [readNullable(reader), readNullable(reader)];
  return {
    id: idIn(name),
    dueMs: dueOf(entry),
    repeat: isRepeating(entry) ? repeatIn(entry) : undefined,
    partition: presentPartition(place, key, partitionCount),
    followsKey: place.isByKey,
    key: key && new Uint8Array(key.subarray(0, PREVIEW_BYTES)),
    keyBytes: key?.length ?? 0,
    value: value && new Uint8Array(value.subarray(0, PREVIEW_BYTES)),
    valueBytes: value?.length ?? 0,
  };
}
