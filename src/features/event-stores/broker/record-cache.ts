import type { KeyRecord } from '../../../base/rpc/generated/varve/v1/key.ts';

/** The heap that the objects of a record with an id take. */
const OBJECT_BYTES = 500;
/** A larger record is rare, and would push out many others. */
const MAX_RECORD_BYTES = 16 * 1024;

type Generation = WeakMap<object, Map<number, KeyRecord>>;

/** The cached records of one partition. */
export interface CachedRecords {
  get(at: number): KeyRecord | undefined;
  add(record: KeyRecord): void;
}

/**
 * Keeps the committed records that reads of keys have needed lately. A key's events are read again
 * for each of its commands, and each would cost a read of a file.
 *
 * When the young generation is full, it replaces the old one. A record that is used moves to the
 * young one.
 */
export class RecordCache {
  readonly #generationBytes: number;
  #young: Generation = new WeakMap();
  #old: Generation = new WeakMap();
  #youngBytes = 0;

  constructor(limitBytes: number) {
    this.#generationBytes = limitBytes / 2;
  }

  /**
   * @param owner must be replaced when an offset can get another record, as the tables of an index
   *   are
   */
  of(owner: object): CachedRecords {
    return { get: (at) => this.#get(owner, at), add: (record) => this.#add(owner, record) };
  }

  #get(owner: object, at: number): KeyRecord | undefined {
    const young = this.#young.get(owner)?.get(at);
    if (young !== undefined) return young;
    const old = this.#old.get(owner)?.get(at);
    if (old !== undefined) this.#add(owner, old);
    return old;
  }

  #add(owner: object, record: KeyRecord): void {
    const bytes = sizeOf(record);
    if (bytes > MAX_RECORD_BYTES) return;
    if (this.#youngBytes > this.#generationBytes) {
      this.#old = this.#young;
      this.#young = new WeakMap();
      this.#youngBytes = 0;
    }
    const records = this.#young.get(owner) ?? new Map();
    this.#young.set(owner, records.set(record.offset, record));
    this.#youngBytes += OBJECT_BYTES + bytes;
  }
}

/** The memory that a record takes in a message. */
export function sizeOf({ key, value, headers }: KeyRecord): number {
  let bytes = 64 + key.length + (value?.length ?? 0);
  for (const header of headers) bytes += 32 + header.key.length + (header.value?.length ?? 0);
  return bytes;
}
