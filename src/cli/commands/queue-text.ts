import { textField } from '../../base/codec/record-text.ts';
import { printable, printableBlock } from '../../base/model/printable.ts';
import { describeQuantity, timeUnits } from '../../base/model/units.ts';
import { VarveError } from '../../client/errors.ts';
import type { QueueSettings, UnfinishedJob } from '../../client/main.ts';
import { CommandError, ExitCode } from '../exit-code.ts';

const EXCERPT_LENGTH = 40;

/** As an option takes it, and as one word for `awk`. */
export const durationText = (ms: number): string =>
  describeQuantity(ms, timeUnits).replace(' ', '');

export const backoffText = ({ backoff }: QueueSettings): string =>
  `${durationText(backoff.firstMs)}-${durationText(backoff.maxMs)}`;

export const rateText = ({ rate }: Pick<QueueSettings, 'rate'>): string =>
  rate === null
    ? '-'
    : `${rate.jobs}/${durationText(rate.perMs)}${rate.burst ? `,burst=${rate.burst}` : ''}`;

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
    ...(queue.perKey ? ['keys take turns'] : []),
    ...(queue.perKey?.rate ? [`rate per key: ${rateText(queue.perKey)}`] : []),
    ...(queue.perKey?.concurrency ? [`concurrency per key: ${queue.perKey.concurrency}`] : []),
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

/** A job or a dead letter. As in the JSON of `consume`, what is not UTF-8 stands as base64. */
export const jsonOfJob = ({
  key,
  value,
  headers,
  ...rest
}: Pick<UnfinishedJob, 'key' | 'value' | 'headers'>): object => ({
  ...rest,
  ...textField('key', key),
  ...textField('value', value),
  headers: headers.map((header) => ({ key: header.key, ...textField('value', header.value) })),
});

export function excerptOf(bytes: Uint8Array | null): string {
  if (bytes === null) return '-';
  const text = printable(`${Buffer.from(bytes.subarray(0, EXCERPT_LENGTH))}`);
  return bytes.length > EXCERPT_LENGTH ? `${text}...` : text;
}

export const STACKS_HELP = 'also print the stack trace of each error';

/** The stack traces of jobs or dead letters, to follow their table. */
export const stacksText = (failed: readonly Pick<UnfinishedJob, 'id' | 'stack'>[]): string =>
  failed.map(({ id, stack }) => (stack ? `\n${id}:\n${printableBlock(stack)}\n` : '')).join('');
