import type { QueueSettings } from '../client/main.ts';
import { describeQuantity, timeUnits } from '../config/units.ts';

/** As an option takes it, and as one word for `awk`. */
export const durationText = (ms: number): string =>
  describeQuantity(ms, timeUnits).replace(' ', '');

export const backoffText = ({ backoff }: QueueSettings): string =>
  `${durationText(backoff.firstMs)}-${durationText(backoff.maxMs)}`;

/** All settings of a queue on one line. */
export const settingsText = (queue: QueueSettings): string =>
  [
    `topics: ${queue.topics.join(',')}`,
    `attempts: ${queue.attempts}`,
    `back-off: ${backoffText(queue)}`,
    `lock: ${durationText(queue.lockMs)}`,
    `dead letters: ${queue.deadLetters}`,
    `holds retention: ${queue.holdRetention ? 'yes' : 'no'}`,
  ].join(', ');
