import type { NewHeader, RecordHeader } from '../../core/records/record.ts';
import { headerText } from '../consumer/record-headers.ts';

/** The headers that make a job a request. The manual describes them for other languages. */
export const RequestHeader = {
  queue: 'varve-request-queue',
  topic: 'varve-request-topic',
  id: 'varve-request-id',
  replyPartition: 'varve-request-reply-partition',
  deadline: 'varve-request-deadline',
} as const;

/** The headers of a reply without a result. A reply has the id of its request as its key. */
export const ReplyHeader = {
  error: 'varve-reply-error',
  expired: 'varve-reply-expired',
} as const;

/**
 * Precedes the request id in the key of a record that reports a failed attempt. Under the id alone,
 * a caller that does not know such records would take it for the reply.
 */
export const ATTEMPT_PREFIX = 'attempt:';

const MAX_ID_LENGTH = 256;
const names: ReadonlySet<string> = new Set(Object.values(RequestHeader));

/** No header names this topic, or a sender could use a worker's rights to write to any other. */
export const replyTopicOf = (queue: string): string => `${queue}.replies`;

export const withoutRequest = <Header extends NewHeader>(headers: readonly Header[]): Header[] =>
  headers.filter(({ key }) => !names.has(key));

export interface Request {
  readonly id: string;
  readonly replyPartition: number;
  /** On the wall clock of the caller. Infinite if the job does not expire. */
  readonly deadlineMs: number;
}

/**
 * False for an ordinary job. So is a request to another queue on the same topic, and a record to
 * which an application has copied the headers of a request from another topic.
 */
export const isRequestTo = (
  queue: string,
  job: { readonly topic: string; readonly headers: readonly RecordHeader[] },
): boolean =>
  headerText(job, RequestHeader.queue) === queue &&
  headerText(job, RequestHeader.topic) === job.topic;

/** A text says what is wrong with the headers. */
export function readRequest(job: { readonly headers: readonly RecordHeader[] }): Request | string {
  const id = headerText(job, RequestHeader.id) ?? '';
  const partition = headerText(job, RequestHeader.replyPartition) ?? '';
  const deadline = headerText(job, RequestHeader.deadline);
  if (id === '' || id.length > MAX_ID_LENGTH)
    return `header ${RequestHeader.id} must have 1 to ${MAX_ID_LENGTH} characters`;
  if (!/^\d{1,9}$/.test(partition))
    return `header ${RequestHeader.replyPartition} must be the number of a partition`;
  if (deadline !== undefined && !/^\d{1,16}$/.test(deadline))
    return `header ${RequestHeader.deadline} must be a number of milliseconds since 1970`;
  const deadlineMs = Number(deadline ?? Number.POSITIVE_INFINITY);
  return { id, replyPartition: Number(partition), deadlineMs };
}
