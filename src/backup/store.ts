/**
 * Where backups are kept: named objects, each written as a whole. Names have `/` between their
 * parts.
 */
export interface Store {
  /** As the user named it. */
  readonly location: string;
  /** Replaces the object at once, and durably when this resolves. */
  put(name: string, bytes: Uint8Array): Promise<void>;
  /** Undefined if there is no such object. The caller may change the bytes. */
  get(name: string): Promise<Uint8Array | undefined>;
  /** All objects below a folder, which ends with `/`, in any order. */
  list(folder: string): AsyncIterable<StoredObject>;
  /** Does nothing if there is no such object. */
  remove(name: string): Promise<void>;
}

export interface StoredObject {
  readonly name: string;
  readonly bytes: number;
  readonly modifiedMs: number;
  /** It cannot be read at once, as it is in an archive class of S3. */
  readonly isArchived?: boolean;
  /** It was restored from an archive class. It can be read, but only for some days. */
  readonly isTemporary?: boolean;
}

/** A failure whose message tells the operator what is wrong and what to do. */
export class BackupError extends Error {
  override readonly name: string = 'BackupError';
}

/** A file of a backup is missing, or is not what was written. */
export class DamageError extends BackupError {
  override readonly name = 'DamageError';
  readonly file: string;
  readonly problem: string;

  constructor(file: string, problem: string) {
    super(`${file} ${problem}`);
    this.file = file;
    this.problem = problem;
  }
}

/** The destination belongs to another cluster, key or version, so another attempt cannot help. */
export class MismatchError extends BackupError {
  override readonly name = 'MismatchError';
}

/** The store has answered that the bucket, the credentials or their rights are wrong. */
export class RefusedError extends BackupError {
  override readonly name = 'RefusedError';
}
