/**
 * Decides which reads of a fetch session are sent at once, and which are only announced until the
 * client requests them. The gateway asks for announcements, so that one write does not send a copy
 * to each of its many clients at the same time. A `Reader` reads one partition of the session.
 * Pure.
 */
export class Announcements<Reader extends object> {
  #thresholdBytes: number;
  /** What may still be sent without an announcement. */
  #freeBytes: number;
  #maxReadBytes = Number.POSITIVE_INFINITY;
  #isPulling = false;
  #announced: Reader | undefined;
  /** The readers whose next read was requested, each with the bytes of that request. */
  readonly #requested = new WeakMap<Reader, number>();
  readonly #withheldBytes = new WeakMap<Reader, number>();

  constructor(thresholdBytes: number = Number.POSITIVE_INFINITY) {
    this.#thresholdBytes = thresholdBytes;
    this.#freeBytes = thresholdBytes;
  }

  /** The session reads nothing while an announcement waits for its request. */
  get isWaiting(): boolean {
    return this.#announced !== undefined;
  }

  /** The most bytes of one read: in pull mode, what the client has last asked for. */
  get maxReadBytes(): number {
    return this.#maxReadBytes;
  }

  /**
   * Starts pull mode, in which a request releases a limited number of bytes. Otherwise it releases
   * all reads until the session has caught up.
   */
  pullAbove(thresholdBytes: number): void {
    this.#isPulling = true;
    this.#thresholdBytes = thresholdBytes;
    this.#freeBytes = Math.min(this.#freeBytes, thresholdBytes);
  }

  /** Counts a read as sent, or returns false if it must be withheld. */
  trySend(reader: Reader, bytes: number): boolean {
    const requestedBytes = this.#requested.get(reader);
    if (requestedBytes !== undefined) {
      this.#requested.delete(reader);
      this.#freeBytes = Math.max(this.#freeBytes, requestedBytes - bytes);
      return true;
    }
    if (bytes > this.#freeBytes) return false;
    this.#freeBytes -= bytes;
    return true;
  }

  /** Returns whether to announce the read now. Only one announcement waits at a time. */
  withhold(reader: Reader, bytes: number): boolean {
    if (!this.isWaiting) this.#announced = reader;
    else if (this.#isPulling) this.#withheldBytes.set(reader, bytes);
    return this.#announced === reader;
  }

  /**
   * The size of a read that was withheld behind another announcement. It is announced without a
   * second read, or a partition with slow reads would lose to a fast one every time.
   */
  takeWithheld(reader: Reader): number | undefined {
    const bytes = this.#withheldBytes.get(reader);
    this.#withheldBytes.delete(reader);
    return bytes;
  }

  /** The client requests the announced read, and others up to `bytes` in all. Returns its reader. */
  request(bytes = 0): Reader | undefined {
    if (this.#isPulling && bytes > 0) this.#maxReadBytes = bytes;
    const reader = this.#announced;
    this.#announced = undefined;
    this.#freeBytes = this.#isPulling ? this.#thresholdBytes : Number.POSITIVE_INFINITY;
    if (reader !== undefined) this.#requested.set(reader, bytes);
    return reader;
  }

  /** All readers are at the end of their partitions. */
  caughtUp(): void {
    this.#freeBytes = this.#thresholdBytes;
  }
}
