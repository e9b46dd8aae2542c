import { orAbort } from '../../base/env/abortable.ts';
import { unskippedMs } from '../../base/env/test-time.ts';
import type { CloseOptions } from '../api/calls.ts';
import type { ConsumerRecord } from '../api/records.ts';
import type * as api from '../api/requester.ts';
import type { JobRequest, RequesterOptions, RequestOptions } from '../api/requester.ts';
import type { InputOf, OutputOf, Serialization } from '../api/serialization.ts';
import type { ClientEnv } from '../client-env.ts';
import { Closing } from '../closing.ts';
import { headerText } from '../consumer/record-headers.ts';
import { Deadline } from '../deadline.ts';
import { argumentError, closedError, VarveError } from '../errors.ts';
import { every } from '../every.ts';
import { isPromise } from '../is-promise.ts';
import { closeWith, milliseconds, onlyKnown, text } from '../options.ts';
import { Producer } from '../producer/producer.ts';
import type { ProducerLimits } from '../producer/producer-options.ts';
import { RecordCopies } from '../producer/record-copies.ts';
import { RecordEncoder } from '../producer/record-encoder.ts';
import { type Decoder, decoderOf, serializationError } from '../serializer.ts';
import { watchedDecoder } from '../watched-decoder.ts';
import { QueueTopics } from './queue-topics.ts';
import { ReplyReader, type ReplyReaderDeps } from './reply-reader.ts';
import {
  ATTEMPT_PREFIX,
  ReplyHeader,
  RequestHeader,
  replyTopicOf,
  withoutRequest,
} from './request-headers.ts';

/** After one or two times this long without a request, it stops reading the replies of others. */
const IDLE_MS = 30_000;

type AnyReply = ConsumerRecord<string, Uint8Array>;

interface Pending {
  readonly deadline: Deadline;
  onReply(reply: AnyReply): void;
}

export interface RequesterDeps extends ReplyReaderDeps {
  readonly limits: ProducerLimits;
}

/** Sends jobs to a queue and waits for their results. */
export class Requester<
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
  R extends Serialization = 'json',
> implements api.Requester<K, V, R>
{
  readonly #queue: string;
  readonly #env: ClientEnv;
  readonly #deps: RequesterDeps;
  readonly #decode: Decoder;
  readonly #closeTimeoutMs: number;
  readonly #topics: QueueTopics;
  readonly #copies = new RecordCopies();
  readonly #encoder: RecordEncoder;
  readonly #producer: Producer<'bytes', 'bytes'>;
  readonly #idPrefix: string;
  /** By id. A second reply finds no entry, or one that has its reply. */
  readonly #pending = new Map<string, Pending>();
  readonly #closing = new Closing();
  readonly #stopWatching: () => void;
  #reader: ReplyReader | undefined;
  #count = 0;
  #wasUsed = false;
  #onDrained: (() => void) | undefined;

  /** `Client.requester` makes requesters. */
  constructor(
    queue: string,
    options: RequesterOptions<K, V, R>,
    env: ClientEnv,
    deps: RequesterDeps,
  ) {
    onlyKnown('a requester', options, {
      key: true,
      value: true,
      result: true,
      closeTimeoutMs: true,
    });
    const { result = 'json', closeTimeoutMs = 10_000, ...writing } = options;
    this.#queue = text('the name of a queue', queue);
    if (queue === '') throw argumentError('the name of a queue must not be empty');
    this.#env = env;
    this.#deps = deps;
    this.#decode = watchedDecoder(decoderOf(result, 'result'), env, deps.logger);
    this.#closeTimeoutMs = milliseconds('closeTimeoutMs', closeTimeoutMs, 0);
    this.#topics = new QueueTopics(queue, env, deps);
    this.#encoder = new RecordEncoder(writing, Number.POSITIVE_INFINITY, env, this.#copies);
    this.#producer = new Producer({}, env, { ...deps, onClosed() {} });
    this.#idPrefix = Buffer.from(env.random.bytes(16)).toString('base64url');
    this.#stopWatching = every(env.timers, IDLE_MS, () => {
      if (!this.#wasUsed && this.#pending.size === 0) this.#stopReading();
      this.#wasUsed = false;
    });
  }

  async request(
    job: JobRequest<InputOf<K>, InputOf<V>>,
    options: RequestOptions = {},
  ): Promise<OutputOf<R> | null> {
    if (this.#closing.hasBegun) throw closedError('requester');
    if (typeof job !== 'object' || job === null || !('value' in job))
      throw argumentError('`request` needs a job, such as `{ value }`');
    if (Object(job).deduplicationId !== undefined)
      throw argumentError('a request takes no `deduplicationId`: a dropped one would get no reply');
    onlyKnown('`request`', options, { timeoutMs: true, signal: true, expires: true });
    const { timeoutMs = this.#deps.requestTimeoutMs, signal, expires = true } = options;
    milliseconds('timeoutMs', timeoutMs, 1);
    if (typeof expires !== 'boolean') throw argumentError('option `expires` must be true or false');
    signal?.throwIfAborted();
    const { clock, timers } = this.#env;
    const id = `${this.#idPrefix}.${this.#count++}`;
    const deadlineMs = expires ? Math.ceil(unskippedMs(clock) + timeoutMs) : undefined;
    const deadline = new Deadline(`the request to queue ${this.#queue}`, timeoutMs, timers, signal);
    const { promise: replied, resolve: onReply } = Promise.withResolvers<AnyReply>();
    this.#pending.set(id, { deadline, onReply });
    this.#wasUsed = true;
    this.#send(job, id, deadlineMs, deadline).catch((error: unknown) => deadline.end(error));
    try {
      const reply = await deadline.race(replied);
      const result = this.#resultOf(reply, deadline);
      return (await orAbort(result, signal)) as OutputOf<R> | null;
    } finally {
      deadline.dispose();
      this.#pending.delete(id);
      if (this.#pending.size === 0) this.#onDrained?.();
    }
  }

  close(options?: CloseOptions): Promise<void> {
    return closeWith(options, (given) => this.#closing.run(given, (signal) => this.#close(signal)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #send(
    job: JobRequest<InputOf<K>, InputOf<V>>,
    id: string,
    deadlineMs: number | undefined,
    deadline: Deadline,
  ): Promise<void> {
    // Before the first `await`, as the caller may use its objects again.
    const given = { ...job };
    const encoded = this.#encoder.recordOf(`queue ${this.#queue}`, { ...given, topic: '' });
    const record = isPromise(encoded) ? await deadline.race(encoded) : this.#copies.of(encoded);
    const topic = await deadline.race(this.#topics.choose(given.topic));
    deadline.check();
    const replyPartition = await deadline.race(this.#reading().ready);
    const headers = [
      ...withoutRequest(record.headers ?? []),
      { key: RequestHeader.queue, value: this.#queue },
      { key: RequestHeader.topic, value: topic },
      { key: RequestHeader.id, value: id },
      { key: RequestHeader.replyPartition, value: `${replyPartition}` },
      ...(deadlineMs === undefined
        ? []
        : [{ key: RequestHeader.deadline, value: `${deadlineMs}` }]),
    ];
    // A job that still waits for space in the producer is not sent when its caller has given up.
    const sending = new AbortController();
    deadline.watch((reason) => sending.abort(reason));
    try {
      await this.#producer.send(
        { ...given, ...record, topic, headers },
        { signal: sending.signal },
      );
      deadline.advice = 'its job is stored, but no worker has replied';
    } catch (error) {
      // The job may be stored, and its reply may still come.
      if (!VarveError.is(error) || error.code !== 'OUTCOME_UNKNOWN') throw error;
      deadline.lastError ??= error;
    }
  }

  #reading(): ReplyReader {
    this.#reader ??= new ReplyReader(replyTopicOf(this.#queue), this.#env, this.#deps, {
      onReply: (reply) => this.#receive(reply),
      onFailed: (error) => this.#endAll(error),
    });
    return this.#reader;
  }

  #receive(reply: AnyReply): void {
    const key = reply.key ?? '';
    this.#pending.get(key)?.onReply(reply);
    const failed =
      key.startsWith(ATTEMPT_PREFIX) && this.#pending.get(key.slice(ATTEMPT_PREFIX.length));
    if (!failed) return;
    const message = `an attempt has failed in a worker: ${headerText(reply, ReplyHeader.error)}`;
    failed.deadline.lastError = new VarveError('JOB_FAILED', message);
  }

  /** The next request begins to read anew. */
  #stopReading(): void {
    this.#reader?.close();
    this.#reader = undefined;
  }

  #endAll(error: unknown): void {
    this.#stopReading();
    for (const { deadline } of this.#pending.values()) deadline.end(error);
  }

  async #resultOf(reply: AnyReply, { lastError }: Deadline): Promise<unknown> {
    const queue = this.#queue;
    const error = headerText(reply, ReplyHeader.error);
    if (error !== undefined)
      throw new VarveError('JOB_FAILED', `the job has failed in queue ${queue}: ${error}`);
    const lateMs = headerText(reply, ReplyHeader.expired);
    if (lateMs !== undefined) {
      const message = `a worker of queue ${queue} has skipped the job, as its deadline had passed ${lateMs} ms ago by that worker's clock; set the clocks right, or give \`expires: false\``;
      throw new VarveError('REQUEST_TIMED_OUT', message, { cause: lastError, retriable: true });
    }
    try {
      return reply.value === null ? null : await this.#decode(reply.value);
    } catch (cause) {
      const subject = `the job is done, but its result from queue ${queue} cannot be read`;
      const error = serializationError(cause, subject);
      if (!error.retriable) throw error;
      // A call of the deserializer has failed, and a retry of the request would repeat the job.
      throw new VarveError(error.code, `${subject}: ${error.message}`, { cause, retriable: false });
    }
  }

  async #close(signal: AbortSignal): Promise<void> {
    if (this.#pending.size > 0) {
      const { promise: drained, resolve } = Promise.withResolvers<void>();
      const timer = this.#env.timers.after(this.#closeTimeoutMs, resolve);
      this.#onDrained = resolve;
      await orAbort(drained, signal).catch(() => {});
      timer.cancel();
    }
    this.#endAll(closedError('requester'));
    this.#stopWatching();
    // Nobody waits for the jobs that it still has.
    await this.#producer.close({ signal: AbortSignal.abort() });
    this.#deps.onClosed();
  }
}
