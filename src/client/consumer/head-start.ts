import type { FetchConnection } from './fetch-connection.ts';
import type { PartitionReader } from './partition-reader.ts';

/** A leader that hangs holds up the others for so long, once in a round. */
const SILENCE_MS = 1_000;
/** For a leader that has answered too late. A quota would hold it back in every round. */
const LONG_SILENCE_MS = 20_000;

/**
 * Lets partitions take turns when their fetch begins again and again. Otherwise the nearest leader
 * would always give the first batch. Until a batch is taken, those that were served in this round
 * wait. The next round begins when the others have nothing, or their leaders are silent. Pure.
 */
export class HeadStart {
  readonly #served = new WeakSet<PartitionReader>();
  /** Readers whose leaders have had records for them after a timeout. */
  readonly #late = new WeakSet<PartitionReader>();
  /** The readers that have begun and may have records. Undefined outside of a head start. */
  #ahead: Set<PartitionReader> | undefined;
  #silentSinceMs = 0;
  #hasTimedOut = false;

  get isRunning(): boolean {
    return this.#ahead !== undefined;
  }

  /** When the readers that are ahead count as silent. */
  get timeoutMs(): number {
    if (!this.#ahead?.size) return Number.POSITIVE_INFINITY;
    const isLate = this.#ahead.values().some((reader) => this.#late.has(reader));
    return this.#silentSinceMs + (isLate ? LONG_SILENCE_MS : SILENCE_MS);
  }

  begin(nowMs: number): void {
    this.#ahead = new Set();
    this.#hasTimedOut = false;
    this.renew(nowMs);
  }

  renew(nowMs: number): void {
    this.#silentSinceMs = nowMs;
  }

  /** The reader has had its turn in this round. That ends a head start. */
  serve(reader: PartitionReader): void {
    this.#served.add(reader);
    this.#late.delete(reader);
    this.#ahead = undefined;
  }

  /** Its leader has answered. */
  hear(reader: PartitionReader, isAtEnd: boolean, nowMs: number): void {
    if (this.#ahead?.has(reader)) this.renew(nowMs);
    if (isAtEnd) this.#ahead?.delete(reader);
    else if (this.#hasTimedOut && !this.#served.has(reader)) this.#late.add(reader);
  }

  /**
   * Those of the readers that begin now.
   *
   * @param idle readers that could begin, with the streams to their leaders
   */
  admit(idle: ReadonlyMap<PartitionReader, FetchConnection>, nowMs: number): PartitionReader[] {
    const ahead = this.#ahead;
    const all = [...idle.keys()];
    if (ahead === undefined) return all;
    // A halted reader looks up an offset, and then goes on.
    for (const each of ahead) if (each.link === undefined && !each.isHalted) ahead.delete(each);
    const streams = new Set(Array.from(ahead, ({ link }) => link?.connection));
    // A leader that has announced records waits for the caller, so it is not silent.
    const isSilent = nowMs >= this.timeoutMs && ![...streams].some((each) => each?.announcedBytes);
    if (isSilent) {
      this.#hasTimedOut = true;
      for (const reader of ahead) this.#late.delete(reader);
    }
    let admitted = all.filter((reader) => !this.#served.has(reader));
    if (isSilent || ahead.size + admitted.length === 0) {
      // A silent leader stays in its round. Otherwise it would choose the partition when it speaks.
      const isFree = (stream: FetchConnection) => stream.hasSpoken || !streams.has(stream);
      admitted = all.filter((reader) => !this.#served.has(reader) || isFree(idle.get(reader)!));
    }
    for (const reader of admitted) {
      this.#served.delete(reader);
      ahead.add(reader);
    }
    return admitted;
  }
}
