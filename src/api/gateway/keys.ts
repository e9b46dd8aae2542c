import { crc32c } from '../../base/codec/crc32c.ts';
import type {
  AppendRequest,
  AppendResponse,
  ReadRequest,
  ReadResponse,
  Record,
} from '../../base/rpc/generated/varve/records/v1/records.ts';
import type { Expected } from '../../client/api/keys.ts';
import { Append } from '../../client/keys/append.ts';
import { eraseKey } from '../../client/keys/erase.ts';
import type { Key } from '../../client/keys/key-codec.ts';
import { KeyedTopic, type Page } from '../../client/keys/keyed-topic.ts';
import {
  bound,
  type Call,
  demandOn,
  MAX_WAIT_MS,
  notNegative,
  type ReadCall,
  TIMEOUT_MS,
  topicOf,
  writeLimits,
} from './call.ts';
import { largestAfter, sizeOf, USUAL_LIMIT } from './records.ts';
import { SMALL_RESPONSE_BYTES } from './response-permit.ts';
import { invalid, recreated } from './statuses.ts';
import { hashOf, keyCursor } from './tokens.ts';

const NO_VERSION = -1;
const ANY_VERSION = -2;
const MAX_EVENTS = 1_000;

export async function append(call: Call, request: AppendRequest): Promise<AppendResponse> {
  demandOn(call, 'topic', request.topic, 'Write');
  if (request.key === undefined) throw invalid('the request has no key');
  const { keyed, isTable } = await open(call, request.topic);
  const key = keyed.codec.key(request.key);
  if (request.erase || request.ifFinished || request.callingJob)
    return await erase(call, request, keyed, key, isTable);
  const change = {
    key,
    expected: expectedOf(request, isTable),
    values: valuesOf(request, isTable),
  };
  // Without an id, a repeat would store the events twice, or conflict with its own first attempt.
  if (request.id === '' && !(isTable && change.expected === 'any'))
    throw invalid(
      'the request has no id; give a new one, such as a UUID, and keep it for each repeat',
    );
  const { timeoutMs, signal } = writeLimits(call);
  const { written, versions } = await Append.run(keyed, [change], {
    id: request.id || undefined,
    headers: request.headers.map(({ key, value = null }) => ({ key, value })),
    timeoutMs,
    signal,
  });
  const version = versions.get(key.name)!;
  // The expected version tells nothing: a command that is handled again has read its own event.
  if (isTable && (version === 'none') !== request.delete)
    throw invalid(
      `id ${JSON.stringify(request.id)} belongs to another change of this key; nothing was stored`,
    );
  return { version: version === 'none' ? NO_VERSION : version, duplicate: written.duplicate };
}

async function erase(
  call: Call,
  request: AppendRequest,
  keyed: KeyedTopic,
  key: Key,
  isTable: boolean,
): Promise<AppendResponse> {
  const { values, headers, id, ifFinished = true, callingJob } = request;
  if (!request.erase) throw invalid('if_finished and calling_job count only with erase');
  if (isTable)
    throw invalid(`${request.topic} is a table, and erase is for event stores; use delete`);
  if (request.delete || values.length + headers.length + id.length > 0)
    throw invalid('erase takes no values, headers, id or delete');
  const change = { key, expected: expectedOf(request, false), ifFinished, callingJob };
  const warnings: string[] = [];
  const { version } = await eraseKey(keyed, change, writeLimits(call), TIMEOUT_MS, (text) =>
    warnings.push(text),
  );
  return { version, duplicate: false, warning: warnings[0] };
}

function expectedOf({ expectedVersion }: AppendRequest, isTable: boolean): Expected {
  const version = expectedVersion ?? (isTable ? ANY_VERSION : undefined);
  if (version === undefined || version < ANY_VERSION)
    throw invalid(
      `expected_version is ${version ?? 'not set'}; give the version that Read has returned, -1 for a new key, or -2 for any`,
    );
  if (version === ANY_VERSION) return 'any';
  return version === NO_VERSION ? 'none' : version;
}

function valuesOf(
  { topic, values, delete: deletes }: AppendRequest,
  isTable: boolean,
): readonly (Uint8Array | undefined)[] {
  if (!isTable && deletes)
    throw invalid(
      `${topic} is an event store, and delete is for tables; erase, or "varve events erase", erases a key`,
    );
  if (isTable && values.length !== (deletes ? 0 : 1))
    throw invalid(`${topic} is a table; give either one value, or delete`);
  return deletes ? [undefined] : values;
}

export async function readKey(
  call: ReadCall,
  request: ReadRequest,
  bytes: Uint8Array,
): Promise<ReadResponse> {
  const { topic } = request;
  const { keyed, isTable, topicId } = await open(call, topic);
  const key = keyed.codec.key(bytes);
  const { signal } = call.caller;
  const subject = { topic: hashOf(topicId), key: crc32c(bytes) };
  const limit = bound('limit', request.limit, USUAL_LIMIT, MAX_EVENTS);
  const maxWaitMs = bound('wait_ms', request.waitMs, 0, MAX_WAIT_MS);
  const announceAboveBytes = SMALL_RESPONSE_BYTES;
  const seen =
    seenOf(request, subject, isTable) ??
    (await keyed.page(key, { limit: 1, announceAboveBytes }, { signal })).version ??
    NO_VERSION;
  const after = seen === NO_VERSION ? undefined : seen;
  const limits = { signal, timeoutMs: maxWaitMs + TIMEOUT_MS };
  let page = await keyed.page(key, { after, limit, maxWaitMs, announceAboveBytes }, limits);
  if (page.announcedBytes !== undefined) {
    await call.permit.take(page.announcedBytes);
    page = await keyed.page(key, { after, limit }, { signal, timeoutMs: TIMEOUT_MS });
  }
  const isDeleted = isTable && page.version === undefined && seen !== NO_VERSION;
  const found: Page['records'] = isDeleted
    ? [{ key: bytes, headers: [], offset: -1, timestampMs: 0 }]
    : page.records;
  const records = fitting(
    found.map(
      ({ value, headers, timestampMs, offset }): Record => ({
        key: bytes,
        value,
        headers,
        timestampMs,
        offset,
        topic,
        partition: page.partition,
        attempt: 0,
        jobId: 0,
      }),
    ),
  );
  // A caller that appends after only a part of the events must meet a conflict.
  const hasMore = page.more || records.length < found.length;
  const version = hasMore ? records.at(-1)!.offset : (page.version ?? NO_VERSION);
  return {
    records,
    cursor: keyCursor.write({
      topic: subject.topic,
      key: subject.key,
      version: isTable ? version : Math.max(seen, version),
    }),
    warnings: [],
    version,
    erased: seen !== NO_VERSION && (page.erasedVersion ?? NO_VERSION) > seen,
  };
}

/** The leader ends a page with the record that fills it, however large that is. */
function fitting(records: Record[]): Record[] {
  let bytes = 0;
  for (const [at, record] of records.entries()) {
    const size = sizeOf(record);
    if (size > largestAfter(bytes)) return records.slice(0, at);
    bytes += size;
  }
  return records;
}

/** The version after which the read begins; undefined for the one that the key has now. */
function seenOf(
  request: ReadRequest,
  subject: { topic: number; key: number },
  isTable: boolean,
): number | undefined {
  const { partition, fromTimestampMs, fromOffset } = request;
  if (
    partition !== undefined ||
    fromTimestampMs !== undefined ||
    request.untilTimestampMs !== undefined ||
    request.untilCursor !== '' ||
    (isTable && fromOffset !== undefined)
  )
    throw invalid(
      'a read of a key takes neither partition nor from_timestamp_ms nor an until_ field, and from_offset only in an event store',
    );
  if (request.cursor === '')
    return request.fromLatest ? undefined : notNegative('from_offset', fromOffset ?? 0) - 1;
  const cursor = keyCursor.read(request.cursor);
  if (cursor.topic !== subject.topic) throw recreated(request.topic);
  if (cursor.key !== subject.key) throw invalid('the cursor is of another key');
  return cursor.version;
}

async function open(call: Call, name: string) {
  const { topicId, keyIndex } = await topicOf(call, name);
  if (keyIndex !== 'events' && keyIndex !== 'table')
    throw invalid(
      `${name} is neither an event store nor a table; use Send and Read without a key, or create a topic with key.index=events or key.index=table`,
    );
  const { keyedTopics, deps } = call.client;
  if (keyedTopics.get(topicId)?.name !== name)
    keyedTopics.set(topicId, new KeyedTopic(name, keyIndex, { key: 'bytes' }, deps.keys));
  return { keyed: keyedTopics.get(topicId)!, isTable: keyIndex === 'table', topicId };
}
