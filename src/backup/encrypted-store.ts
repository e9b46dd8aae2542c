import type { Timers } from '../env/ports.ts';
import { AgeKey, type KeyFile } from '../object-store/age-key.ts';
import { AgeStore, undecryptable } from '../object-store/age-store.ts';
import {
  type Expiry,
  type GetOptions,
  type Store,
  type StoredObject,
  WrongKeyError,
} from '../object-store/store.ts';
import { unfinishedName } from './archive.ts';
import { MismatchError } from './errors.ts';
import { LEASES } from './lease.ts';
import { type KeyNote, seal, unseal } from './manifest.ts';

/** A version that knows no encryption reads this file before any change, and refuses its format. */
const NOTE = unfinishedName('create');

/** Encrypts each object but the empty leases, and notes at the destination which key it has. */
export class EncryptedStore implements Store {
  readonly location: string;
  readonly #store: Store;
  readonly #encrypted: AgeStore;
  readonly #key: AgeKey;
  #hasNote = false;

  private constructor(store: Store, key: AgeKey, timers: Timers) {
    this.location = store.location;
    this.#store = store;
    this.#encrypted = new AgeStore(store, key, timers);
    this.#key = key;
  }

  static async open(store: Store, key: KeyFile, timers: Timers): Promise<EncryptedStore> {
    return new EncryptedStore(store, await AgeKey.parse(key), timers);
  }

  async put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    if (name.startsWith(LEASES)) return await this.#store.put(name, bytes, signal);
    if (!this.#hasNote) await this.#store.put(NOTE, seal({ keyHash: this.#key.hash }, 2), signal);
    this.#hasNote = true;
    await this.#encrypted.put(name, bytes, signal);
  }

  async get(name: string, options?: GetOptions): Promise<Uint8Array | undefined> {
    try {
      return await this.#storeOf(name).get(name, options);
    } catch (error) {
      if (!(error instanceof WrongKeyError)) throw error;
      throw this.#hasNote ? undecryptable(name) : this.#wrongKey();
    }
  }

  /** Each command lists the backups first, so that checks the key. */
  async *list(folder: string, signal?: AbortSignal): AsyncIterable<StoredObject> {
    if (folder === 'backups/') await this.#checkNote();
    for await (const stored of this.#store.list(folder, signal)) {
      const { name } = stored;
      const object = name.startsWith(LEASES) ? stored : this.#encrypted.objectOf(stored);
      if (object !== undefined) yield object;
      else if (name !== NOTE && /^backups\/.*\.json$/.test(name)) throw this.#notEncrypted();
    }
  }

  remove(name: string, signal?: AbortSignal): Promise<void> {
    return this.#storeOf(name).remove(name, signal);
  }

  async expiryOf(name: string, signal?: AbortSignal): Promise<Expiry | undefined> {
    return await this.#storeOf(name).expiryOf?.(name, signal);
  }

  #storeOf(name: string): Store {
    return name.startsWith(LEASES) ? this.#store : this.#encrypted;
  }

  /** The backups can be read without the note, so one that cannot be read counts as missing. */
  async #checkNote(): Promise<void> {
    const note = await this.#store
      .get(NOTE)
      .then((bytes) => bytes && unseal<Partial<KeyNote>>(NOTE, bytes))
      .catch(() => undefined);
    if (note !== undefined && note.keyHash !== this.#key.hash)
      throw note.keyHash === undefined ? this.#notEncrypted() : this.#wrongKey();
    this.#hasNote = note !== undefined;
  }

  #wrongKey(): Error {
    return new MismatchError(
      `${this.location} is encrypted with another key than that in ${this.#key.file}; give its own key, or give this key a new destination`,
    );
  }

  #notEncrypted(): Error {
    return new MismatchError(
      `${this.location} has backups that are not encrypted; use it without a key file, or give encrypted backups a new destination`,
    );
  }
}
