import type { BrokerApi } from '../broker/broker-api.ts';
import type { OpenWorker } from '../broker/queues/worker-session.ts';
import type { Caller } from '../model/caller.ts';
import { ApiError } from '../model/errors.ts';
import type { WorkRequest, WorkResponse } from '../rpc/api/queue-service.ts';
import { rpcStatusOf } from '../rpc/error-message.ts';
import type { TypedStream, TypedStreamEvents } from '../rpc/method.ts';

/** One `Work` stream: a worker of a queue. */
export class WorkStream implements TypedStreamEvents<WorkRequest> {
  readonly #broker: BrokerApi;
  readonly #caller: Caller;
  readonly #stream: TypedStream<WorkResponse>;
  #worker: OpenWorker | undefined;
  #isClosed = false;

  constructor(broker: BrokerApi, caller: Caller, stream: TypedStream<WorkResponse>) {
    this.#broker = broker;
    this.#caller = caller;
    this.#stream = stream;
  }

  onMessage(request: WorkRequest): void {
    if (this.#isClosed) return;
    try {
      this.#worker ??= this.#broker.as(this.#caller).openWorker(request.queue, {
        send: (news) => this.#stream.send(news),
        end: (error) => this.#end(error),
      });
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

  /** The jobs that the worker holds go to others, and their attempts do not count. */
  shutdown(reason: ApiError): void {
    this.#worker?.close();
    this.#end(reason);
  }

  onClose(): void {
    this.#isClosed = true;
    this.#worker?.close('the connection to the worker has ended');
  }

  #end(error: unknown): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (error === undefined) this.#stream.end();
    else this.#stream.fail(rpcStatusOf(error));
  }
}
