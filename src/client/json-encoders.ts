import { types } from 'node:util';
import type { JsonOptions } from './api/serialization.ts';
import type { StandardSchemaProps, StandardSchemaResult } from './api/standard-schema.ts';
import {
  type Difference,
  differences,
  hasFields,
  isPlain,
  isSamePlainJson,
  kindOf,
  lostInJson,
  plainCopy,
} from './differences.ts';
import { VarveError } from './errors.ts';
import { isPromise } from './is-promise.ts';
import { describeIssues } from './standard-schema.ts';

// What is stored reads back as it was given, or as its schema made it. Otherwise the write fails.

export type TextEncoder = (value: unknown) => string;

/** A text to store, or why there is none. */
type Attempt = string | { readonly message: string };

/** @param what `key` or `value`, for messages */
export const jsonText = (value: unknown, what: string): string => orThrow(tryJson(value, what));

function tryJson(value: unknown, what: string): Attempt {
  const lost = lostInJson(value);
  const text: string | undefined = lost === undefined ? JSON.stringify(value) : undefined;
  if (text !== undefined) return text;
  const { place = '', kind = 'undefined after `toJSON`' } = lost ?? {};
  return {
    message: `${what}${place} is ${kind}, which JSON cannot store; convert it first, or give \`{ serialize, deserialize }\``,
  };
}

/**
 * `inherited` is for a schema that was given for reading, and that a pipeline also writes with. It
 * checks the results, but they keep the fields that it does not know.
 */
export type Store = JsonOptions['store'] | 'inherited';

/**
 * By default it stores the schema's output, or fails. The input may have a secret that the schema
 * hashes or masks, or a value that it has transformed before.
 *
 * The bytes of a key decide its partition and its history, so its schema must leave it as it is.
 */
export function schemaEncoder(
  schema: StandardSchemaProps,
  store: Store | undefined,
  what: string,
): TextEncoder {
  const validate = (value: unknown): StandardSchemaResult<unknown> => {
    const result = schema.validate(value);
    if (!isPromise(result)) return result;
    // The result is never awaited, so its failure would be an unhandled rejection.
    result.catch(() => {});
    throw failure(
      `the schema of the ${what} checks asynchronously; producing needs one that does not`,
    );
  };
  /** A schema may throw at a value of a type that it does not expect. */
  const tolerantly = (value: unknown): StandardSchemaResult<unknown> => {
    try {
      return validate(value);
    } catch (error) {
      return { issues: [{ message: VarveError.is(error) ? 'it throws' : `${error}` }] };
    }
  };
  /** The JSON of `stored`, if the schema reads `output` from it. */
  const readable = (stored: unknown, output: unknown): Attempt => {
    const text = tryJson(stored, what);
    if (typeof text !== 'string') return text;
    const read = tolerantly(JSON.parse(text));
    if (read.issues !== undefined) {
      const issues = describeIssues(read.issues);
      return {
        message: `the schema could not read the stored ${what} back (${issues}): ${remedyOf(stored, JSON.parse(text), stored === output)}`,
      };
    }
    const [change] = store === 'input' ? [] : differences(output, read.value);
    // A Date that the schema passes on comes back as its string, as it does without a schema.
    if (change === undefined || (store !== 'output' && isSameJson(output, read.value))) return text;
    return {
      message: `${readsAs(what, change)}; the schema must read what is stored back unchanged`,
    };
  };
  const remedyOf = (stored: unknown, parsed: unknown, isOutput: boolean): string => {
    const [change] = differences(stored, parsed);
    if (change !== undefined)
      return `JSON turns ${what}${change.place} from ${kindOf(change.was)} into ${kindOf(change.is)}, so let the schema read that, as \`z.coerce.date()\` does for a Date`;
    return isOutput && (store === 'output' || isSamePlainJson(stored, parsed))
      ? 'it must accept its own output'
      : 'JSON leaves out a field that is undefined, so make it optional, or give null';
  };

  return (value) => {
    // A schema may change its input in place.
    const result = validate(plainCopy(value));
    if (result.issues !== undefined)
      throw failure(`the schema refuses the ${what}: ${describeIssues(result.issues)}`);
    const output = result.value;
    if (store === 'output') return orThrow(readable(output, output));
    if (what === 'key' && store === undefined) {
      if (tryJson(withGivenForms(value, output), what) !== jsonText(value, what))
        throw failure(CHANGED_KEY);
      return orThrow(readable(value, output));
    }
    // The usual case: a reader's schema gets exactly what this one has just left as it was.
    if (isSamePlainJson(value, output)) return JSON.stringify(value);
    if (store === 'input') return orThrow(readable(value, output));
    if (store === 'inherited' && dropsFields(value, output)) {
      const change = differences(value, output).find(({ is }) => is !== undefined);
      if (change === undefined) return orThrow(readable(value, output));
      throw failure(
        `the schema of the pipeline's input changes ${what}${change.place}, and does not know another field of it; give \`output.value\``,
      );
    }
    const ofOutput = readable(output, output);
    if (typeof ofOutput === 'string') return ofOutput;
    const unparsed = readable(withGivenForms(value, output), output);
    if (typeof unparsed === 'string') return unparsed;
    throw failure(`the output of the schema cannot be stored: ${ofOutput.message}; ${WAYS_OUT}`);
  };
}

const CHANGED_KEY =
  'the schema changes the key, or the order of its fields, so two spellings would have two histories; give the key as the schema returns it, or choose with `json(schema, { store })`';

const WAYS_OUT =
  "transform the value before the write, or store it untransformed with `json(schema, { store: 'input' })`";

/** The output, with the texts and numbers from which its BigInts, Dates and numbers were parsed. */
function withGivenForms(given: unknown, output: unknown): unknown {
  if (given === output) return output;
  if (isParsed(given, output)) return given;
  if (Array.isArray(given) && Array.isArray(output))
    return output.map((item, at) => withGivenForms(given[at], item));
  if (!hasFields(given) || !hasFields(output) || !isPlain(output)) return output;
  return Object.fromEntries(
    Object.entries(output).map(([name, field]) => [name, withGivenForms(given[name], field)]),
  );
}

/** Whether the output says all that was given. A hash, or a date cut to its year, does not. */
function isParsed(given: unknown, output: unknown): boolean {
  if (typeof given !== 'string' && typeof given !== 'number') return false;
  if (types.isDate(output)) return new Date(given).getTime() === output.getTime();
  if (typeof output === 'bigint') return /^-?\d+$/.test(`${given}`) && BigInt(given) === output;
  return Number(given) === output;
}

export const dropsFields = (input: unknown, output: unknown): boolean =>
  !isSamePlainJson(input, output) && differences(input, output).some(({ is }) => is === undefined);

/** Unlike `dropsFields`, false for a schema that may have moved them to others, or drops only nulls. */
export function stripsFields(input: unknown, output: unknown): boolean {
  const found = isSamePlainJson(input, output) ? [] : differences(input, output);
  const addsFields = found.some(({ was }) => was === undefined);
  return !addsFields && found.some(({ was, is }) => is === undefined && was !== null);
}

const isSameJson = (one: unknown, other: unknown): boolean =>
  lostInJson(one) === undefined &&
  lostInJson(other) === undefined &&
  JSON.stringify(one) === JSON.stringify(other);

function readsAs(what: string, { place, was, is }: Difference): string {
  const [before, after] = [kindOf(was), kindOf(is)];
  return before === after
    ? `${what}${place} is read back with another value`
    : `${what}${place} is ${before}, and is read back as ${after}`;
}

function orThrow(attempt: Attempt): string {
  if (typeof attempt !== 'string') throw failure(attempt.message);
  return attempt;
}

export const failure = (message: string): VarveError =>
  new VarveError('SERIALIZATION_FAILED', message);

export const wrongType = (what: string, wanted: string, value: unknown): VarveError =>
  failure(
    `the ${what} is of type ${typeof value} and must be ${wanted}; option \`${what}\` says how it is written`,
  );
