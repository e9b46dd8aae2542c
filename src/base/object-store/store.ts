export interface ByteRange {
  readonly start: number;
  readonly length: number;
}

export interface GetOptions {
  readonly range?: ByteRange | undefined;
  readonly signal?: AbortSignal | undefined;
  /** A store on a network calls it while bytes arrive. */
  readonly onData?: (() => void) | undefined;
}

/** Ways to make a list cheaper. A store may ignore them. */
export interface ListHints {
  /** The caller needs only the names that sort after this one, within the folder. */
  readonly after?: string | undefined;
  /** Where `isArchived` costs a request for each object, a sample of the objects is enough. */
  readonly samplesArchives?: boolean | undefined;
}

/**
 * Named objects, each written as a whole. Names have `/` between their parts. An aborted call
 * rejects with the signal's reason, and may still take effect.
 */
export interface Store {
  /** As the user named it. */
  readonly location: string;
  /** Its absolute path, if it is a folder. */
  readonly folder?: string | undefined;
  /** The ids of its keys, if it encrypts. It writes with the first. */
  readonly keyIds?: readonly string[];
  /** The id of the key that an object needs. Undefined if there is no such object. */
  keyIdOf?(name: string, signal?: AbortSignal): Promise<string | undefined>;
  /** Replaces the object at once, and durably when this resolves. */
  put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void>;
  /**
   * Undefined if there is no such object. Fewer bytes, or none, if it ends before the range does.
   * The caller may change the bytes.
   */
  get(name: string, options?: GetOptions): Promise<Uint8Array | undefined>;
  /** All objects below a folder, which ends with `/`, in any order. */
  list(folder: string, signal?: AbortSignal, hints?: ListHints): AsyncIterable<StoredObject>;
  /** Does nothing if there is no such object. */
  remove(name: string, signal?: AbortSignal): Promise<void>;
  /** Undefined if no rule expires the object, or it is missing. Only a store with rules has it. */
  expiryOf?(name: string, signal?: AbortSignal): Promise<Expiry | undefined>;
  /** Whether it may not read the rules, so that `expiryOf` may miss one. */
  hidesRules?(signal?: AbortSignal): Promise<boolean>;
}

/** When a lifecycle rule of the bucket deletes an object. */
export interface Expiry {
  readonly atMs: number;
  readonly rule: string;
}

export const expiryText = ({ atMs, rule }: Expiry): string =>
  `the bucket's lifecycle rule ${JSON.stringify(rule)} expires objects on ${new Date(atMs).toISOString().slice(0, 10)}`;

/** The end of the name under which an encrypted object is stored. */
export const ENCRYPTED = '.age';

export interface StoredObject {
  readonly name: string;
  readonly bytes: number;
  readonly modifiedMs: number;
  /** The object cannot be read at once, as it is in an archive class of S3. */
  readonly isArchived?: boolean;
  /** The object was restored from an archive class. It can be read, but only for some days. */
  readonly isTemporary?: boolean;
}

/** A failure whose message tells the operator what is wrong and what to do. */
export class StoreError extends Error {
  override readonly name: string = 'StoreError';
  /** The error code or status with which a server has answered. */
  readonly answer: string | undefined;

  constructor(message: string, options?: ErrorOptions & { readonly answer?: string }) {
    super(message, options);
    this.answer = options?.answer;
  }
}

/** An object is missing, or is not what was written. */
export class DamageError extends StoreError {
  override readonly name = 'DamageError';
  readonly file: string;
  readonly problem: string;

  constructor(file: string, problem: string) {
    super(`${file} ${problem}`);
    this.file = file;
    this.problem = problem;
  }
}

/** Returns a `DamageError` instead of throwing it. */
export async function orDamage<T>(read: T | Promise<T>): Promise<T | DamageError> {
  try {
    return await read;
  } catch (error) {
    if (error instanceof DamageError) return error;
    throw error;
  }
}

/** An object is encrypted with another key. Damage to its header can look the same. */
export class WrongKeyError extends StoreError {
  override readonly name = 'WrongKeyError';
}

/** The store has answered that the bucket, the credentials or their rights are wrong. */
export class RefusedError extends StoreError {
  override readonly name = 'RefusedError';
}
