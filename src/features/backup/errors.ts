import { DamageError } from '../../base/object-store/store.ts';

/** A failure whose message tells the operator what is wrong and what to do. */
export class BackupError extends Error {
  override readonly name: string = 'BackupError';
}

/** The destination belongs to another cluster, key or version, so another attempt cannot help. */
export class MismatchError extends BackupError {
  override readonly name = 'MismatchError';
}

/** The key file fits the older backups of a destination, but lacks the key of the newest. */
export class RotatedKeyError extends MismatchError {}

/** A promotion without the destination has asked for a file that only the destination has. */
export class NotKeptError extends DamageError {
  constructor(file: string) {
    super(file, 'is not kept on the standby');
  }
}
