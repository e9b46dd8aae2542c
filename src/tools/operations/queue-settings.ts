import { lossOfHolding } from '../../base/model/confirmation.ts';
import { covers, type QueueFilter } from '../../base/model/queue-filter.ts';
import { describeQuantity, timeUnits } from '../../base/model/units.ts';
import type { QueueSettings } from '../../client/api/admin-queues.ts';
import type { Impact } from './impact.ts';

// The console's page loads this file, too, so it imports no code of the client.

export type QueueSettingName = Exclude<keyof QueueSettings, 'name' | 'paused'>;

type Rule<T> = (before: QueueSettings, after: QueueSettings) => T | false;

interface QueueSetting {
  text(queue: QueueSettings): string;
  readonly impact?: Rule<Impact>;
  /** The limits that the change lifts. A file does so by leaving them out, which may be a slip. */
  readonly lifts?: Rule<readonly (string | false)[]>;
}

const PERIODS: Readonly<Record<number, string>> = {
  1000: 'second',
  60000: 'minute',
  3600000: 'hour',
};

const duration = (ms: number): string => describeQuantity(ms, timeUnits);
const number = (count: number): string => count.toLocaleString('en');

function rateText({ jobs, perMs, burst }: NonNullable<QueueSettings['rate']>): string {
  const text = `${number(jobs)} per ${PERIODS[perMs] ?? duration(perMs)}`;
  return burst ? `${text}, burst ${number(burst)}` : text;
}

const perKeyText = ({ rate, concurrency }: NonNullable<QueueSettings['perKey']>): string =>
  [
    ...(concurrency ? [`${number(concurrency)} at a time`] : []),
    ...(rate ? [rateText(rate)] : []),
  ].join(', ') || 'turns without limits';

const filterOf = ({ filter: { key = [], headers = {} } }: QueueSettings): QueueFilter => ({
  keys: key,
  headers: Object.entries(headers).map(([name, values]) => ({ name, values })),
});

/** By the names in `createQueue`. A new setting does not compile without a row. */
const SETTINGS: Readonly<Record<QueueSettingName, QueueSetting>> = {
  rate: {
    text: ({ rate }) => (rate === null ? 'no limit' : rateText(rate)),
    lifts: (before, after) => before.rate !== null && after.rate === null && ['rate'],
  },
  concurrency: {
    text: ({ concurrency }) => (concurrency === null ? 'no limit' : number(concurrency)),
    lifts: (before, after) =>
      before.concurrency !== null && after.concurrency === null && ['concurrency'],
  },
  perKey: {
    text: ({ perKey }) => (perKey ? perKeyText(perKey) : 'off'),
    lifts: ({ perKey: before }, { perKey: after }) =>
      (['rate', 'concurrency'] as const).map(
        (limit) => Boolean(before?.[limit]) && !after?.[limit] && `${limit} per key`,
      ),
  },
  priorities: {
    text: ({ priorities }) =>
      Object.entries(priorities)
        .map((pair) => pair.join(': '))
        .join(', ') || 'none',
  },
  attempts: { text: ({ attempts }) => number(attempts) },
  backoff: { text: ({ backoff }) => `${duration(backoff.firstMs)} to ${duration(backoff.maxMs)}` },
  lockMs: { text: ({ lockMs }) => duration(lockMs) },
  topics: { text: ({ topics }) => topics.join(', ') },
  order: {
    text: ({ order }) => order,
    impact: (before, after) =>
      before.order === 'key' &&
      after.order !== 'key' && {
        text: 'jobs of one key may then run at the same time, and in any order',
        deletes: false,
      },
  },
  filter: {
    text: ({ filter }) =>
      Object.keys(filter).length === 0 ? 'all records' : JSON.stringify(filter),
    impact: (before, after) =>
      !covers(filterOf(after), filterOf(before)) && {
        text: 'the queue passes over all later records that the new filter leaves out, for good',
        deletes: true,
      },
  },
  deadLetters: {
    text: ({ deadLetters }) => deadLetters,
    impact: (before, after) =>
      before.deadLetters !== after.deadLetters && {
        text: `the dead letters in ${before.deadLetters} stay there, and no redrive reaches them`,
        deletes: false,
      },
  },
  holdRetention: {
    text: ({ holdRetention }) => `${holdRetention}`,
    impact: (before, after) =>
      before.holdRetention &&
      !after.holdRetention && {
        text: lossOfHolding(after.name),
        deletes: true,
      },
  },
};

export const settingTexts = (queue: QueueSettings): Record<QueueSettingName, string> =>
  Object.fromEntries(
    Object.entries(SETTINGS).map(([name, { text }]) => [name, text(queue)]),
  ) as Record<QueueSettingName, string>;

export const impactsOfAlteringQueue = (before: QueueSettings, after: QueueSettings): Impact[] =>
  Object.values(SETTINGS).flatMap(({ impact }) => impact?.(before, after) || []);

export const impactsOfLiftingLimits = (before: QueueSettings, after: QueueSettings): Impact[] =>
  Object.values(SETTINGS)
    .flatMap(({ lifts }) => lifts?.(before, after) || [])
    .flatMap((limit) =>
      limit ? { text: `its ${limit} will no longer be limited`, deletes: false } : [],
    );
