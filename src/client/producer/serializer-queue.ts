import type { Env, Timer } from '../../env/ports.ts';
import { VarveError } from '../errors.ts';
import { Fifo } from '../fifo.ts';
import { MAX_WAITING } from './admission.ts';

interface Call {
  readonly deadlineMs: number;
  readonly reject: (error: unknown) => void;
  /** Sends or fails the call. Undefined while its serializer runs. */
  proceed?: () => void;
  /** Made by a flush that waits for this call to leave the queue. */
  left?: PromiseWithResolvers<void>;
}

/**
 * Keeps a producer's calls in order while asynchronous serializers run side by side. A call
 * proceeds when it has its bytes, and all earlier calls have proceeded or failed.
 */
export class SerializerQueue {
  readonly #timeoutMs: number;
  readonly #env: Pick<Env, 'clock' | 'timers'>;
  readonly #capacity: number;
  readonly #calls = new Fifo<Call>();
  #last: Call | undefined;
  #timer: Timer | undefined;

  constructor(
    timeoutMs: number,
    env: Pick<Env, 'clock' | 'timers'>,
    capacity: number = MAX_WAITING,
  ) {
    this.#timeoutMs = timeoutMs;
    this.#env = env;
    this.#capacity = capacity;
  }

  /** Whether this can be sent at once, without overtaking an earlier call. */
  isReady<T>(encoded: T | Promise<T>): encoded is T {
    return this.#last === undefined && !(encoded instanceof Promise);
  }

  /** Calls `send` in order, at once if possible. Throws the errors that are known at once. */
  add<T, R>(
    encoded: T | Promise<T>,
    signal: AbortSignal | undefined,
    send: (encoded: T) => Promise<R>,
  ): Promise<R> {
    if (this.isReady(encoded)) return send(encoded);
    if (this.#calls.size >= this.#capacity) {
      const message = `${this.#capacity} records already wait for the serializer; await some of them before sending more`;
      throw new VarveError('BUFFER_FULL', message, { retriable: true });
    }
    const { promise, resolve, reject } = Promise.withResolvers<R>();
    const call: Call = { deadlineMs: this.#env.clock.monotonicMs() + this.#timeoutMs, reject };
    const finish = (proceed: () => void): void => {
      call.proceed = proceed;
      this.#drain();
    };
    Promise.resolve(encoded).then(
      (result) =>
        finish(() => {
          signal?.throwIfAborted();
          resolve(send(result));
        }),
      (error: unknown) => finish(() => reject(error)),
    );
    this.#calls.push(call);
    this.#last = call;
    this.#expireLater();
    return promise;
  }

  /** Runs `flush` now, and again when the calls that wait now have proceeded. */
  flush(flush: () => Promise<unknown>): Promise<unknown> {
    if (this.#last === undefined) return flush();
    this.#last.left ??= Promise.withResolvers();
    return Promise.all([this.#last.left.promise.then(flush), flush()]);
  }

  /** Fails all waiting calls. Bytes that arrive later are dropped. */
  failAll(error: VarveError): void {
    while (this.#calls.size > 0) this.#shift().reject(error);
  }

  #drain(): void {
    while (this.#calls.peek()?.proceed !== undefined) {
      const { proceed, reject } = this.#shift();
      try {
        proceed?.();
      } catch (error) {
        reject(error);
      }
    }
  }

  #shift(): Call {
    const call = this.#calls.shift()!;
    call.left?.resolve();
    if (call === this.#last) {
      this.#last = undefined;
      this.#timer?.cancel();
      this.#timer = undefined;
    }
    return call;
  }

  /** One timer is enough, as the deadlines are in order. */
  #expireLater(): void {
    const first = this.#calls.peek();
    if (first === undefined || this.#timer !== undefined) return;
    const { clock, timers } = this.#env;
    this.#timer = timers.after(Math.max(0, first.deadlineMs - clock.monotonicMs()), () => {
      this.#timer = undefined;
      const message = `the serializer has not finished within ${this.#timeoutMs} ms (deliveryTimeoutMs); the record was not sent`;
      while (this.#calls.size > 0 && this.#calls.peek()!.deadlineMs <= clock.monotonicMs()) {
        this.#shift().reject(new VarveError('DELIVERY_TIMEOUT', message, { retriable: true }));
        this.#drain();
      }
      this.#expireLater();
    });
  }
}
