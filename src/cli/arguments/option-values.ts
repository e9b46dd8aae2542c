import { InvalidArgumentError } from 'commander';
import { parseQuantity, timeUnits } from '../../base/model/units.ts';
import { parseAddress } from '../../base/rpc/address.ts';
import { parseStartPosition, START_POSITION_FORMS, type StartPosition } from './start-position.ts';

/** Settings by key, from `--config key=value` given any number of times. */
export type KeyValues = Readonly<Record<string, string>>;

const MAX_INT32 = 2 ** 31 - 1;

/** A whole number of at least `min`. */
export const wholeNumber =
  (min: number, max: number = MAX_INT32) =>
  (text: string): number => {
    const value = /^\d+$/.test(text) ? Number(text) : Number.NaN;
    if (value >= min && value <= max) return value;
    throw new InvalidArgumentError(`it must be a whole number from ${min} to ${max}`);
  };

export const anyNumber: (text: string) => number = wholeNumber(0, Number.MAX_SAFE_INTEGER);

/** Adds one `key=value` to those before. */
export function addKeyValue(text: string, before: KeyValues | undefined): KeyValues {
  const equals = text.indexOf('=');
  if (equals < 1) throw new InvalidArgumentError('it must be key=value');
  return { ...before, [text.slice(0, equals).trim()]: text.slice(equals + 1) };
}

/** Adds `name=value` to the values of that name. */
export function addHeaderValue(
  text: string,
  before: Readonly<Record<string, readonly string[]>> | undefined = {},
): Readonly<Record<string, readonly string[]>> {
  const [name, value] = Object.entries(addKeyValue(text, undefined))[0]!;
  return { ...before, [name]: addItem(value, Object.hasOwn(before, name) ? before[name] : []) };
}

export const addItem = (text: string, before: readonly string[] | undefined): readonly string[] => [
  ...(before ?? []),
  text,
];

/** A topic, or one partition of it. */
export interface PartitionChoice {
  readonly topic: string;
  readonly partition?: number;
}

/** Adds `orders`, or `orders:0,2` for two of its partitions, to those before. */
export function addPartitions(
  text: string,
  before: readonly PartitionChoice[] | undefined = [],
): readonly PartitionChoice[] {
  const [, topic, indexes] = /^([^:]+)(?::([\d,\s]+))?$/.exec(text) ?? [];
  if (topic === undefined) {
    throw new InvalidArgumentError(
      'it must be a topic, as orders, or some partitions, as orders:0,2',
    );
  }
  if (indexes === undefined) return [...before, { topic }];
  return [...before, ...nodeList(indexes).map((partition) => ({ topic, partition }))];
}

/** Milliseconds from `120s`, `5m` or a bare number of milliseconds. */
export function duration(text: string): number {
  const ms = parseQuantity(text, timeUnits);
  if (ms !== undefined && ms > 0) return ms;
  throw new InvalidArgumentError('it must be a duration such as 120s or 5m');
}

export const durationOrZero = (text: string): number =>
  parseQuantity(text, timeUnits) === 0 ? 0 : duration(text);

/** Node ids, or other numbers from 0, with commas between. */
export const nodeList = (text: string): readonly number[] =>
  text.split(',').map((id) => wholeNumber(0)(id.trim()));

/** `HOST:PORT`, several with commas between. */
export function brokerList(text: string): readonly string[] {
  const brokers = text.split(',').map((broker) => broker.trim());
  for (const broker of brokers) {
    try {
      parseAddress(broker);
    } catch (error) {
      throw new InvalidArgumentError((error as Error).message);
    }
  }
  return brokers;
}

export function startPosition(text: string): StartPosition {
  const position = parseStartPosition(text);
  if (position !== undefined) return position;
  throw new InvalidArgumentError(`it must be ${START_POSITION_FORMS}`);
}

/** Like `someText`; `\\t` stands for a tab, as shells make it hard to type one. */
export const separator = (text: string): string => someText(text).replaceAll('\\t', '\t');

/** A text of at least one character. */
export function someText(text: string): string {
  if (text.length > 0) return text;
  throw new InvalidArgumentError('it must not be empty');
}
