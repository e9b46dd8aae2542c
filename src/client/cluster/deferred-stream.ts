import {
  type MessageStream,
  RpcCode,
  RpcError,
  type RpcStatus,
  type StreamEvents,
} from '../../base/rpc/transport.ts';

/** A stream that opens when a check has passed. Until then nothing leaves, and it counts as full. */
export class DeferredStream implements MessageStream {
  readonly #failure = Promise.withResolvers<RpcStatus | undefined>();
  readonly #waiting: ((stream: MessageStream) => unknown)[] = [];
  #stream: MessageStream | undefined;
  #owesDrain = false;

  constructor(check: Promise<void>, events: StreamEvents, open: () => MessageStream) {
    check.then(
      () => this.#failure.resolve(undefined),
      (error: unknown) =>
        this.#failure.resolve(
          error instanceof RpcError
            ? error.status
            : { code: RpcCode.CANCELLED, message: `${error}` },
        ),
    );
    void this.#failure.promise.then((failure) => {
      if (failure !== undefined) return events.onClose(failure);
      const stream = open();
      this.#stream = stream;
      // A stream that is full reports its drain itself.
      const isFull = this.#waiting
        .splice(0)
        .map((step) => step(stream))
        .includes(false);
      if (this.#owesDrain && !isFull) events.onDrain();
    });
  }

  send(message: Uint8Array): boolean {
    this.#owesDrain = true;
    return this.#whenOpen((stream) => stream.send(message)) ?? false;
  }

  sendPieces(pieces: readonly Uint8Array[], sent: () => void): boolean {
    this.#owesDrain = true;
    return this.#whenOpen((stream) => stream.sendPieces(pieces, sent)) ?? false;
  }

  pause(): void {
    this.#whenOpen((stream) => stream.pause());
  }

  resume(): void {
    this.#whenOpen((stream) => stream.resume());
  }

  end(): void {
    this.#owesDrain = false;
    this.#whenOpen((stream) => stream.end());
  }

  fail(status: RpcStatus): void {
    this.#owesDrain = false;
    this.#failure.resolve(status);
    this.#whenOpen((stream) => stream.fail(status));
  }

  #whenOpen<T>(step: (stream: MessageStream) => T): T | undefined {
    if (this.#stream !== undefined) return step(this.#stream);
    this.#waiting.push(step);
    return undefined;
  }
}
