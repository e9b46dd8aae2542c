import { VarveError } from '../../client/errors.ts';
import type { QueueSettings } from '../../client/main.ts';
import { describeQuantity, timeUnits } from '../../config/units.ts';
import { printable } from '../../model/printable.ts';
import { CommandError, ExitCode } from '../exit-code.ts';

/** As an option takes it, and as one word for `awk`. */
export const durationText = (ms: number): string =>
  describeQuantity(ms, timeUnits).replace(' ', '');

export const backoffText = ({ backoff }: QueueSettings): string =>
  `${durationText(backoff.firstMs)}-${durationText(backoff.maxMs)}`;

export const rateText = ({ rate }: QueueSettings): string =>
  rate === null ? '-' : `${rate.jobs}/${durationText(rate.perMs)}`;

export const prioritiesText = ({ priorities }: QueueSettings): string =>
  Object.entries(priorities)
    .map((pair) => pair.join('='))
    .join(',') || '-';

/** All settings of a queue on one line. */
export const settingsText = (queue: QueueSettings): string =>
  [
    `topics: ${queue.topics.join(',')}`,
    ...(queue.order === 'key' ? ['order: key'] : []),
    ...(Object.keys(queue.filter).length > 0
      ? [`filter: ${printable(JSON.stringify(queue.filter))}`]
      : []),
    ...(queue.rate === null ? [] : [`rate: ${rateText(queue)}`]),
    ...(queue.concurrency === null ? [] : [`concurrency: ${queue.concurrency}`]),
    ...(prioritiesText(queue) === '-' ? [] : [`priorities: ${prioritiesText(queue)}`]),
    `attempts: ${queue.attempts}`,
    `back-off: ${backoffText(queue)}`,
    `lock: ${durationText(queue.lockMs)}`,
    `dead letters: ${queue.deadLetters}`,
    `holds retention: ${queue.holdRetention ? 'yes' : 'no'}`,
  ].join(', ');

/** For a missing queue, the client's error would advise a call in TypeScript. */
export const explainUnknown =
  (name: string): ((cause: unknown) => never) =>
  (cause: unknown): never => {
    if (!VarveError.is(cause) || cause.code !== 'UNKNOWN_QUEUE') throw cause;
    const detail = `there is no queue ${JSON.stringify(name)} (see: varve queue list)`;
    throw new CommandError(ExitCode.notFound, detail, { cause });
  };

/** A producer may give any number as a timestamp. */
export const timeText = (ms: number): string => new Date(ms).toJSON() ?? `${ms}ms`;
