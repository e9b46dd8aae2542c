import * as v from 'valibot';
import type { TopicDescription } from '../../client/api/admin-topics.ts';
import { Refusal } from './refusal.ts';

export type Schema<T> = v.GenericSchema<unknown, T>;

export function text(min: number, max: number): Schema<string> {
  const message = `must be a text of ${min} to ${max} characters`;
  return v.pipe(v.string(message), v.minLength(min, message), v.maxLength(max, message));
}

export function whole(min: number, max: number = 2 ** 31 - 1): Schema<number> {
  const message = `must be a whole number from ${min} to ${max}`;
  return v.pipe(
    v.number(message),
    v.integer(message),
    v.minValue(min, message),
    v.maxValue(max, message),
  );
}

export const list = <T>(item: Schema<T>, max: number): Schema<T[]> =>
  v.pipe(v.array(item, 'must be a list'), v.maxLength(max, `may have at most ${max} items`));

export const oneOf = <const Word extends string>(words: readonly Word[]): Schema<Word> =>
  v.picklist(words, `must be one of ${words.join(', ')}`);

export const user: Schema<string> = text(1, 1024);
export const aclName: Schema<string> = text(1, 1024);
export const topic: Schema<string> = text(1, 249);
export const group: Schema<string> = text(1, 32_767);
export const queue: Schema<string> = text(1, 249);
export const scheduleId: Schema<string> = text(1, 256);
export const jobId: Schema<string> = v.pipe(
  text(1, 300),
  v.regex(/^[^/]+\/\d{1,9}\/\d{1,15}$/, 'must be TOPIC/PARTITION/OFFSET'),
);
export const partition: Schema<number> = whole(0);
export const nodeId: Schema<number> = whole(0);
export const offset: Schema<number> = whole(0, Number.MAX_SAFE_INTEGER);
export const offsetOrTime: Schema<{ offset: number } | { timestampMs: number }> = v.union(
  [v.strictObject({ offset }), v.strictObject({ timestampMs: offset })],
  'must be an offset, or a time from 1970 on',
);

/** All partitions of a topic, or the chosen one, which must exist. */
export function partitionsOf(
  { name, partitions }: TopicDescription,
  chosen: number | undefined,
): TopicDescription['partitions'] {
  if (chosen === undefined) return partitions;
  if (chosen < partitions.length) return [partitions[chosen]!];
  throw new Refusal(
    404,
    `topic ${name} has partitions 0 to ${partitions.length - 1}, not ${chosen}`,
  );
}

export type Fields<Entries extends v.ObjectEntries> = v.InferOutput<
  v.StrictObjectSchema<Entries, undefined>
>;

/** Reads an object with exactly these fields. The refusal names the first one that is wrong. */
export function parse<Entries extends v.ObjectEntries>(
  entries: Entries,
  input: unknown,
): Fields<Entries> {
  const schema = v.strictObject(entries, ({ expected }) => {
    if (expected === 'Object') return 'must be an object';
    return expected === 'never' ? 'is not a known field' : 'is missing';
  });
  const result = v.safeParse(schema, input, { abortEarly: true });
  if (result.success) return result.output;
  const [issue] = result.issues;
  throw new Refusal(400, `${v.getDotPath(issue) ?? 'the input'} ${issue.message}`);
}
