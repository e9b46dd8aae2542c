import { types } from 'node:util';
import { secondsMistake } from '../../base/codec/schedule-input.ts';
import {
  MAX_ID_BYTES,
  MAX_SCHEDULE_MS,
  MIN_EVERY_MS,
  repeatDelayMs,
} from '../../base/rpc/api/schedule-service.ts';
import type { Repeat, ScheduleEntry } from '../../base/rpc/generated/varve/v1/schedule.ts';
import type { NewRecord } from '../../core/records/record.ts';
import type { RepeatingRecord, Scheduled, ScheduledRecord } from '../api/producer.ts';
import type { ProducerRecord } from '../api/records.ts';
import { argumentError } from '../errors.ts';
import { andThen } from '../is-promise.ts';
import { milliseconds, onlyKnown, text, wholeNumber } from '../options.ts';
import { copiedHeaders, wantedPartition } from './record-encoder.ts';

const fields = {
  topic: true,
  key: true,
  value: true,
  headers: true,
  partition: true,
  id: true,
  delayMs: true,
  at: true,
  cron: true,
  timeZone: true,
  everyMs: true,
  missed: true,
};
/** A record or job that was read may be scheduled as it is. */
const fieldsOfRead = { ...fields, timestampMs: true, offset: true, attempt: true };

/** @param encode turns a record into bytes as `send` does */
export function entryOf<K, V>(
  given: ScheduledRecord<K, V> | RepeatingRecord<K, V>,
  nowMs: number,
  newId: () => string,
  encode: (record: ProducerRecord<K, V>) => NewRecord | Promise<NewRecord>,
): ScheduleEntry | Promise<ScheduleEntry> {
  if (Object(given).deduplicationId !== undefined)
    throw argumentError(
      'a scheduled record takes no `deduplicationId`; with an `id` it replaces one that still waits',
    );
  onlyKnown<object>('a scheduled record', given, 'offset' in given ? fieldsOfRead : fields);
  const { topic, key = null, headers, id, delayMs, at } = given;
  const partition = wantedPartition(given, topic);
  const repeat = repeatOf(given);
  if (repeat === undefined && (delayMs === undefined) === (at === undefined))
    throw argumentError(
      'a scheduled record needs either `delayMs` or `at`, and not both; one that repeats needs `cron` or `everyMs`',
    );
  const value = (repeat === undefined ? given.value : (given.value ?? null)) as V | null;
  if (delayMs !== undefined && milliseconds('delayMs', delayMs, 0) > MAX_SCHEDULE_MS)
    throw argumentError(
      `delayMs is ${delayMs}; a record may wait ${MAX_SCHEDULE_MS} ms, which is 366 days`,
    );
  const atMs = types.isDate(at) ? at.getTime() : at === undefined ? 0 : at;
  const mistake = typeof atMs === 'number' && secondsMistake('`at`', atMs, nowMs);
  if (mistake) throw argumentError(mistake);
  const encoded = encode(
    headers === undefined ? { topic, key, value } : { topic, key, value, headers },
  );
  // The trace of this call must not go on with every tick.
  const own = repeat && copiedHeaders(headers ?? []);
  return andThen(encoded, (record) => ({
    id: id === undefined ? newId() : idOf(id),
    cancel: false,
    atMs: wholeNumber('`at`', atMs, { min: 0 }),
    delayMs: repeat === undefined ? Math.ceil(delayMs ?? 0) : repeatDelayMs(repeat),
    partition: partition < 0 ? undefined : partition,
    key: copyOf(record.key),
    value: copyOf(record.value),
    headers: (own ?? record.headers!).map((header) => ({
      key: header.key,
      value: copyOf(header.value),
    })),
    repeat,
  }));
}

/** The broker checks the cron expression and the time zone, as it is the one that must know them. */
function repeatOf(
  given: { readonly [name in keyof RepeatingRecord<never, never>]?: unknown },
): Repeat | undefined {
  const { id, cron, timeZone, everyMs, missed, delayMs, at } = given;
  if (cron === undefined && timeZone !== undefined)
    throw argumentError('`timeZone` goes only with `cron`');
  if (cron === undefined && everyMs === undefined) {
    if (missed === undefined) return undefined;
    throw argumentError('`missed` goes only with `cron` or `everyMs`');
  }
  if (missed !== undefined && missed !== 'all' && missed !== 'latest')
    throw argumentError(`\`missed\` must be 'all' or 'latest', not ${String(missed)}`);
  const latestOnly = missed === 'latest' || undefined;
  if ([cron, everyMs, delayMs, at].filter((each) => each !== undefined).length > 1)
    throw argumentError(
      'a scheduled record takes only one of `delayMs`, `at`, `cron` and `everyMs`',
    );
  if (id === undefined)
    throw argumentError(
      'a record that repeats needs an `id`; without one, each start of the program would add another',
    );
  if (cron === undefined) {
    const bounds = { min: MIN_EVERY_MS, max: MAX_SCHEDULE_MS };
    return {
      cron: '',
      timeZone: '',
      everyMs: wholeNumber('`everyMs`', everyMs as number, bounds),
      latestOnly,
    };
  }
  if (cron === '' || timeZone === '')
    throw argumentError(`\`${cron === '' ? 'cron' : 'timeZone'}\` must not be empty`);
  return {
    // A crontab has tabs, and brokers take only spaces.
    cron: text('`cron`', cron as string).replace(/\s/g, ' '),
    timeZone: timeZone === undefined ? '' : text('`timeZone`', timeZone as string),
    everyMs: 0,
    latestOnly,
  };
}

export function cancellationOf(given: Scheduled): ScheduleEntry {
  onlyKnown('`cancel`', given, { topic: true, id: true });
  return { id: idOf(given.id), cancel: true, atMs: 0, delayMs: 0, headers: [] };
}

/** The caller may use its bytes again, and a repeat must send the same ones. */
const copyOf = (bytes: Uint8Array | string | null): Uint8Array | undefined =>
  bytes === null ? undefined : Buffer.from(bytes);

export function idOf(id: string): string {
  const bytes = Buffer.byteLength(text('the id of a scheduled record', id));
  if (bytes > 0 && bytes <= MAX_ID_BYTES && id.isWellFormed()) return id;
  throw argumentError(
    `the id of a scheduled record is well-formed text of 1 to ${MAX_ID_BYTES} bytes, not ${JSON.stringify(id.slice(0, 300))}`,
  );
}
