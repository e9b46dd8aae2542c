import { type Method, openStream } from '../../../src/base/rpc/method.ts';
import type { Scene } from '../actors/scene.ts';

/** A connection with one stream, which carries one attempt at a time. */
interface Line<Request, Response> {
  isOpen: boolean;
  onResponse(response: Response | undefined): void;
  send(request: Request): void;
  close(): void;
}

/**
 * Makes single attempts at single brokers. It uses a stream again once that has answered, as a new
 * one costs more than a call.
 */
export class RawCaller {
  readonly #deps: Pick<Scene, 'env' | 'transport'>;
  /** By address and method. */
  readonly #idle = new Map<string, Line<unknown, unknown>[]>();

  constructor(deps: Pick<Scene, 'env' | 'transport'>) {
    this.#deps = deps;
  }

  /** Undefined if no answer comes in time. */
  async ask<Request, Response>(
    address: string,
    method: Method<Request, Response>,
    request: Request,
    maxWaitMs: number,
  ): Promise<Response | undefined> {
    const name = `${address}${method.path}`;
    const idle = this.#idle.get(name) ?? [];
    this.#idle.set(name, idle);
    let line = idle.pop() as Line<Request, Response> | undefined;
    if (!line?.isOpen) line = this.#open(address, method);
    const { promise, resolve } = Promise.withResolvers<Response | undefined>();
    const timer = this.#deps.env.timers.after(maxWaitMs, () => resolve(undefined));
    line.onResponse = resolve;
    line.send(request);
    const response = await promise;
    timer.cancel();
    if (response === undefined) line.close();
    else idle.push(line);
    return response;
  }

  #open<Request, Response>(
    address: string,
    method: Method<Request, Response>,
  ): Line<Request, Response> {
    const channel = this.#deps.transport.connect(address, { maxMessageBytes: 16 * 1024 * 1024 });
    const line: Line<Request, Response> = {
      isOpen: true,
      onResponse() {},
      send: (request) => void stream.send(request),
      close() {
        if (!line.isOpen) return;
        line.isOpen = false;
        line.onResponse(undefined);
        void channel.close();
      },
    };
    const stream = openStream(channel, method, {
      onMessage: (response) => line.onResponse(response),
      onDrain() {},
      onEnd: line.close,
      onClose: line.close,
    });
    return line;
  }
}
