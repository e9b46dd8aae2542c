import { CorruptError } from '../../base/codec/reader.ts';
import { orAbort } from '../../base/env/abortable.ts';
import { Semaphore } from '../../base/env/concurrency.ts';
import { FileError, type Timers } from '../../base/env/ports.ts';
import {
  type ByteRange,
  DamageError,
  type Expiry,
  type Store,
  type StoredObject,
  StoreError,
} from '../../base/object-store/store.ts';
import type { Counter, Family, Metrics } from '../../base/telemetry/metrics.ts';

/** Clients give a request 30 s, and should hear the reason before. */
const READ_MS = 20_000;
const WRITE_MS = 60_000;
const READS_AT_A_TIME = 32;

export const NO_URL = 'remote.storage.url is not set';

type Operation = 'get' | 'put' | 'list' | 'remove';

/** The store of a broker, with a deadline for each request. All methods throw `StoreError`. */
export class Bucket {
  readonly #store: Store | undefined;
  readonly #timers: Timers;
  readonly #recordReads = new Semaphore(READS_AT_A_TIME);
  readonly #running = new Set<AbortController>();
  readonly #requests: Family<Counter>;
  readonly #failures: Family<Counter>;
  readonly #bytes: Family<Counter>;
  readonly #damaged: Counter;
  #isClosed = false;

  constructor(store: Store | undefined, timers: Timers, metrics: Metrics) {
    this.#store = store;
    this.#timers = timers;
    const by = ['operation'];
    this.#requests = metrics.counter('varve_tier_requests_total', 'Requests to the bucket.', by);
    this.#failures = metrics.counter(
      'varve_tier_request_failures_total',
      'Requests to the bucket that failed or took too long.',
      by,
    );
    this.#bytes = metrics.counter(
      'varve_tier_transferred_bytes_total',
      'Bytes that were written to the bucket (put) and read from it (get).',
      by,
    );
    this.#damaged = metrics
      .counter('varve_tier_damaged_reads_total', 'Reads that found an object missing or damaged.')
      .labels();
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    await this.#request('put', (store, signal) => store.put(name, bytes, signal));
    this.#bytes.labels('put').add(bytes.length);
  }

  /** @throws DamageError if the object is missing or too short, or `decode` finds it corrupt */
  async read<T>(name: string, decode: (bytes: Uint8Array) => T, range?: ByteRange): Promise<T> {
    try {
      const bytes = await this.#request('get', (store, signal, onData) => {
        // Uploads need whole objects, and must not wait behind the ranges of many replays.
        if (range === undefined) return store.get(name, { signal, onData });
        return this.#recordReads.run(
          () => orAbort(store.get(name, { range, signal, onData }), signal),
          signal,
        );
      });
      if (bytes === undefined) throw new DamageError(name, 'is missing in the bucket');
      this.#bytes.labels('get').add(bytes.length);
      if (range !== undefined && bytes.length !== range.length)
        throw new CorruptError('it is too short');
      return decode(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length));
    } catch (cause) {
      const error =
        cause instanceof CorruptError
          ? new DamageError(name, `is damaged: ${cause.message}`)
          : cause;
      if (error instanceof DamageError) this.#damaged.add(1);
      throw error;
    }
  }

  /**
   * The objects below a folder, by their names within it. It ends early with `limit` of them, and
   * may leave out the names up to `after`.
   */
  list(
    folder: string,
    { limit = Number.POSITIVE_INFINITY, after }: { limit?: number; after?: string } = {},
  ): Promise<Map<string, StoredObject>> {
    return this.#request('list', async (store, signal, progressed) => {
      const objects = new Map<string, StoredObject>();
      for await (const object of store.list(folder, signal, { after, samplesArchives: true })) {
        signal.throwIfAborted();
        objects.set(object.name.slice(folder.length), object);
        if (objects.size >= limit) break;
        progressed();
      }
      return objects;
    });
  }

  remove(name: string): Promise<void> {
    return this.#request('remove', (store, signal) => store.remove(name, signal));
  }

  async expiryOf(name: string): Promise<Expiry | undefined> {
    if (this.#store?.expiryOf === undefined) return undefined;
    return await this.#request('get', (store, signal) => store.expiryOf!(name, signal));
  }

  async hidesRules(): Promise<boolean> {
    if (this.#store?.hidesRules === undefined) return false;
    return await this.#request('get', (store, signal) => store.hidesRules!(signal));
  }

  get keyIds(): readonly string[] {
    return this.#store?.keyIds ?? [];
  }

  /** The encryption key that a readable object needs. */
  async keyIdOf(name: string): Promise<string | undefined> {
    if (this.keyIds.length < 2) return this.keyIds[0];
    return await this.#request('get', (store, signal) => store.keyIdOf!(name, signal));
  }

  close(): void {
    this.#isClosed = true;
    for (const request of this.#running) request.abort(new StoreError('the broker stops'));
  }

  /** @param send calls `progressed` to put the deadline off */
  async #request<T>(
    operation: Operation,
    send: (store: Store, signal: AbortSignal, progressed: () => void) => Promise<T>,
  ): Promise<T> {
    if (this.#store === undefined) throw new StoreError(NO_URL);
    if (this.#isClosed) throw new StoreError('the broker stops');
    const request = new AbortController();
    const limitMs = operation === 'put' ? WRITE_MS : READ_MS;
    let hasProgressed = false;
    const check = (): void => {
      if (hasProgressed) timer = this.#timers.after(limitMs, check);
      else request.abort(new StoreError(`the bucket has not answered for ${limitMs / 1000} s`));
      hasProgressed = false;
    };
    let timer = this.#timers.after(limitMs, check);
    this.#running.add(request);
    this.#requests.labels(operation).add(1);
    try {
      const response = send(this.#store, request.signal, () => {
        hasProgressed = true;
      });
      return await orAbort(response, request.signal);
    } catch (cause) {
      this.#failures.labels(operation).add(1);
      throw cause instanceof FileError ? new StoreError(cause.message, { cause }) : cause;
    } finally {
      timer.cancel();
      this.#running.delete(request);
    }
  }
}
