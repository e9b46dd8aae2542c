import type { Timers } from '../../base/env/ports.ts';
import { AgeKey, type KeyFile, keyIdOf } from '../../base/object-store/age-key.ts';
import { AgeStore, undecryptable } from '../../base/object-store/age-store.ts';
import {
  DamageError,
  type Expiry,
  type GetOptions,
  type Store,
  type StoredObject,
  WrongKeyError,
} from '../../base/object-store/store.ts';
import { unfinishedName } from './archive.ts';
import { MismatchError, RotatedKeyError } from './errors.ts';
import { LEASES } from './lease.ts';
import { type KeyNote, seal, unseal } from './manifest.ts';

/** A version that knows no encryption reads this file before any change, and refuses its format. */
const NOTE = unfinishedName('create');

/** Encrypts each object but the empty leases, and notes at the destination which keys it has. */
export class EncryptedStore implements Store {
  readonly location: string;
  readonly folder: string | undefined;
  readonly keyIds: readonly string[];
  readonly #store: Store;
  readonly #encrypted: AgeStore;
  readonly #key: AgeKey;
  readonly #acceptsOldKey: boolean;
  /** The hashes in the note. */
  #noted: readonly string[] = [];

  private constructor(store: Store, key: AgeKey, timers: Timers, acceptsOldKey: boolean) {
    this.location = store.location;
    this.folder = store.folder;
    this.keyIds = key.ids;
    this.#store = store;
    this.#encrypted = new AgeStore(store, key, timers);
    this.#key = key;
    this.#acceptsOldKey = acceptsOldKey;
  }

  /** @param acceptsOldKey for reading one chosen backup, as a newer key may be lost with its site */
  static async open(
    store: Store,
    key: KeyFile,
    timers: Timers,
    acceptsOldKey = false,
  ): Promise<EncryptedStore> {
    return new EncryptedStore(store, await AgeKey.parse(key), timers, acceptsOldKey);
  }

  async put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    if (name.startsWith(LEASES)) return await this.#store.put(name, bytes, signal);
    const own = this.#key.hashes[0]!;
    if (this.#noted.at(-1) !== own) {
      const noted = [...this.#noted.filter((each) => each !== own), own];
      await this.#store.put(NOTE, seal({ keyHash: noted.join() }), signal);
      this.#noted = noted;
    }
    await this.#encrypted.put(name, bytes, signal);
  }

  async get(name: string, options?: GetOptions): Promise<Uint8Array | undefined> {
    try {
      return await this.#storeOf(name).get(name, options);
    } catch (error) {
      if (!(error instanceof WrongKeyError)) throw error;
      // A writer may have moved on to a new key since the note was read.
      await this.#checkNote();
      if (this.#noted.length === 0) throw this.#wrongKey();
      const absent = this.#noted.filter((each) => !this.#key.hashes.includes(each)).map(keyIdOf);
      if (absent.length === 0) throw undecryptable(name);
      const which = this.#key.hashes.includes(this.#noted.at(-1)!) ? 'an earlier' : 'a';
      throw new DamageError(
        name,
        `needs ${which} key that ${this.#key.file} lacks (${absent.join(' or ')}), or is damaged`,
      );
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
    if (note !== undefined && note.keyHash === undefined) throw this.#notEncrypted();
    const noted = note?.keyHash?.split(',') ?? [];
    const known = noted.filter((each) => this.#key.hashes.includes(each));
    if (noted.length > 0 && known.length === 0) throw this.#wrongKey();
    if (known.at(-1) !== noted.at(-1) && !this.#acceptsOldKey)
      throw new RotatedKeyError(
        `${this.location} is now encrypted with another key than that in ${this.#key.file}; add key ${keyIdOf(noted.at(-1)!)} to that file, and restart the command. Without it, only a --backup from before the rotation can be restored`,
      );
    this.#noted = noted;
  }

  #wrongKey(): Error {
    return new MismatchError(
      `${this.location} is encrypted with another key than that in ${this.#key.file}; add its own key to that file, or give this key a new destination`,
    );
  }

  #notEncrypted(): Error {
    return new MismatchError(
      `${this.location} has backups that are not encrypted; use it without a key file, or give encrypted backups a new destination`,
    );
  }
}
