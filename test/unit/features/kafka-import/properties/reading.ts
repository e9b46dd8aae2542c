import { readFile } from 'node:fs/promises';
import { expect } from 'vitest';
import { BackupError } from '../../../../../src/features/backup/errors.ts';
import {
  type KafkaAccess,
  readProperties,
} from '../../../../../src/features/kafka-import/properties/read-properties.ts';

export type Files = Record<string, string | Uint8Array>;

/** Reads a properties file with this content. Paths that are not in `files` are on the disk. */
export async function read(
  content: string | Uint8Array,
  files: Files = {},
  variables: Record<string, string> = {},
): Promise<KafkaAccess & { warnings: string[] }> {
  const warnings: string[] = [];
  const access = await readProperties(
    'client.properties',
    /bootstrap\.|broker\./.test(String(content)) ? undefined : 'kafka:9092',
    {
      readFile: async (path) => {
        const found = path === 'client.properties' ? content : files[path];
        return found === undefined ? readFile(path) : Buffer.from(found);
      },
      variables,
      warn: (text) => warnings.push(text),
    },
  );
  return { ...access, warnings };
}

/** The message of the refusal, which has to be one line without a secret. */
export async function refusal(...args: Parameters<typeof read>): Promise<string> {
  const error = await read(...args).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(BackupError);
  const { message, cause } = error as BackupError;
  expect(message).not.toMatch(/\n|secret/i);
  expect(cause).toBeUndefined();
  return message;
}
