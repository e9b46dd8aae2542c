import type { JsonOptions } from './api/serialization.ts';
import type { StandardSchemaProps, StandardSchemaResult } from './api/standard-schema.ts';
import { type Difference, differences, hasJsonForm, kindOf, survivesJson } from './differences.ts';
import { VarveError } from './errors.ts';
import { isPromise } from './is-promise.ts';
import { describeIssues } from './standard-schema.ts';

/** What an encoder does about a value that readers will not get as it was given. */
export interface ReadBack {
  /**
   * True for the values of stores and tables. One that its schema cannot read is then refused, and
   * also a Date or an instance of a class is warned of.
   */
  readonly isStrict: boolean;
  warn(text: string, topic: string): void;
}

export type TextEncoder = (value: unknown, topic: string) => string;

/**
 * Where reading back can only warn, it takes samples after the first values, as it costs as much as
 * validating and encoding. A prime does not fall into step with a cycle of event types.
 */
const ALWAYS_READ_BACK = 1_000;
const READ_BACK_EVERY = 61;

const STORE_OUTPUT = "give `json(schema, { store: 'output' })` to store what the schema returns";
const KEEP_INPUT = "`store: 'input'` keeps this, without the warning";
const PLAIN_DATA = 'give plain JSON data, or a schema that converts it when reading';

/** @param what `key` or `value`, for messages */
export function jsonText(value: unknown, what: string): string {
  const text: string | undefined = JSON.stringify(value);
  if (text === undefined) throw wrongType(what, 'something that JSON can express', value);
  return text;
}

export const jsonEncoder =
  (what: string, { isStrict, warn }: ReadBack): TextEncoder =>
  (value, topic) => {
    const text = jsonText(value, what);
    if (survivesJson(value, isStrict ? 'missing' : 'forms')) return text;
    for (const change of differences(value, JSON.parse(text)))
      if (isStrict || !hasJsonForm(change.was))
        warn(`${readsAs(what, change)}; ${PLAIN_DATA}`, topic);
    return text;
  };

export function schemaEncoder(
  schema: StandardSchemaProps,
  store: JsonOptions['store'] | undefined,
  what: string,
  { isStrict, warn }: ReadBack,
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
  const outputOf = (value: unknown): unknown => {
    const result = validate(value);
    if (result.issues === undefined) return result.value;
    throw failure(`the schema refuses the ${what}: ${describeIssues(result.issues)}`);
  };
  /** A schema may throw at a value of a type that it does not expect. */
  const tolerantly = (value: unknown): StandardSchemaResult<unknown> => {
    try {
      return validate(value);
    } catch (error) {
      return { issues: [{ message: VarveError.is(error) ? 'it throws' : `${error}` }] };
    }
  };
  /** Why a reader will not get `output` from the text. */
  const readBack = (stored: unknown, text: string, output: unknown) => {
    const parsed: unknown = JSON.parse(text);
    const result = tolerantly(parsed);
    if (result.issues === undefined) return differences(output, result.value);
    const [change] = differences(stored, parsed);
    const unchanged =
      store === 'output'
        ? "it must accept its own output; or give `store: 'input'`"
        : 'JSON leaves out a field that is undefined, so make it optional, or give null';
    const remedy =
      change === undefined
        ? unchanged
        : `JSON turns ${what}${change.place} from ${kindOf(change.was)} into ${kindOf(change.is)}, so let the schema read that, as \`z.coerce.date()\` does for a Date`;
    return `the schema could not read the stored ${what} back (${describeIssues(result.issues)}): ${remedy}`;
  };

  if (store === 'output') {
    return (value) => {
      const output = outputOf(value);
      const text = jsonText(output, what);
      const changes = readBack(output, text, output);
      if (typeof changes === 'string') throw failure(changes);
      if (changes.length === 0) return text;
      throw failure(
        `${readsAs(what, changes[0]!)}; the schema must read the JSON of its output back unchanged`,
      );
    };
  }
  let count = 0;
  return (value, topic) => {
    const output = outputOf(value);
    const text = jsonText(value, what);
    if (!isStrict && ++count > ALWAYS_READ_BACK && count % READ_BACK_EVERY !== 0) return text;
    const made = differences(value, output);
    // A schema may take an undefined field, and refuse a missing one.
    if (made.length === 0 && survivesJson(value, 'nothing')) return text;
    const changes = readBack(value, text, output);
    if (typeof changes === 'string') {
      if (isStrict) throw failure(changes);
      warn(changes, topic);
      return text;
    }
    const unstored = store === 'input' ? [] : made.filter(isAddedOrDropped);
    for (const change of unstored)
      warn(`${addedOrDropped(what, change)}; ${STORE_OUTPUT} (${KEEP_INPUT})`, topic);
    for (const change of changes) {
      const isTold = unstored.some(({ place }) => place === change.place);
      const isUsual = !isStrict && hasJsonForm(change.was);
      const remedy = kindOf(change.was) === kindOf(change.is) ? STORE_OUTPUT : PLAIN_DATA;
      if (!isTold && !isUsual) warn(`${readsAs(what, change)}; ${remedy}`, topic);
    }
    return text;
  };
}

/** Any default counts: one from the clock looks constant while a value is checked. */
const isAddedOrDropped = ({ was, is }: Difference): boolean =>
  is === undefined || was === undefined || was === null;

const addedOrDropped = (what: string, { place, is }: Difference): string =>
  is === undefined
    ? `the schema drops ${what}${place}, but it is stored`
    : `the schema fills in ${what}${place}, but it is not stored, so each read may give another`;

function readsAs(what: string, { place, was, is }: Difference): string {
  const [before, after] = [kindOf(was), kindOf(is)];
  return before === after
    ? `${what}${place} is read back with another value`
    : `${what}${place} is ${before}, and is read back as ${after}`;
}

const failure = (message: string): VarveError => new VarveError('SERIALIZATION_FAILED', message);

export const wrongType = (what: string, wanted: string, value: unknown): VarveError =>
  failure(
    `the ${what} is of type ${typeof value} and must be ${wanted}; option \`${what}\` says how it is written`,
  );
