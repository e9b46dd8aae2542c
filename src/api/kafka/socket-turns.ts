import type { Timers } from '../../base/env/ports.ts';
import type { RequestMemory } from '../../base/rpc/memory/request-memory.ts';

/** The time between two turns while memory is short. */
const SHORT_MEMORY_MS = 50;

/** A connection, as far as turns concern it. */
export interface Reader {
  /** Stops reading, unless a request is arriving: that holds memory until it is complete. */
  mute(): void;
  unmute(): void;
}

/**
 * Limits what all connections read at a time, so that a burst waits in the kernel. Node would
 * otherwise read from thousands of sockets in one turn of the event loop, and the garbage of the
 * refused requests would outrun its collection.
 */
export class SocketTurns {
  readonly #timers: Timers;
  /** The one that has read last comes last. */
  readonly #readers = new Set<Reader>();
  #readBytes = 0;
  #isMuted = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  add(reader: Reader): void {
    this.#readers.add(reader);
  }

  remove(reader: Reader): void {
    this.#readers.delete(reader);
  }

  read(reader: Reader, bytes: number, memory: RequestMemory): void {
    if (this.#readers.delete(reader)) this.#readers.add(reader);
    this.#readBytes += bytes;
    if (this.#isMuted || this.#readBytes < memory.stepBytes) return;
    this.#isMuted = true;
    for (const each of this.#readers) each.mute();
    if (!memory.isShort) this.#timers.nextTurn(this.#nextTurn);
    else this.#timers.after(SHORT_MEMORY_MS, this.#nextTurn);
  }

  readonly #nextTurn = (): void => {
    this.#isMuted = false;
    this.#readBytes = 0;
    for (const each of this.#readers) each.unmute();
  };
}
