import { enterScope, scopeRunner } from '../../base/env/async-scopes.ts';
import { stackTraceOf } from '../../base/model/stack-trace.ts';
import { AcknowledgeType } from '../../base/rpc/generated/varve/v1/queue.codec.ts';
import { ERASE_HEADER } from '../../core/records/erase-marker.ts';
import type { Handler } from '../api/group.ts';
import type * as api from '../api/queue.ts';
import type { QueueOptions, WorkOptions } from '../api/queue.ts';
import type { OutputOf, Serialization } from '../api/serialization.ts';
import { argumentError, closedError } from '../errors.ts';
import { isPromise } from '../is-promise.ts';
import { closeWith, isHandler, milliseconds, onlyKnown, text, wholeNumber } from '../options.ts';
import { quietResolvers } from '../quiet-resolvers.ts';
import { type Reply, Responder, type ResponderDeps } from '../request/responder.ts';
import {
  causeOf,
  type Decoder,
  retriableDecoderOf,
  serializationError,
  TransientFailure,
} from '../serializer.ts';
import type { Delivery } from './delivery.ts';
import { failureWarnings } from './failure-warnings.ts';
import { Job } from './job.ts';
import type { WorkerDeps } from './leader-streams.ts';
import { suspectsOf } from './suspects.ts';
import { Worker, type WorkLimits } from './worker.ts';

interface QueueDeps extends WorkerDeps, Pick<ResponderDeps, 'replies'> {
  onClosed(): void;
}

const TIMEOUT_MS = 30 * 60_000;

/** Passes the jobs of a queue to the application's handler or loop. */
export class Queue<
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
  R extends Serialization = 'json',
> implements api.Queue<K, V, R>
{
  readonly #name: string;
  readonly #decodeKey: Decoder;
  readonly #decodeValue: Decoder;
  readonly #responder: Responder;
  readonly #closeTimeoutMs: number;
  readonly #deps: QueueDeps;
  readonly #warn: ReturnType<typeof failureWarnings>;
  readonly #workers = new Set<Worker>();
  /** Each ends the wait for one job's asynchronous decoders. */
  readonly #decoding = new Set<() => void>();
  readonly #done = quietResolvers<void>();
  #isStopped = false;
  #isClosed = false;

  /** `Client.queue` makes queues. */
  constructor(name: string, options: QueueOptions<K, V, R>, deps: QueueDeps) {
    onlyKnown('a queue', options, { key: true, value: true, result: true, closeTimeoutMs: true });
    const { key = 'bytes', value = 'bytes', result = 'json', closeTimeoutMs = 10_000 } = options;
    this.#name = text('the name of a queue', name);
    this.#decodeKey = retriableDecoderOf(key, 'key');
    this.#decodeValue = retriableDecoderOf(value, 'value');
    this.#responder = new Responder(name, result, deps);
    this.#closeTimeoutMs = milliseconds('closeTimeoutMs', closeTimeoutMs, 0);
    this.#deps = deps;
    this.#warn = failureWarnings(deps.logger, deps.env.clock);
  }

  run(handler: Handler<Job<OutputOf<K>, OutputOf<V>>>): Promise<void>;
  run(
    options: WorkOptions<OutputOf<K>, OutputOf<V>>,
    handler: Handler<Job<OutputOf<K>, OutputOf<V>>>,
  ): Promise<void>;
  async run(first: WorkOptions | Handler<never>, second?: Handler<never>): Promise<void> {
    const [options, given] = second === undefined ? [{}, first] : [first as WorkOptions, second];
    if (!isHandler(given)) throw argumentError('`run` needs a handler: `run(options, (job) => …)`');
    onlyKnown<WorkOptions>('`run` of a queue', options, {
      concurrency: true,
      timeoutMs: true,
      onError: true,
    });
    const { concurrency = 16, timeoutMs = TIMEOUT_MS, onError }: WorkOptions = options;
    if (onError !== undefined && typeof onError !== 'function')
      throw argumentError('`onError` must be a function: `(error, job) => …`');
    milliseconds('timeoutMs', timeoutMs, 1);
    wholeNumber('concurrency', concurrency, { min: 1, max: 10_000 });
    const worker = this.#open({
      concurrency,
      timeoutMs,
      onError: (error, delivery, job) =>
        void this.#tell(error, delivery, job as Job<unknown, unknown>, onError),
    });
    const plain = given as Handler<Job<unknown, unknown>>;
    const handler = (this.#deps.env.tracing?.handler(plain, this.#name) ?? plain) as typeof plain;
    const inScope = scopeRunner();
    const handle = (job: Job<unknown, unknown>, delivery: Delivery): unknown =>
      inScope(delivery, () => handler(job, new JobContext(delivery)));
    await worker.next((delivery) => void this.#work(worker, delivery, handle, onError));
    await left(worker);
  }

  [Symbol.asyncIterator](): AsyncIterator<Job<OutputOf<K>, OutputOf<V>>, undefined> {
    const results = this.#loop();
    const next = async (): Promise<IteratorResult<Job<OutputOf<K>, OutputOf<V>>, undefined>> => {
      const { done, value } = await results.next();
      if (done) return { done, value: undefined };
      return {
        done: false,
        // The loop reads this in the context of its body, so `close` can tell that the body calls
        // it.
        get value() {
          enterScope(value.delivery);
          return value.job as Job<OutputOf<K>, OutputOf<V>>;
        },
      };
    };
    return {
      next,
      return: () => results.return(undefined) as Promise<IteratorReturnResult<undefined>>,
    };
  }

  get done(): Promise<void> {
    return this.#done.promise;
  }

  stop(): void {
    this.#isStopped = true;
    for (const worker of this.#workers) worker.stop();
    for (const giveUp of this.#decoding) giveUp();
    if (this.#workers.size === 0) this.#done.resolve();
  }

  close(options?: { readonly signal?: AbortSignal }): Promise<void> {
    return closeWith(options, (signal) => this.#close(signal));
  }

  async #close(signal: AbortSignal | undefined): Promise<void> {
    const workers = [...this.#workers];
    const giveUp = (): void => {
      for (const worker of workers) worker.giveUp();
    };
    this.#isClosed = true;
    for (const worker of workers) worker.close(this.#closeTimeoutMs);
    this.stop();
    if (signal?.aborted) giveUp();
    signal?.addEventListener('abort', giveUp);
    await Promise.all(workers.map(({ closed }) => closed));
    signal?.removeEventListener('abort', giveUp);
    this.#deps.onClosed();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #open(limits: Omit<WorkLimits, 'suspects'>): Worker {
    if (this.#isClosed) throw closedError('queue');
    const { env } = this.#deps;
    const suspects = suspectsOf(env.uncaughtErrors ?? env);
    const worker = new Worker(this.#name, { ...limits, suspects }, this.#deps);
    this.#workers.add(worker);
    void worker.closed.then(() => {
      this.#workers.delete(worker);
      if (worker.failure !== undefined) this.#done.reject(worker.failure.error);
      else if (this.#isStopped && this.#workers.size === 0) this.#done.resolve();
    });
    if (this.#isStopped) worker.stop();
    return worker;
  }

  /** Never rejects. */
  async #work(
    worker: Worker,
    delivery: Delivery,
    handle: (job: Job<unknown, unknown>, delivery: Delivery) => unknown,
    onError: WorkOptions['onError'],
  ): Promise<void> {
    const reply = this.#responder.open(delivery);
    try {
      const read = this.#jobOf(worker, delivery, reply);
      const job = isPromise(read) ? await read : read;
      if (job === undefined) return;
      delivery.given = job;
      const result = await handle(job, delivery);
      const failure = reply && (await reply.settle(AcknowledgeType.accept, result));
      this.#warnOfRejectedMarker(delivery);
      worker.finish(delivery, AcknowledgeType.accept);
      if (failure !== undefined && onError !== undefined)
        await this.#tell(failure, delivery, job, onError);
    } catch (error) {
      const reason = error ?? `the handler has thrown ${error}`;
      if (reply) await reply.settle(AcknowledgeType.retry, reason);
      worker.finish(delivery, AcknowledgeType.retry, reason);
    }
  }

  #warnOfRejectedMarker(delivery: Delivery): void {
    if (delivery.type !== AcknowledgeType.reject) return;
    const { value, headers } = delivery.job.record;
    if (value !== undefined || !headers.some(({ key }) => key === ERASE_HEADER)) return;
    const advice = argumentError('accept a job whose value is null, or its key stays held up');
    this.#warn('an erase marker cannot be rejected', advice, delivery);
  }

  /** Never rejects. */
  async #tell(
    error: unknown,
    delivery: Delivery,
    job: Job<unknown, unknown>,
    onError: WorkOptions['onError'],
  ): Promise<void> {
    try {
      if (onError === undefined) this.#warn('a job has failed', error, delivery);
      else await onError(error, job);
    } catch (thrown) {
      this.#warn('`onError` has thrown', thrown, delivery);
    }
  }

  async *#loop(): AsyncGenerator<{ delivery: Delivery; job: Job<unknown, unknown> }, undefined> {
    const worker = this.#open({ concurrency: 1, timeoutMs: TIMEOUT_MS });
    let delivery: Delivery | undefined;
    let reply: Reply | undefined;
    try {
      for (delivery = await worker.next(); delivery; delivery = await worker.next()) {
        reply = this.#responder.open(delivery);
        const job = await this.#jobOf(worker, delivery, reply);
        if (job === undefined) continue;
        yield { delivery, job };
        this.#warnOfRejectedMarker(delivery);
        if (reply) await reply.settle(AcknowledgeType.accept, null);
        worker.finish(delivery, AcknowledgeType.accept);
      }
    } finally {
      const reason = 'the loop was left during the job';
      if (reply) await reply.settle(AcknowledgeType.retry, reason);
      if (delivery !== undefined) worker.finish(delivery, AcknowledgeType.retry, reason);
      worker.close(0);
      await left(worker);
    }
  }

  /** Undefined if the job must not begin. A promise if a decoder is asynchronous. */
  #jobOf(worker: Worker, delivery: Delivery, reply: Reply | undefined): Read | Promise<Read> {
    const { record } = delivery.job;
    let key: unknown = null;
    let value: unknown = null;
    try {
      if (record.key !== undefined) key = this.#decodeKey(record.key);
      if (record.value !== undefined) value = this.#decodeValue(record.value);
    } catch (cause) {
      // The key's check may still be running, and is never awaited now.
      void Promise.allSettled([key]);
      return this.#refuse(worker, delivery, reply, cause);
    }
    if (!isPromise(key) && !isPromise(value))
      return this.#begin(worker, delivery, reply, key, value);
    return this.#decoded([key, value], delivery).then(
      (parts) => this.#begin(worker, delivery, reply, parts[0], parts[1]),
      (cause) => this.#refuse(worker, delivery, reply, cause),
    );
  }

  #begin(
    worker: Worker,
    delivery: Delivery,
    reply: Reply | undefined,
    key: unknown,
    value: unknown,
  ): Read {
    if (delivery.isHeld && !this.#isStopped) return new Job(delivery, key, value, reply);
    worker.finish(delivery, AcknowledgeType.release);
    return undefined;
  }

  /** Ends a job whose record cannot be decoded. */
  async #refuse(
    worker: Worker,
    delivery: Delivery,
    reply: Reply | undefined,
    failure: unknown,
  ): Promise<undefined> {
    const mayRetry = failure instanceof TransientFailure;
    const type = mayRetry ? AcknowledgeType.retry : AcknowledgeType.reject;
    const cause = causeOf(failure);
    const { message } = serializationError(cause, 'the record cannot be read');
    // The message already quotes the decoder's error, so only its stack trace is added.
    const reason = Object.assign(new Error(message), { name: '', stack: stackTraceOf(cause) });
    this.#warn(mayRetry ? 'a job has failed' : 'a job becomes a dead letter', reason, delivery);
    if (reply) await reply.settle(type, reason);
    worker.finish(delivery, type, reason);
  }

  /** A decoder may hang, so this resolves without the parts once the job can no longer begin. */
  #decoded(parts: unknown[], delivery: Delivery): Promise<unknown[]> {
    const { promise, resolve, reject } = Promise.withResolvers<unknown[]>();
    const giveUp = (): void => resolve([]);
    const { onAbort } = delivery;
    delivery.onAbort = () => {
      onAbort?.();
      if (delivery.type === AcknowledgeType.retry)
        this.#warn('a deserializer has not finished', delivery.signal.reason, delivery);
      giveUp();
    };
    this.#decoding.add(giveUp);
    Promise.all(parts).then(resolve, reject);
    if (this.#isStopped || !delivery.isHeld) giveUp();
    return promise.finally(() => {
      this.#decoding.delete(giveUp);
      delivery.onAbort = onAbort;
    });
  }
}

type Read = Job<unknown, unknown> | undefined;

class JobContext {
  readonly #delivery: Delivery;

  constructor(delivery: Delivery) {
    this.#delivery = delivery;
  }

  get signal(): AbortSignal {
    return this.#delivery.signal;
  }
}

async function left(worker: Worker): Promise<void> {
  await worker.closed;
  if (worker.failure !== undefined) throw worker.failure.error;
}
