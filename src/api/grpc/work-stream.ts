import type { Clock, Timers } from '../../base/env/ports.ts';
import type { Caller } from '../../base/model/caller.ts';
import { ApiError } from '../../base/model/errors.ts';
import { rpcStatusOf } from '../../base/rpc/error-message.ts';
import type { WorkRequest, WorkResponse } from '../../base/rpc/generated/varve/v1/queue.codec.ts';
import type { TypedStream, TypedStreamEvents } from '../../base/rpc/method.ts';
import type { OpenWorker } from '../../features/queues/broker/worker-session.ts';
import type { BrokerApi } from '../broker-api.ts';
import { payloadBytes, Throttle } from './throttle.ts';

/** One `Work` stream: a worker of a queue. */
export class WorkStream implements TypedStreamEvents<WorkRequest> {
  readonly #broker: BrokerApi;
  readonly #caller: Caller;
  readonly #stream: TypedStream<WorkResponse>;
  readonly #throttle: Throttle;
  readonly #isRelayed: boolean;
  #worker: OpenWorker | undefined;
  #isClosed = false;

  constructor(
    env: { readonly clock: Clock; readonly timers: Timers },
    broker: BrokerApi,
    caller: Caller,
    stream: TypedStream<WorkResponse>,
    isRelayed: boolean,
  ) {
    this.#isRelayed = isRelayed;
    this.#broker = broker;
    this.#caller = caller;
    this.#stream = stream;
    const deps = { ...env, quotas: broker.quotas };
    this.#throttle = new Throttle(caller, 'consumer_byte_rate', deps, {
      onFree: () => this.#limit(),
    });
    this.#throttle.charge(0);
  }

  onMessage(request: WorkRequest): void {
    if (this.#isClosed) return;
    try {
      this.#worker ??= this.#broker.as(this.#caller).openWorker(request.queue, {
        send: (news) => this.#send(news),
        end: (error) => this.#end(error),
      });
      this.#limit();
      this.#worker.receive(request);
    } catch (error) {
      if (!(error instanceof ApiError)) this.#broker.reportUnexpected('Work', error);
      else this.#broker.refusals.note('Work', { error: error.error, detail: error.message });
      // A worker that fails on a job in this way would otherwise get it for ever.
      this.#worker?.close('the worker has sent a wrong request');
      this.#end(error);
    }
  }

  onDrain(): void {
    this.#worker?.resume();
  }

  onEnd(): void {
    if (this.#worker === undefined) this.#end(undefined);
    else this.#worker.leave();
  }

  /** The attempts of the jobs that the worker holds do not count. */
  shutdown(reason: ApiError): void {
    this.#worker?.close();
    this.#end(reason);
  }

  onClose(): void {
    this.#isClosed = true;
    this.#throttle.close();
    // The node in between may have died, and not the worker.
    this.#worker?.close('the connection to the worker has ended', this.#isRelayed);
  }

  #send(news: WorkResponse): boolean {
    const { jobs, runs } = news;
    if (jobs.length + runs.length > 0) {
      const runBytes = runs.reduce((sum, { records }) => sum + records.length, 0);
      this.#throttle.charge(runBytes + payloadBytes(jobs.map(({ record }) => record)));
      this.#limit();
    }
    return this.#stream.send(news);
  }

  /**
   * A worker over its quota gets no new jobs. It is still read and answered, so it keeps those that
   * it holds.
   */
  #limit(): void {
    this.#worker?.limit(this.#throttle.isWaiting ? 0 : this.#throttle.sliceBytes);
  }

  #end(error: unknown): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (error === undefined) this.#stream.end();
    else this.#stream.fail(rpcStatusOf(error));
  }
}
