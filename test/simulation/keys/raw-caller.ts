import { type Method, openStream } from '../../../src/rpc/method.ts';
import type { Scene } from '../actors/scene.ts';

/** A connection with one stream, which carries one attempt at a time. */
interface Line<Request, Response> {
  isOpen: boolean;
  onAnswer(answer: Response | undefined): void;
  send(request: Request): void;
  close(): void;
}

/**
 * Makes single attempts at single brokers. It uses a stream again once that has answered, as a new
 * one costs more than a call.
 */
export class RawCaller {
  readonly #parts: Pick<Scene, 'env' | 'transport'>;
  /** By address and method. */
  readonly #idle = new Map<string, Line<unknown, unknown>[]>();

  constructor(parts: Pick<Scene, 'env' | 'transport'>) {
    this.#parts = parts;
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
    const timer = this.#parts.env.timers.after(maxWaitMs, () => resolve(undefined));
    line.onAnswer = resolve;
    line.send(request);
    const answer = await promise;
    timer.cancel();
    if (answer === undefined) line.close();
    else idle.push(line);
    return answer;
  }

  #open<Request, Response>(
    address: string,
    method: Method<Request, Response>,
  ): Line<Request, Response> {
    const channel = this.#parts.transport.connect(address, { maxMessageBytes: 16 * 1024 * 1024 });
    const line: Line<Request, Response> = {
      isOpen: true,
      onAnswer() {},
      send: (request) => void stream.send(request),
      close() {
        if (!line.isOpen) return;
        line.isOpen = false;
        line.onAnswer(undefined);
        void channel.close();
      },
    };
    const stream = openStream(channel, method, {
      onMessage: (answer) => line.onAnswer(answer),
      onDrain() {},
      onEnd: line.close,
      onClose: line.close,
    });
    return line;
  }
}
