import { PeriodicTask } from '../../env/periodic-task.ts';
import type { Timers } from '../../env/ports.ts';
import { MEMORY_SHARES } from '../../model/memory-shares.ts';
import type { MemoryAccount } from '../transport.ts';

/** A sender that brings less than this loses its turn, so that it holds nobody up. */
const LEAST_PROGRESS = { bytes: 32 * 1024, ms: 1_000 };

/** A turn counts for no more, as a sender may announce what it never sends. */
const MOST_COUNTED_BYTES = 2 * 1024 * 1024;

/** A call on which a large message is arriving. */
export interface Arrival {
  /** Reads nothing more until `resume`. Flow control then stops its client. */
  stall(): void;
  resume(): void;
}

interface Turn {
  missingBytes: number;
  /** What was missing at the last check. */
  checkedBytes: number;
}

/**
 * Lets large messages arrive in turn while more than half of the memory is in use. Otherwise parts
 * of hundreds would fill it before one is whole, and their calls would end and send it all again.
 */
export class ArrivalTurns {
  readonly #memory: MemoryAccount;
  readonly #timers: Timers;
  readonly #checks: PeriodicTask;
  /** With the bytes that are missing of their messages. */
  readonly #waiting = new Map<Arrival, number>();
  readonly #turns = new Map<Arrival, Turn>();
  /** They finish their messages without a turn, or run into the timeout for messages. */
  readonly #slow = new Set<Arrival>();
  /** What is missing of the messages that have a turn. */
  #turnBytes = 0;

  constructor(memory: MemoryAccount, timers: Timers) {
    this.#memory = memory;
    this.#timers = timers;
    this.#checks = new PeriodicTask(
      { timers },
      {
        name: 'end the turns of slow senders',
        intervalMs: LEAST_PROGRESS.ms,
        run: () => this.#endSlowTurns(),
        isNeeded: () => this.#waiting.size > 0,
      },
    );
  }

  /** A part of a message has arrived. */
  ask(arrival: Arrival, missingBytes: number): void {
    const turn = this.#turns.get(arrival);
    if (turn !== undefined) {
      this.#turnBytes -= counted(turn.missingBytes) - counted(missingBytes);
      turn.missingBytes = missingBytes;
      return;
    }
    if (this.#slow.has(arrival)) return;
    if (this.#waiting.size === 0 ? !this.#isShort : this.#waiting.has(arrival)) return;
    if (this.#waiting.size === 0 && this.#fits(missingBytes)) this.#begin(arrival, missingBytes);
    else {
      this.#waiting.set(arrival, missingBytes);
      arrival.stall();
      this.#checks.start();
    }
  }

  /** The message is whole, or its call has ended. */
  leave(arrival: Arrival): void {
    this.#slow.delete(arrival);
    if (this.#waiting.delete(arrival)) this.#resume(arrival);
    if (this.#end(arrival)) this.#giveTurns();
  }

  get #isShort(): boolean {
    const { usedBytes = 0, limitBytes = Number.POSITIVE_INFINITY } = this.#memory;
    return usedBytes > MEMORY_SHARES.waitingConnections * limitBytes;
  }

  /** One message may always arrive, as it may be the one that frees memory. */
  #fits(bytes: number): boolean {
    const { usedBytes = 0, limitBytes = Number.POSITIVE_INFINITY } = this.#memory;
    const freeBytes = Math.min(MEMORY_SHARES.arrivingTurns * limitBytes, limitBytes - usedBytes);
    return this.#turns.size === 0 || this.#turnBytes + counted(bytes) <= freeBytes;
  }

  #begin(arrival: Arrival, bytes: number): void {
    this.#turns.set(arrival, { missingBytes: bytes, checkedBytes: Number.POSITIVE_INFINITY });
    this.#turnBytes += counted(bytes);
  }

  #end(arrival: Arrival): boolean {
    this.#turnBytes -= counted(this.#turns.get(arrival)?.missingBytes ?? 0);
    return this.#turns.delete(arrival);
  }

  #giveTurns(): void {
    for (const [arrival, bytes] of this.#waiting) {
      if (!this.#fits(bytes)) return;
      this.#waiting.delete(arrival);
      this.#begin(arrival, bytes);
      this.#resume(arrival);
    }
  }

  /** Not at once, as its data would arrive within that of another call. */
  #resume(arrival: Arrival): void {
    this.#timers.nextTurn(() => this.#waiting.has(arrival) || arrival.resume());
  }

  #endSlowTurns(): void {
    const slow = [...this.#turns].filter(
      ([, turn]) => turn.checkedBytes - turn.missingBytes < LEAST_PROGRESS.bytes,
    );
    for (const [arrival] of slow) {
      this.#end(arrival);
      this.#slow.add(arrival);
    }
    for (const turn of this.#turns.values()) turn.checkedBytes = turn.missingBytes;
    // Many slow senders must not keep the others waiting while there is memory.
    if (slow.length > 0 && !this.#isShort)
      for (const each of this.#waiting.keys()) this.leave(each);
    this.#giveTurns();
  }
}

const counted = (missingBytes: number): number => Math.min(missingBytes, MOST_COUNTED_BYTES);
