import type { UseCases } from '../broker/broker-api.ts';
import { sizeOf } from '../broker/keys/record-cache.ts';
import { Errors } from '../model/errors.ts';
import { toErrorMessage } from '../rpc/error-message.ts';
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
} from '../rpc/generated/varve/v1/key.ts';
import type { ItemService } from './item-stream.ts';
import { payloadBytes } from './throttle.ts';

/** The memory of an item beside its keys and records. */
const ITEM_BYTES = 256;
/** Each read may take a megabyte for its answer. */
const READS_AT_A_TIME = 64;

const bytesOfRecords = (records: readonly KeyRecord[]): number =>
  records.reduce((sum, record) => sum + sizeOf(record), ITEM_BYTES);
const bytesOfKeys = (keys: readonly KeyVersion[]): number =>
  keys.reduce((sum, { key }) => sum + 64 + key.length, 0);

const CONFLICT = toErrorMessage(Errors.VERSION_CONFLICT);

/** `varve.v1.KeyService.Append`. */
export const appendService = (
  broker: UseCases,
): ItemService<AppendRequest, KeyAppend, KeyAppended, AppendResponse> => ({
  name: 'Append',
  concurrency: Number.POSITIVE_INFINITY,
  written: ({ records }) => payloadBytes(records),
  itemsOf: ({ appends }) => appends,
  bytesOf: ({ records, conditions }) => bytesOfRecords(records) + bytesOfKeys(conditions),
  async run(append) {
    const { correlationId } = append;
    // Hot path: a spread would copy the fields one by one.
    const { versions, conflicts, duplicate, endOffset, timestampMs } =
      await broker.appendToKeys(append);
    const error = conflicts.length > 0 ? CONFLICT : undefined;
    return { correlationId, error, versions, conflicts, duplicate, endOffset, timestampMs };
  },
  refused: ({ correlationId }, { error, message }) => ({
    correlationId,
    error: toErrorMessage(error, message),
    versions: [],
    conflicts: [],
    duplicate: false,
    endOffset: 0,
  }),
  sizeOf: ({ versions, conflicts }) => ITEM_BYTES + bytesOfKeys(versions) + bytesOfKeys(conflicts),
  responseOf: (appends) => ({ appends }),
});

/** `varve.v1.KeyService.ReadKey`. */
export const readService = (
  broker: UseCases,
): ItemService<ReadKeyRequest, KeyRead, KeyRecords, ReadKeyResponse> => ({
  name: 'ReadKey',
  concurrency: READS_AT_A_TIME,
  read: ({ records }) => payloadBytes(records),
  itemsOf: ({ reads }) => reads,
  bytesOf: ({ key }) => ITEM_BYTES + key.length,
  wait: (read) => (read.maxWaitMs > 0 ? broker.waitForKey(read) : undefined),
  run: async (read) => ({ correlationId: read.correlationId, ...(await broker.readKey(read)) }),
  refused: ({ correlationId }, { error, message }) => ({
    correlationId,
    error: toErrorMessage(error, message),
    records: [],
    more: false,
  }),
  sizeOf: ({ records }) => bytesOfRecords(records),
  responseOf: (reads) => ({ reads }),
});
