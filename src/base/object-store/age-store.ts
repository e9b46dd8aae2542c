import type { Timers } from '../env/ports.ts';
import {
  BLOCK_BYTES,
  openBlocks,
  plainLength,
  SEALED_BLOCK_BYTES,
  sealBlocks,
} from './age-blocks.ts';
import type { AgeKey, Header } from './age-key.ts';
import {
  type ByteRange,
  DamageError,
  ENCRYPTED,
  type Expiry,
  type GetOptions,
  type ListHints,
  type Store,
  type StoredObject,
  WrongKeyError,
} from './store.ts';

/** Space for a post-quantum recipient, and for others that an operator has added. */
const HEADER_RANGE = { start: 0, length: 4096 };
const CACHED_HEADERS = 4096;

/** Keeps each object as `NAME.age` in another store, in the format of age. */
export class AgeStore implements Store {
  readonly location: string;
  readonly keyIds: readonly string[];
  readonly #store: Store;
  readonly #key: AgeKey;
  readonly #timers: Timers;
  /** By name, the oldest first. */
  readonly #headers = new Map<string, Header>();

  constructor(store: Store, key: AgeKey, timers: Timers) {
    this.location = store.location;
    this.keyIds = key.ids;
    this.#store = store;
    this.#key = key;
    this.#timers = timers;
  }

  async put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    const header = await this.#key.newHeader();
    const { payloadKey } = await this.#openHeader(name, header);
    const file = await sealBlocks(header, bytes, payloadKey, this.#timers);
    await this.#store.put(storedName(name), file, signal);
  }

  get(name: string, { range, ...call }: GetOptions = {}): Promise<Uint8Array | undefined> {
    return range === undefined ? this.#getWhole(name, call) : this.#getRange(name, range, call);
  }

  async *list(
    folder: string,
    signal?: AbortSignal,
    hints?: ListHints,
  ): AsyncIterable<StoredObject> {
    for await (const stored of this.#store.list(folder, signal, hints)) {
      const object = this.objectOf(stored);
      if (object !== undefined) yield object;
    }
  }

  remove(name: string, signal?: AbortSignal): Promise<void> {
    this.#headers.delete(name);
    return this.#store.remove(storedName(name), signal);
  }

  async expiryOf(name: string, signal?: AbortSignal): Promise<Expiry | undefined> {
    return await this.#store.expiryOf?.(storedName(name), signal);
  }

  async hidesRules(signal?: AbortSignal): Promise<boolean> {
    return (await this.#store.hidesRules?.(signal)) ?? false;
  }

  async keyIdOf(name: string, signal?: AbortSignal): Promise<string | undefined> {
    return (this.#headers.get(name) ?? (await this.#fetchHeader(name, { signal })))?.keyId;
  }

  /** How this store lists an object of the other one. Undefined if that is not encrypted. */
  objectOf(stored: StoredObject): StoredObject | undefined {
    const { name } = stored;
    if (!name.endsWith(ENCRYPTED)) return storedName(name) === name ? stored : undefined;
    const bytes = plainLength(stored.bytes - this.#key.headerBytes);
    return { ...stored, name: name.slice(0, -ENCRYPTED.length), bytes };
  }

  async #getWhole(name: string, call: Call): Promise<Uint8Array | undefined> {
    const file = await this.#store.get(storedName(name), call);
    if (file === undefined) return undefined;
    const { length, payloadKey } = await this.#openHeader(name, file);
    const blocks = { bytes: file.subarray(length), first: 0, endsFile: true };
    const plain = await openBlocks(blocks, payloadKey, this.#timers);
    if (plain === undefined) throw undecryptable(name);
    return plain;
  }

  async #getRange(name: string, range: ByteRange, call: Call): Promise<Uint8Array | undefined> {
    let header = this.#headers.get(name) ?? (await this.#fetchHeader(name, call));
    while (header !== undefined) {
      const plain = await this.#fetchBlocks(name, header, range, call);
      if (plain !== 'damaged') return plain;
      // The object may have been replaced since its header was read.
      const { payloadKey } = header;
      header = await this.#fetchHeader(name, call);
      if (header?.payloadKey.equals(payloadKey)) throw undecryptable(name);
    }
    return undefined;
  }

  async #fetchBlocks(
    name: string,
    header: Header,
    { start, length }: ByteRange,
    call: Call,
  ): Promise<Uint8Array | 'damaged' | undefined> {
    const first = Math.floor(start / BLOCK_BYTES);
    const skipped = start % BLOCK_BYTES;
    const wanted = Math.max(1, Math.ceil((skipped + length) / BLOCK_BYTES)) * SEALED_BLOCK_BYTES;
    // One more byte tells whether the file ends with these blocks.
    const range = { start: header.length + first * SEALED_BLOCK_BYTES, length: wanted + 1 };
    const bytes = await this.#store.get(storedName(name), { range, ...call });
    if (bytes === undefined) return undefined;
    const blocks = { bytes: bytes.subarray(0, wanted), first, endsFile: bytes.length <= wanted };
    const plain = await openBlocks(blocks, header.payloadKey, this.#timers);
    if (plain === undefined) return 'damaged';
    const part = plain.subarray(skipped, skipped + length);
    // A cache counts only the bytes of a view, so a view must not keep many more in memory.
    return part.length < 0.9 * plain.length ? new Uint8Array(part) : part;
  }

  async #fetchHeader(name: string, call: Call): Promise<Header | undefined> {
    const start = await this.#store.get(storedName(name), { range: HEADER_RANGE, ...call });
    if (start === undefined) return undefined;
    const header = await this.#openHeader(name, start);
    this.#headers.set(name, header);
    if (this.#headers.size > CACHED_HEADERS)
      this.#headers.delete(this.#headers.keys().next().value!);
    return header;
  }

  async #openHeader(name: string, start: Uint8Array): Promise<Header> {
    const header = await this.#key.openHeader(start);
    if (header === 'damaged') throw undecryptable(name);
    if (header !== 'wrong key') return header;
    throw new WrongKeyError(
      `${name} in ${this.location} is encrypted with another key than that in ${this.#key.file}, or its header is damaged; add the key that it was written with to that file`,
    );
  }
}

export const undecryptable = (name: string): DamageError =>
  new DamageError(name, `cannot be decrypted, so its ${ENCRYPTED} file is damaged`);

/** A folder has temporary files after a crash. */
const storedName = (name: string): string => (name.endsWith('.tmp') ? name : name + ENCRYPTED);

type Call = Omit<GetOptions, 'range'>;
