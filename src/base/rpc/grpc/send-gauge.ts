/** A sender is asked to wait when more than this many bytes have not left yet. */
export const SEND_HIGH_BYTES: number = 2 * 1024 * 1024;
/** The sender may resume when at most this many bytes are unsent. */
export const SEND_LOW_BYTES: number = 1024 * 1024;
/** The cost of a queued message beside its bytes, so that empty messages count, too. */
const MESSAGE_OVERHEAD_BYTES = 256;

/** Counts what a stream was given to send and has not sent yet, in bytes and not in messages. */
export class SendGauge {
  #bytes = 0;
  #asksToWait = false;

  /** A message was handed over. False if the sender should wait. */
  queued(messageBytes: number): boolean {
    this.#bytes += messageBytes + MESSAGE_OVERHEAD_BYTES;
    if (this.#bytes > SEND_HIGH_BYTES) this.#asksToWait = true;
    return !this.#asksToWait;
  }

  /** A message has left. True if a sender that was asked to wait can go on. */
  sent(messageBytes: number): boolean {
    this.#bytes -= messageBytes + MESSAGE_OVERHEAD_BYTES;
    if (!this.#asksToWait || this.#bytes > SEND_LOW_BYTES) return false;
    this.#asksToWait = false;
    return true;
  }
}
