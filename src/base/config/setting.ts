import { assert } from '../model/assert.ts';
import {
  byteUnits,
  describeQuantity,
  noUnits,
  parseQuantity,
  timeUnits,
  type Units,
} from '../model/units.ts';
import { parseDouble } from './doubles.ts';

/** A setting has an invalid value, or does not exist. */
export class SettingError extends Error {
  override readonly name = 'SettingError';
  readonly key: string;
  /** What is wrong and what would be right, without the key and the origin. */
  readonly problem: string;

  /** @param origin where the value was given, such as `varve.yaml:3:5` */
  constructor(key: string, problem: string, origin?: string) {
    super(`${origin === undefined ? '' : `${origin}: `}${key}: ${problem}`);
    this.key = key;
    this.problem = problem;
  }
}

/** A value that its setting cannot take. */
export class InvalidValueError extends SettingError {
  readonly remedy: string;

  constructor(key: string, shown: string, remedy: string) {
    super(key, `${shown} is not valid, ${remedy}`);
    this.remedy = remedy;
  }
}

/** One setting, declared by the folder that uses it. */
export interface Setting<T> {
  /** Kafka's name if Kafka has the setting: lower-case words separated by dots. */
  readonly key: string;
  /** Says what the setting does, for the documentation. */
  readonly doc: string;
  readonly default: T;
  /** The name of the type, for the documentation. */
  readonly type: string;
  /** The valid values, for the documentation. Empty if every value of the type is valid. */
  readonly valid: string;
  /** The largest valid number; missing if the setting is not a number. */
  readonly max?: number;
  /** Whether the value must never be shown. */
  readonly isSecret: boolean;
  /**
   * Kafka's keys for the same setting in other units, with the unit of each. If several are given,
   * the first one counts.
   */
  readonly inUnits?: { readonly [key: string]: string };
  /** Reads a value from text; throws `SettingError`. */
  parse(text: string): T;
  /** Returns a text that `parse` reads as `value`. */
  format(value: T): string;
  /** Like `format`, but with units, for people. */
  describe(value: T): string;
}

/** The value of a text; `undefined` if the text is invalid. */
export function readSetting<T>(declared: Setting<T>, text: string): T | undefined {
  try {
    return declared.parse(text);
  } catch (error) {
    if (error instanceof SettingError) return undefined;
    throw error;
  }
}

/** The settings of one folder, by the names of their values. */
export type SettingGroup<T> = { readonly [K in keyof T]: Setting<T[K]> };

interface Declared<T> {
  readonly key: string;
  readonly default: T;
  readonly doc: string;
}

/** Limits are inclusive. `min` is 0 by default. */
export interface NumberSetting extends Declared<number> {
  readonly min?: number;
  readonly max?: number;
  /** Whether every negative number counts as -1. */
  readonly isAnyNegative?: boolean;
  readonly inUnits?: { readonly [key: string]: string };
}

export type BooleanSetting = Declared<boolean>;

export interface TextSetting extends Declared<string> {
  /** The least number of characters; 0 by default. */
  readonly min?: number;
  /** Whether the value must never be shown; false by default. */
  readonly isSecret?: boolean;
}

export interface ChoiceSetting<V extends string> extends Declared<V> {
  readonly values: readonly V[];
}

export interface ListSetting<V extends string> extends Declared<readonly V[]> {
  /** The valid items; any if left out. */
  readonly values?: readonly V[];
  /** What every item must look like, and a name for that in messages. */
  readonly shape?: { readonly pattern: RegExp; readonly name: string };
  /** The least number of items; 0 by default. */
  readonly min?: number;
}

/**
 * Makes settings, with one function for each type. Each asserts that the default is a valid value.
 */
export const setting: {
  /** A whole number of at most 32 bits. */
  int(options: NumberSetting): Setting<number>;
  /**
   * A whole number. Larger values than 2^53 count as the largest one, because Kafka's users write
   * 2^63-1 for "no limit".
   */
  long(options: NumberSetting): Setting<number>;
  /** A size. The text may have a unit (`64MiB`). */
  bytes(options: NumberSetting): Setting<number>;
  /** A duration. The text may have a unit (`30s`). */
  ms(options: NumberSetting): Setting<number>;
  /** A share from 0 to 1 (Kafka's type double). */
  share(options: Declared<number>): Setting<number>;
  boolean(options: BooleanSetting): Setting<boolean>;
  text(options: TextSetting): Setting<string>;
  oneOf<V extends string>(options: ChoiceSetting<V>): Setting<V>;
  /** Items separated by commas. Blanks around an item are ignored, and so is its repetition. */
  list<V extends string = string>(options: ListSetting<V>): Setting<readonly V[]>;
} = {
  int: (options) => numberSetting('int', { max: 2 ** 31 - 1, ...options }, noUnits),
  long: (options) => numberSetting('long', options, noUnits),
  bytes: (options) => numberSetting('bytes', options, byteUnits),
  ms: (options) => numberSetting('ms', options, timeUnits),

  share: (options) =>
    declare(options, {
      type: 'double',
      valid: 'from 0 to 1',
      read(text) {
        const value = parseDouble(text);
        return value !== undefined && value >= 0 && value <= 1 ? Math.abs(value) : undefined;
      },
      format: String,
    }),

  boolean: (options) =>
    declare(options, {
      type: 'boolean',
      valid: 'true or false',
      read: (text) => booleans.get(text.toLowerCase()),
      format: String,
    }),

  text(options) {
    const min = options.min ?? 0;
    return declare(options, {
      type: 'text',
      valid: min === 0 ? '' : `at least ${min} character${min === 1 ? '' : 's'}`,
      read: (text) => (text.length >= min ? text : undefined),
      format: String,
      isSecret: options.isSecret ?? false,
    });
  },

  oneOf(options) {
    const { values } = options;
    return declare(options, {
      type: 'choice',
      valid: `one of ${values.join(', ')}`,
      read: (text) => values.find((value) => value === text),
      format: String,
    });
  },

  list(options) {
    return declare(options, {
      type: 'list',
      valid: describeList(options),
      read: (text) => readList(text, options),
      format: (items) => items.join(','),
    });
  },
};

const booleans: ReadonlyMap<string, boolean> = new Map([
  ['true', true],
  ['false', false],
]);

/** What differs between the types of settings. */
interface Reading<T> {
  readonly type: string;
  readonly valid: string;
  /** Returns the value of a text, or `undefined` if it is invalid. */
  read(text: string): T | undefined;
  format(value: T): string;
  describe?(value: T): string;
  /** The valid values, for error messages. `valid` by default. */
  readonly expected?: string;
  readonly max?: number;
  readonly isSecret?: boolean;
  readonly inUnits?: { readonly [key: string]: string };
}

/** Without `_` and `-`, the name of a variable can be turned back into its key. */
const keyShape = /^[a-z0-9]+(\.[a-z0-9]+)*$/;

function declare<T>(declared: Declared<T>, reading: Reading<T>): Setting<T> {
  const { key, doc } = declared;
  const { type, valid, read, format, describe = format, expected = valid } = reading;
  const { max, isSecret = false, inUnits } = reading;
  assert(keyShape.test(key), 'the key of a setting is lower-case words with dots between');
  assert(
    read(format(declared.default)) !== undefined,
    'the default of a setting is a value it accepts',
  );
  const parse = (text: string): T => {
    const value = read(text.trim());
    if (value === undefined) {
      const shown = isSecret
        ? 'what was given'
        : JSON.stringify(text.length > 100 ? `${text.slice(0, 100)}…` : text);
      throw new InvalidValueError(key, shown, `give ${expected}`);
    }
    return value;
  };
  return Object.freeze({
    key,
    doc,
    default: declared.default,
    type,
    valid,
    ...(max === undefined ? {} : { max }),
    isSecret,
    ...(inUnits === undefined ? {} : { inUnits }),
    parse,
    format,
    describe,
  });
}

function numberSetting(type: string, options: NumberSetting, units: Units): Setting<number> {
  const { min = 0, max = Number.MAX_SAFE_INTEGER, inUnits } = options;
  const describe = (value: number): string => describeQuantity(value, units);
  const upTo = max === Number.MAX_SAFE_INTEGER || max === 2 ** 31 - 1 ? '' : ` to ${describe(max)}`;
  const valid = `from ${describe(min)}${upTo}`;
  const names = [...units.factors.keys()].join(', ');
  return declare(options, {
    type,
    valid,
    max,
    ...(inUnits === undefined ? {} : { inUnits }),
    expected: `${units.noun} ${valid}${names === '' ? '' : ` (units: ${names})`}`,
    read(text) {
      if (options.isAnyNegative && /^-0*[1-9]\d*$/.test(text)) return -1;
      const value = parseQuantity(text, units) ?? parseHuge(text);
      return value !== undefined && value >= min && value <= max ? value : undefined;
    },
    format: String,
    describe,
  });
}

/**
 * Reads a 64-bit number that JavaScript cannot hold exactly. Settings treat all of these as the
 * largest number.
 */
function parseHuge(text: string): number | undefined {
  const isHuge = /^\+?\d{16,19}$/.test(text) && BigInt(text) < 2n ** 63n;
  return isHuge ? Number.MAX_SAFE_INTEGER : undefined;
}

function readList<V extends string>(text: string, options: ListSetting<V>): V[] | undefined {
  const { values, shape, min = 0 } = options;
  const items = text === '' ? [] : [...new Set(text.split(',').map((item) => item.trim() as V))];
  const isValid =
    items.length >= min &&
    items.every(
      (item) => item !== '' && (values?.includes(item) ?? shape?.pattern.test(item) ?? true),
    );
  return isValid ? items : undefined;
}

function describeList<V extends string>({ values, shape, min = 0 }: ListSetting<V>): string {
  const of = values === undefined ? (shape?.name ?? 'items') : `of ${values.join(', ')}`;
  return `${min === 0 ? 'any' : `at least ${min}`} ${of}, with commas between`;
}
