import { types } from 'node:util';
import type { GroupConsumerOptions } from '../api/group.ts';
import type { Serialization } from '../api/serialization.ts';
import {
  type ConsumerSettings,
  consumerSettings,
  readingOptionNames,
} from '../consumer/consumer-options.ts';
import { argumentError } from '../errors.ts';
import {
  milliseconds,
  oneOf,
  onlyKnown,
  text,
  topicName,
  wellFormed,
  wholeNumber,
} from '../options.ts';
import type { GroupSessionSettings } from './group-session.ts';
import { brokerPattern } from './topic-pattern.ts';

export interface GroupSettings {
  readonly fetching: ConsumerSettings;
  readonly session: GroupSessionSettings;
  readonly isManual: boolean;
  /** The member skips only a gap in which the group has lost nothing. */
  readonly stopsAtLoss: boolean;
  readonly commitIntervalMs: number;
  readonly closeTimeoutMs: number;
}

/** Messages carry 32 bits. */
const MAX_TIMEOUT_MS = 2 ** 31 - 1;

export const groupOptionNames: {
  readonly [name in keyof Required<GroupConsumerOptions>]: boolean;
} = {
  ...readingOptionNames,
  group: true,
  topics: true,
  from: true,
  commit: true,
  commitIntervalMs: true,
  sessionTimeoutMs: true,
  rebalanceTimeoutMs: true,
  instanceId: true,
  clientId: true,
  onAssigned: true,
  onRevoked: true,
  lendValues: true,
  onUnreadable: true,
  decodeRetryMs: true,
  closeTimeoutMs: true,
};

const STORED_GROUP =
  '. If the group has offsets, give its id as `admin.listGroups` shows it, with U+FFFD in that place';

/** Checks the options and fills in what is not given. */
export function groupSettings(
  options: GroupConsumerOptions<Serialization, Serialization>,
  defaults: { readonly requestTimeoutMs: number; readonly clientId?: string | undefined },
): GroupSettings {
  onlyKnown('a member of a group', options, groupOptionNames);
  const { group, from = 'earliest', commit = 'auto', commitIntervalMs = 500 } = options;
  const { sessionTimeoutMs = 10_000, rebalanceTimeoutMs = MAX_TIMEOUT_MS } = options;
  const {
    instanceId = '',
    clientId = defaults.clientId || 'varve',
    closeTimeoutMs = 10_000,
  } = options;
  if (text('group', group) === '') {
    throw argumentError('option `group` is empty; give the id of a group');
  }
  wellFormed('`group`', group, STORED_GROUP);
  wellFormed('`instanceId`', instanceId);
  for (const name of ['onAssigned', 'onRevoked'] as const) {
    if (options[name] !== undefined && typeof options[name] !== 'function')
      throw argumentError(`option \`${name}\` must be a function`);
  }
  const others = Object.entries(options).filter(([name]) =>
    Object.hasOwn(readingOptionNames, name),
  );
  oneOf('from', from, ['earliest', 'latest']);
  // The partitions come from the group.
  const placeholder = { ...Object.fromEntries(others), from, topics: ['-'] };
  const fetching = consumerSettings(placeholder, defaults);
  return {
    fetching: { ...fetching, onOutOfRange: options.onOutOfRange ?? 'earliest' },
    session: {
      group,
      ...subscriptionOf(options.topics),
      ...(options.from === 'earliest' && { fromEarliest: true }),
      rack: fetching.rack,
      instanceId,
      clientId: text('clientId', clientId),
      sessionTimeoutMs: timeout('sessionTimeoutMs', sessionTimeoutMs),
      rebalanceTimeoutMs: timeout('rebalanceTimeoutMs', rebalanceTimeoutMs),
      requestTimeoutMs: fetching.requestTimeoutMs,
    },
    stopsAtLoss: options.onOutOfRange === undefined,
    isManual: oneOf('commit', commit, ['auto', 'manual']) === 'manual',
    commitIntervalMs: milliseconds('commitIntervalMs', commitIntervalMs, 1),
    closeTimeoutMs: milliseconds('closeTimeoutMs', closeTimeoutMs, 0),
  };
}

const timeout = (name: string, value: number): number =>
  wholeNumber(name, value, { min: 1, max: MAX_TIMEOUT_MS });

function subscriptionOf(
  topics: readonly string[] | RegExp,
): Pick<GroupSessionSettings, 'topics' | 'topicPattern'> {
  if (!types.isRegExp(topics)) {
    if (Array.isArray(topics) && topics.length > 0) {
      return { topics: topics.map(topicName), topicPattern: '' };
    }
    throw argumentError(
      'option `topics` has to be a list of names of topics, or a regular expression',
    );
  }
  return { topics: [], topicPattern: brokerPattern(topics) };
}
