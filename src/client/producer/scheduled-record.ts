import { types } from 'node:util';
import type { NewRecord } from '../../records/record.ts';
import { MAX_ID_BYTES, MAX_SCHEDULE_MS } from '../../rpc/api/schedule-service.ts';
import type { ScheduleEntry } from '../../rpc/generated/varve/v1/schedule.ts';
import type { Scheduled, ScheduledRecord } from '../api/producer.ts';
import type { ProducerRecord } from '../api/records.ts';
import { argumentError } from '../errors.ts';
import { milliseconds, onlyKnown, partitionIndex, text, wholeNumber } from '../options.ts';

const fields = {
  topic: true,
  key: true,
  value: true,
  headers: true,
  partition: true,
  id: true,
  delayMs: true,
  at: true,
};
/** A record or job that was read may be scheduled as it is. */
const fieldsOfRead = { ...fields, timestampMs: true, offset: true, attempt: true };

/** @param encode turns a record into bytes as `send` does */
export function entryOf<K, V>(
  given: ScheduledRecord<K, V>,
  newId: () => string,
  encode: (record: ProducerRecord<K, V>) => NewRecord,
): ScheduleEntry {
  onlyKnown<object>('a scheduled record', given, 'offset' in given ? fieldsOfRead : fields);
  const { topic, key = null, value, headers, partition, id, delayMs, at } = given;
  if ((delayMs === undefined) === (at === undefined))
    throw argumentError('a scheduled record needs either `delayMs` or `at`, and not both');
  if (delayMs !== undefined && milliseconds('delayMs', delayMs, 0) > MAX_SCHEDULE_MS)
    throw argumentError(
      `delayMs is ${delayMs}; a record may wait ${MAX_SCHEDULE_MS} ms, which is 366 days`,
    );
  const record = encode(
    headers === undefined ? { topic, key, value } : { topic, key, value, headers },
  );
  return {
    id: id === undefined ? newId() : idOf(id),
    cancel: false,
    atMs: wholeNumber('`at`', types.isDate(at) ? at.getTime() : at === undefined ? 0 : at, {
      min: 0,
    }),
    delayMs: Math.ceil(delayMs ?? 0),
    partition: partition === undefined ? undefined : partitionIndex(partition, topic),
    key: copyOf(record.key),
    value: copyOf(record.value),
    headers: record.headers!.map((header) => ({ key: header.key, value: copyOf(header.value) })),
  };
}

export function cancellationOf(given: Scheduled): ScheduleEntry {
  onlyKnown('`cancel`', given, { topic: true, id: true });
  return { id: idOf(given.id), cancel: true, atMs: 0, delayMs: 0, headers: [] };
}

/** The caller may use its bytes again, and a repeat must send the same ones. */
const copyOf = (bytes: Uint8Array | null): Uint8Array | undefined =>
  bytes === null ? undefined : Buffer.from(bytes);

function idOf(id: string): string {
  const bytes = Buffer.byteLength(text('the id of a scheduled record', id));
  if (bytes > 0 && bytes <= MAX_ID_BYTES && id.isWellFormed()) return id;
  throw argumentError(
    `the id of a scheduled record is well-formed text of 1 to ${MAX_ID_BYTES} bytes, not ${JSON.stringify(id.slice(0, 300))}`,
  );
}
