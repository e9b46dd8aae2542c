import type { Timers } from '../../env/ports.ts';
import { Errors } from '../../model/errors.ts';
import { rpcStatusOfError } from '../error-message.ts';
import { CallDemultiplexer } from '../multiplex/call-demultiplexer.ts';
import type { ConnectOptions, Listener, RpcStatus, ServerHandlers } from '../transport.ts';

/** An open call or stream, for code that may have to end it. */
export interface OpenCall {
  fail(status: RpcStatus): void;
}

/** A listener without a socket, which an `InProcessChannel` calls. */
export class InProcessListener implements Listener {
  readonly address: string;
  readonly service: ServerHandlers;
  readonly maxMessageBytes: number;
  readonly calls: CallDemultiplexer;
  readonly #timers: Timers;
  readonly #forget: () => void;
  readonly #open = new Set<OpenCall>();
  readonly #allClosed = Promise.withResolvers<void>();
  #closing = false;

  constructor(
    settings: { address: string; service: ServerHandlers; options: ConnectOptions },
    timers: Timers,
    forget: () => void,
  ) {
    this.address = settings.address;
    this.service = settings.service;
    this.maxMessageBytes = settings.options.maxMessageBytes;
    this.calls = new CallDemultiplexer(settings.service, timers);
    this.#timers = timers;
    this.#forget = forget;
  }

  opened(call: OpenCall): void {
    this.#open.add(call);
  }

  ended(call: OpenCall): void {
    this.#open.delete(call);
    if (this.#closing && this.#open.size === 0) this.#allClosed.resolve();
  }

  setServing(_serving: boolean): void {
    // There is no health service here.
  }

  async close(graceMs: number): Promise<void> {
    if (!this.#closing) {
      this.#closing = true;
      this.#forget();
      this.calls.stop();
      if (this.#open.size === 0) this.#allClosed.resolve();
    }
    const destroy = this.#timers.after(graceMs, () => {
      for (const call of [...this.#open]) call.fail(rpcStatusOfError(Errors.BROKER_STOPPING));
    });
    await this.#allClosed.promise;
    destroy.cancel();
  }
}
