import { Errors } from '../../base/model/errors.ts';
import { toErrorMessage } from '../../base/rpc/error-message.ts';
import type {
  AppendRequest,
  AppendResponse,
  KeyAppend,
  KeyAppended,
  KeyRead,
  KeyRecord,
  KeyRecords,
  KeyVersion,
  ReadKeyRequest,
  ReadKeyResponse,
} from '../../base/rpc/generated/varve/v1/key.ts';
import { type AppendLink, linksOf } from '../../features/event-stores/broker/append-link.ts';
import { limitOf } from '../../features/event-stores/broker/read-key.ts';
import { sizeOf } from '../../features/event-stores/broker/record-cache.ts';
import type { UseCases } from '../broker-api.ts';
import type { ItemService } from './item-stream.ts';
import { payloadBytes } from './throttle.ts';

/** What a response counts beside its keys and records. */
const ITEM_BYTES = 256;
/** Measured: the objects of decoded items, and what they need while they run. */
const HEAP_BYTES = { item: 300, record: 400, header: 200, running: 5_000, pointer: 11 };
/** Each read may take a megabyte for its response. */
const READS_AT_A_TIME = 64;
/** A stream carries out any further withdrawn reads. */
const MAX_WITHDRAWN = 10_000;

const bytesOfRecords = (records: readonly KeyRecord[]): number =>
  records.reduce((sum, record) => sum + sizeOf(record), ITEM_BYTES);
const bytesOfKeys = (keys: readonly KeyVersion[]): number =>
  keys.reduce((sum, { key }) => sum + 64 + key.length, 0);

/** An append's records stay decoded until it is answered. */
function heapBytesOf({ records, conditions }: KeyAppend): number {
  let bytes = HEAP_BYTES.item + conditions.length * HEAP_BYTES.header + bytesOfKeys(conditions);
  for (const record of records)
    bytes += sizeOf(record) + HEAP_BYTES.record + record.headers.length * HEAP_BYTES.header;
  return bytes;
}

const CONFLICT = toErrorMessage(Errors.VERSION_CONFLICT);
const WITHDRAWN = toErrorMessage(Errors.REQUEST_TIMED_OUT, 'the client has withdrawn the read');

/** `varve.v1.KeyService.Append`, for one stream. */
export function appendService(
  broker: UseCases,
): ItemService<AppendRequest, KeyAppend, KeyAppended, AppendResponse> {
  /** Appends begin in the order of their request, so none waits for one that has not begun. */
  const links = new WeakMap<KeyAppend, AppendLink>();
  return {
    name: 'Append',
    concurrency: Number.POSITIVE_INFINITY,
    written: ({ records }) => payloadBytes(records),
    itemsOf({ appends }) {
      for (const [append, link] of linksOf(appends)) links.set(append, link);
      return appends;
    },
    bytesOf: heapBytesOf,
    runningBytesOf: () => HEAP_BYTES.running,
    async run(append) {
      const { correlationId } = append;
      const link = links.get(append);
      if (link !== undefined) await link.begin();
      // Hot path: a spread would copy the fields one by one.
      const { versions, conflicts, duplicate, endOffset, timestampMs, erasedJobs, principal } =
        await broker.appendToKeys(append, link);
      const error = conflicts.length > 0 ? CONFLICT : undefined;
      link?.end(error === undefined);
      return {
        correlationId,
        error,
        versions,
        conflicts,
        duplicate,
        endOffset,
        timestampMs,
        erasedJobs,
        principal,
      };
    },
    refused(append, { error, message }) {
      links.get(append)?.end(false);
      return {
        correlationId: append.correlationId,
        error: toErrorMessage(error, message),
        versions: [],
        conflicts: [],
        duplicate: false,
        endOffset: 0,
      };
    },
    sizeOf: ({ versions, conflicts, erasedJobs, principal = '' }) =>
      Buffer.byteLength(principal) +
      ITEM_BYTES * (1 + (erasedJobs?.queues.length ?? 0)) +
      bytesOfKeys(versions) +
      bytesOfKeys(conflicts),
    responseOf: (appends) => ({ appends, keepsOrder: true }),
  };
}

/** `varve.v1.KeyService.ReadKey`, for one stream. */
export function readService(
  broker: UseCases,
): ItemService<ReadKeyRequest, KeyRead, KeyRecords, ReadKeyResponse> {
  /** The id of a read that was answered meanwhile stays until the client uses it again. */
  const unwanted = new Set<number>();
  return {
    name: 'ReadKey',
    concurrency: READS_AT_A_TIME,
    read: ({ records }) => payloadBytes(records),
    itemsOf({ reads, withdrawn }) {
      for (const { correlationId } of withdrawn)
        if (unwanted.size < MAX_WITHDRAWN) unwanted.add(correlationId);
      if (unwanted.size > 0) for (const { correlationId } of reads) unwanted.delete(correlationId);
      return reads;
    },
    bytesOf: ({ key }) => HEAP_BYTES.item + key.length,
    runningBytesOf: (read) => HEAP_BYTES.running + limitOf(read) * HEAP_BYTES.pointer,
    wait: (read) => (read.maxWaitMs > 0 ? broker.waitForKey(read) : undefined),
    run: async (read) =>
      unwanted.delete(read.correlationId)
        ? failedRead(read, WITHDRAWN)
        : { correlationId: read.correlationId, ...(await broker.readKey(read)) },
    refused: (read, { error, message }) => failedRead(read, toErrorMessage(error, message)),
    sizeOf: ({ records }) => bytesOfRecords(records),
    responseOf: (reads) => ({ reads }),
  };
}

const failedRead = ({ correlationId }: KeyRead, error: KeyRecords['error']): KeyRecords => ({
  correlationId,
  error,
  records: [],
  more: false,
});
