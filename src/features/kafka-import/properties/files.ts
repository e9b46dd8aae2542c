import { Buffer } from 'node:buffer';
import { BackupError } from '../../backup/errors.ts';

export interface PropertiesDeps {
  readFile(path: string): Promise<Uint8Array>;
  readonly variables: Readonly<Record<string, string | undefined>>;
  warn(text: string): void;
}

const MAX_BYTES = 1024 * 1024;

/** @param name stands for the file in errors, where a path from a setting may not (see Settings) */
export async function readSmall(path: string, name: string, deps: PropertiesDeps): Promise<Buffer> {
  const bytes = await deps.readFile(path).catch((error: { code?: unknown }) => {
    const reason = typeof error.code === 'string' ? ` (${error.code})` : '';
    throw new BackupError(`cannot read ${name}${reason}; check the path and its permissions`);
  });
  if (bytes.length > MAX_BYTES) {
    throw new BackupError(`${name} is larger than the limit of 1 MiB; check the path`);
  }
  return Buffer.from(bytes);
}
