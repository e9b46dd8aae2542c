import { secondsMistake } from '../../base/codec/schedule-input.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../core/records/record-times.ts';
import type { ConsumerOptions, StartPosition, TopicChoice } from '../api/consumer.ts';
import type { Serialization } from '../api/serialization.ts';
import { argumentError } from '../errors.ts';
import {
  milliseconds,
  oneOf,
  onlyKnown,
  partitionIndex,
  text,
  topicName,
  wholeNumber,
} from '../options.ts';

/** Topics with the partitions that are to be read; `undefined` for all. */
export type Subscription = ReadonlyMap<string, readonly number[] | undefined>;

export interface ConsumerSettings {
  readonly subscription: Subscription;
  readonly from: StartPosition;
  readonly untilEnd: boolean;
  readonly endsAtTransaction?: boolean;
  readonly prefetchBytes: number;
  readonly readCommitted: boolean;
  /** Empty for none. */
  readonly rack: string;
  readonly onOutOfRange: 'error' | 'earliest' | 'latest';
  /** It fails rather than begin at a time, or pass tombstones, that are deleted. */
  readonly needsAll: boolean;
  readonly checkCrcs: boolean;
  readonly maxDecompressedBytes: number;
  readonly requestTimeoutMs: number;
}

const endsAtTransaction: unique symbol = Symbol('endsAtTransaction');
/** Options for a look at what can be read now: an open transaction counts as the end. */
export const UNTIL_READABLE_END: { readonly until: 'end' } = Object.assign(
  { until: 'end' as const },
  { [endsAtTransaction]: true },
);

const showsRecords: unique symbol = Symbol('showsRecords');
/** Options for a tool that shows the records as they are, and builds no state of them. */
export const SHOWING_RECORDS: object = { [showsRecords]: true };

const MIB = 1024 * 1024;

/** The options that a member of a group passes on to its readers. */
export const readingOptionNames = {
  key: true,
  value: true,
  prefetchBytes: true,
  isolation: true,
  onOutOfRange: true,
  checkCrcs: true,
  maxDecompressedBytes: true,
  requestTimeoutMs: true,
  rack: true,
  signal: true,
} as const;

export const consumerOptionNames: { readonly [name in keyof Required<ConsumerOptions>]: true } = {
  topics: true,
  from: true,
  until: true,
  ...readingOptionNames,
  lendValues: true,
  onUnreadable: true,
  decodeRetryMs: true,
};

/** Checks the options and fills in what is not given. */
export function consumerSettings(
  options: ConsumerOptions<Serialization, Serialization>,
  defaults: { readonly requestTimeoutMs: number },
): ConsumerSettings {
  onlyKnown('a consumer', options, consumerOptionNames);
  const { until, from = until === 'end' ? 'earliest' : 'latest' } = options;
  const { checkCrcs = true, onOutOfRange = 'error' } = options;
  const { prefetchBytes = 8 * MIB, maxDecompressedBytes = MAX_DECOMPRESSED_BYTES } = options;
  const { rack = '' } = options;
  const { isolation = 'read_committed', requestTimeoutMs = defaults.requestTimeoutMs } = options;
  if (until !== undefined) oneOf('until', until, ['end']);
  oneOf('isolation', isolation, ['read_uncommitted', 'read_committed']);
  return {
    subscription: subscriptionOf(options.topics),
    from: startPosition(from),
    untilEnd: until === 'end',
    ...(endsAtTransaction in options && { endsAtTransaction: true }),
    prefetchBytes: wholeNumber('prefetchBytes', prefetchBytes, { min: 1 }),
    readCommitted: isolation === 'read_committed',
    rack: text('rack', rack),
    onOutOfRange: oneOf('onOutOfRange', onOutOfRange, ['error', 'earliest', 'latest']),
    needsAll: onOutOfRange === 'error' && !(showsRecords in options),
    checkCrcs,
    maxDecompressedBytes: wholeNumber('maxDecompressedBytes', maxDecompressedBytes, { min: 1 }),
    requestTimeoutMs: milliseconds('requestTimeoutMs', requestTimeoutMs, 1),
  };
}

function subscriptionOf(choices: readonly TopicChoice[]): Subscription {
  if (!Array.isArray(choices) || choices.length === 0) {
    throw argumentError('option `topics` is empty; name at least one topic');
  }
  const chosen = new Map<string, readonly number[] | undefined>();
  for (const choice of choices as readonly TopicChoice[]) {
    const [name, partitions] = parseTopicChoice(choice);
    const others = chosen.has(name) ? chosen.get(name) : [];
    // A topic without a list stands for all its partitions.
    chosen.set(name, partitions && others && [...new Set([...others, ...partitions])]);
  }
  return chosen;
}

/** Checks a choice. Its partitions are undefined for all. */
export function parseTopicChoice(
  choice: TopicChoice,
): [topic: string, partitions: number[] | undefined] {
  if (typeof choice !== 'object' || choice === null) return [topicName(choice), undefined];
  onlyKnown('a choice of a topic', choice, { topic: true, partition: true, partitions: true });
  const { topic, partition, partitions } = choice;
  if (partitions !== undefined && !(Array.isArray(partitions) && partitions.length > 0)) {
    throw argumentError(
      `\`partitions\` of ${topic} has to be a list of at least one partition; leave it out for all`,
    );
  }
  const indexes = [...(partition === undefined ? [] : [partition]), ...(partitions ?? [])];
  return [
    topicName(topic),
    indexes.length === 0 ? undefined : indexes.map((index) => partitionIndex(index, topic)),
  ];
}

/**
 * Validates a start position.
 *
 * @param name the option's name, for errors
 */
export function startPosition(from: StartPosition, name = 'from'): StartPosition {
  if (typeof from === 'string')
    return oneOf<'earliest' | 'latest'>(name, from, ['earliest', 'latest']);
  if (from !== null && typeof from === 'object') {
    if ('offset' in from) {
      return { offset: wholeNumber('an offset to read from', from.offset, { min: 0 }) };
    }
    if ('timestampMs' in from) {
      const what = 'a timestampMs to read from';
      const mistake = secondsMistake(what, wholeNumber(what, from.timestampMs, { min: 0 }));
      if (mistake !== undefined) throw argumentError(mistake);
      return { timestampMs: from.timestampMs };
    }
    if ('last' in from) return { last: wholeNumber('`last`', from.last, { min: 0 }) };
  }
  throw argumentError(
    `a position is 'earliest', 'latest', {offset}, {timestampMs} or {last}, not ${JSON.stringify(from)}`,
  );
}
