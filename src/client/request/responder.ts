import { orAbort } from '../../base/env/abortable.ts';
import type { Clock } from '../../base/env/ports.ts';
import { unskippedMs } from '../../base/env/test-time.ts';
import type { Warning } from '../../base/model/client-warnings.ts';
import { AcknowledgeType } from '../../base/rpc/generated/varve/v1/queue.codec.ts';
import { onceEvery } from '../../base/telemetry/once-every.ts';
import type { Producer } from '../api/producer.ts';
import type { ConsumerRecord } from '../api/records.ts';
import type { Serialization } from '../api/serialization.ts';
import { VarveError } from '../errors.ts';
import { isPromise } from '../is-promise.ts';
import { type Delivery, errorText } from '../queue/delivery.ts';
import { type Encoder, encoderOf, isTransient, promisedBytes } from '../serializer.ts';
import type { ClientLogger } from '../warnings.ts';
import {
  ATTEMPT_PREFIX,
  isRequestTo,
  ReplyHeader,
  type Request,
  RequestHeader,
  readRequest,
  replyTopicOf,
} from './request-headers.ts';

const BETWEEN_WARNINGS_MS = 60_000;

export interface ResponderDeps {
  readonly env: { readonly clock: Clock };
  readonly logger: ClientLogger;
  /** All queues of a client share it. */
  replies(): Pick<Producer, 'send'>;
}

/** A worker's half of requests: it finds them among the jobs of a queue, and writes the replies. */
export class Responder {
  readonly #queue: string;
  readonly #topic: string;
  readonly #encode: Encoder;
  readonly #deps: ResponderDeps;
  readonly #mayWarn: (message: string) => boolean;

  constructor(queue: string, result: Serialization, deps: ResponderDeps) {
    this.#queue = queue;
    this.#topic = replyTopicOf(queue);
    this.#deps = deps;
    this.#mayWarn = onceEvery(BETWEEN_WARNINGS_MS, deps.env.clock);
    this.#encode = encoderOf(result, 'result');
  }

  /**
   * Undefined for an ordinary job. A request that must not begin has got its outcome, so that the
   * delivery is no longer held.
   */
  open(delivery: Delivery): Reply | undefined {
    const { topic, record } = delivery.job;
    if (!record.headers.some(isQueueHeader)) return undefined;
    const job = { topic, headers: record.headers as ConsumerRecord['headers'] };
    if (!delivery.isHeld || !isRequestTo(this.#queue, job)) return undefined;
    const request = readRequest(job);
    const isRedriven = delivery.job.redrivePartition !== undefined;
    if (typeof request === 'string') delivery.acknowledge(AcknowledgeType.reject, request);
    // A redrive is to run the job, whenever it comes.
    else if (this.isExpired(request) && !isRedriven) this.#skip(delivery, request);
    else return new Reply(delivery, request, this);
    return undefined;
  }

  isExpired({ deadlineMs }: Request): boolean {
    return unskippedMs(this.#deps.env.clock) > deadlineMs;
  }

  async sendResult(request: Request, result: unknown, delivery: Delivery): Promise<void> {
    const isNothing = result === undefined || result === null;
    const bytes = isNothing ? null : this.#encode(result);
    const value = isPromise(bytes) ? await orAbort(resultBytes(bytes), delivery.signal) : bytes;
    await this.#send(request, value, {});
  }

  /** Never rejects: the job has its outcome whether its caller hears of it or not. */
  async sendError(request: Request, reason: unknown): Promise<void> {
    try {
      await this.#send(request, null, { [ReplyHeader.error]: errorText(reason) });
    } catch (err) {
      this.warn({ err }, 'a worker cannot store a reply');
    }
  }

  /** The retries may outlast the caller, whose timeout must not look as if no worker were there. */
  reportAttempt(request: Request, reason: unknown): void {
    if (!this.isExpired(request))
      void this.sendError({ ...request, id: ATTEMPT_PREFIX + request.id }, reason);
  }

  warn(fields: { readonly [name: string]: unknown }, message: Warning): void {
    if (this.#mayWarn(message)) this.#deps.logger.warn(fields, message);
  }

  /** The caller still waits if this clock is ahead of its own, and must learn why nothing runs. */
  #skip(delivery: Delivery, request: Request): void {
    const lateMs = unskippedMs(this.#deps.env.clock) - request.deadlineMs;
    delivery.acknowledge(AcknowledgeType.accept, '', undefined, 'skipped');
    this.#send(request, null, { [ReplyHeader.expired]: `${lateMs}` }).catch(() => {});
  }

  async #send(
    { id: key, replyPartition: partition }: Request,
    value: Uint8Array | null,
    headers: Readonly<Record<string, string>>,
  ): Promise<void> {
    await this.#deps.replies().send({ topic: this.#topic, partition, key, value, headers });
  }
}

/** As with a decoder, a rejected promise fails only this attempt. */
function resultBytes(promise: Promise<Uint8Array>): Promise<Uint8Array> {
  const fail = (cause: unknown): never => {
    const details = { cause, retriable: isTransient(cause) };
    throw new VarveError('SERIALIZATION_FAILED', errorText(cause), details);
  };
  return promisedBytes(promise.then(undefined, fail), 'cannot write the result');
}

const isQueueHeader = ({ key }: { readonly key: string }): boolean => key === RequestHeader.queue;

/** One attempt at a request. It holds a final outcome back until the reply is stored. */
export class Reply {
  /** The outcome that the application has chosen. Only the first counts. */
  type: number | undefined;
  readonly #delivery: Delivery;
  readonly #request: Request;
  readonly #responder: Responder;
  #settled: Promise<Error | undefined> = Promise.resolve(undefined);

  constructor(delivery: Delivery, request: Request, responder: Responder) {
    this.#delivery = delivery;
    this.#request = request;
    this.#responder = responder;
    delivery.onAbort = () => {
      if (this.type === undefined) this.#reportAbort();
    };
  }

  /** The worker itself fails a job that takes too long. One that may have crashed it returns. */
  #reportAbort(): void {
    const { outcome, isLastAttempt } = this.#delivery;
    if (outcome?.type !== AcknowledgeType.retry) return;
    if (isLastAttempt && !outcome.crashed)
      void this.#responder.sendError(this.#request, outcome.error);
    else this.#responder.reportAttempt(this.#request, outcome.error);
  }

  /**
   * Resolves when the delivery has its outcome: with an error if the job has failed only because
   * its result cannot be stored. Never rejects.
   *
   * @param given the result of an accepted job, or else the reason
   */
  settle(type: number, given: unknown, delayMs?: number): Promise<Error | undefined> {
    if (this.type !== undefined || !this.#delivery.isHeld) return this.#settled;
    this.type = type;
    this.#settled =
      type === AcknowledgeType.accept ? this.#accept(given) : this.#fail(type, given, delayMs);
    return this.#settled;
  }

  async #accept(result: unknown): Promise<Error | undefined> {
    try {
      await this.#responder.sendResult(this.#request, result, this.#delivery);
    } catch (cause) {
      if (this.#delivery.isAborted && cause === this.#delivery.signal.reason) {
        this.#reportAbort();
        return undefined;
      }
      this.#responder.warn({ err: cause }, 'a worker cannot store a reply');
      const isPassing = VarveError.is(cause) && (cause.retriable || PASSING.has(cause.code));
      // The work is done, and nobody waits for its result any more.
      if (!isPassing || !this.#responder.isExpired(this.#request)) {
        const code = VarveError.is(cause) ? cause.code : 'SERIALIZATION_FAILED';
        const text = `the result cannot be stored: ${errorText(cause)}`;
        // Another attempt would repeat the work, and meet the same refusal.
        await this.#fail(isPassing ? AcknowledgeType.retry : AcknowledgeType.reject, text);
        return new VarveError(code, text, { cause });
      }
    }
    this.#delivery.acknowledge(AcknowledgeType.accept);
    return undefined;
  }

  async #fail(type: number, reason: unknown, delayMs?: number): Promise<undefined> {
    const delivery = this.#delivery;
    const isLast = type === AcknowledgeType.retry && delivery.isLastAttempt;
    if (delivery.isHeld && (isLast || type === AcknowledgeType.reject))
      await this.#responder.sendError(this.#request, reason);
    else if (delivery.isHeld && type === AcknowledgeType.retry)
      this.#responder.reportAttempt(this.#request, reason);
    delivery.acknowledge(type, reason, delayMs);
  }
}

/** The cluster may take the reply of a later attempt. */
const PASSING: ReadonlySet<string> = new Set([
  'BUFFER_FULL',
  'DELIVERY_TIMEOUT',
  'OUTCOME_UNKNOWN',
  'CLOSED',
]);
