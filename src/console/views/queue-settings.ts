import type { QueueSettings } from '../../client/api/admin-queues.ts';
import { describeQuantity, timeUnits } from '../../config/units.ts';

export type QueueSettingName = Exclude<keyof QueueSettings, 'name' | 'paused'>;

const PERIODS: Readonly<Record<number, string>> = {
  1000: 'second',
  60000: 'minute',
  3600000: 'hour',
};

const duration = (ms: number): string => describeQuantity(ms, timeUnits);

function rateText({ jobs, perMs, burst }: NonNullable<QueueSettings['rate']>): string {
  const text = `${jobs.toLocaleString('en')} per ${PERIODS[perMs] ?? duration(perMs)}`;
  return burst ? `${text}, burst ${burst.toLocaleString('en')}` : text;
}

const perKeyText = ({ rate, concurrency }: NonNullable<QueueSettings['perKey']>): string =>
  [
    ...(concurrency ? [`${concurrency.toLocaleString('en')} at a time`] : []),
    ...(rate ? [rateText(rate)] : []),
  ].join(', ') || 'turns without limits';

/** By their names in `createQueue`. The page and the previews show the same words. */
export const settingTexts = ({
  rate,
  backoff,
  ...queue
}: QueueSettings): Record<QueueSettingName, string> => ({
  rate: rate === null ? 'no limit' : rateText(rate),
  concurrency: queue.concurrency?.toLocaleString('en') ?? 'no limit',
  perKey: queue.perKey ? perKeyText(queue.perKey) : 'off',
  priorities:
    Object.entries(queue.priorities)
      .map((pair) => pair.join(': '))
      .join(', ') || 'none',
  attempts: queue.attempts.toLocaleString('en'),
  backoff: `${duration(backoff.firstMs)} to ${duration(backoff.maxMs)}`,
  lockMs: duration(queue.lockMs),
  topics: queue.topics.join(', '),
  order: queue.order,
  filter: Object.keys(queue.filter).length === 0 ? 'all records' : JSON.stringify(queue.filter),
  deadLetters: queue.deadLetters,
  holdRetention: `${queue.holdRetention}`,
});
