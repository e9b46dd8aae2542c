import { RpcCode, type RpcStatus, type StreamEvents } from './transport.ts';

/**
 * Sits between a transport and a stream's owner, and enforces the contract of `StreamEvents`:
 * `onClose` comes once and last, `onEnd` comes once, and exceptions of the owner do not reach the
 * transport.
 */
export class StreamOwner {
  readonly #onThrow: (error: unknown) => void;
  /** `undefined` until the owner is known, and after it was told of the close. */
  #events: StreamEvents | undefined;
  #ended = false;

  /** @param onThrow gets what the owner threw, reports it, and ends the stream */
  constructor(onThrow: (error: unknown) => void) {
    this.#onThrow = onThrow;
  }

  attach(events: StreamEvents): void {
    this.#events = events;
  }

  message(bytes: Uint8Array): void {
    this.#tell((events) => events.onMessage(bytes));
  }

  drain(): void {
    this.#tell((events) => events.onDrain());
  }

  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#tell((events) => events.onEnd());
  }

  close(status: RpcStatus): void {
    const events = this.#events;
    this.#events = undefined;
    if (events !== undefined) this.#guard(() => events.onClose(status));
  }

  #tell(call: (events: StreamEvents) => void): void {
    const events = this.#events;
    if (events !== undefined) this.#guard(() => call(events));
  }

  #guard(call: () => void): void {
    try {
      call();
    } catch (error) {
      this.#onThrow(error);
    }
  }
}

/** Wraps stream events so that `onClose` sees the status first, and may replace it. */
export const closingWith = (
  events: StreamEvents,
  onClose: (status: RpcStatus) => RpcStatus,
): StreamEvents => ({
  onMessage: (message) => events.onMessage(message),
  onDrain: () => events.onDrain(),
  onEnd: () => events.onEnd(),
  onClose: (status) => events.onClose(onClose(status)),
});

export const OK: RpcStatus = { code: RpcCode.OK, message: '' };

export const PEER_IS_GONE: RpcStatus = {
  code: RpcCode.CANCELLED,
  message: 'the peer cancelled the stream or its connection ended',
};
