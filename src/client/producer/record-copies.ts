import type { NewHeader, RecordHeader } from '../../core/records/record.ts';

/** A smaller value is copied without a look for an earlier copy. */
const SHARED_FROM_BYTES = 1024;

interface Copyable {
  readonly key: unknown;
  readonly value: unknown;
  readonly headers?: readonly NewHeader[] | undefined;
}

export const copyHeaders = (headers: readonly NewHeader[]): RecordHeader[] =>
  headers.map(({ key, value }) => ({ key, value: value === null ? null : Buffer.from(value) }));

/**
 * Copies the bytes of records that have to wait, as the application may use its own again. One
 * buffer that is sent many times without a change is copied once.
 */
export class RecordCopies {
  #copies: WeakMap<Uint8Array, Buffer> | undefined;

  of<R extends Copyable>(record: R): Omit<R, 'headers'> & { readonly headers: RecordHeader[] } {
    const { key, value, headers = [] } = record;
    return {
      ...record,
      key: key instanceof Uint8Array ? Buffer.from(key) : key,
      value: value instanceof Uint8Array ? this.#copyOf(value) : value,
      headers: copyHeaders(headers),
    };
  }

  /** Or the application's buffers would keep their copies alive. */
  forget(): void {
    this.#copies = undefined;
  }

  #copyOf(value: Uint8Array): Buffer {
    if (value.length < SHARED_FROM_BYTES) return Buffer.from(value);
    this.#copies ??= new WeakMap();
    const earlier = this.#copies.get(value);
    if (earlier?.equals(value)) return earlier;
    const copy = Buffer.from(value);
    this.#copies.set(value, copy);
    return copy;
  }
}
