import { type Member, sameMember } from './configuration.ts';

/** Reads that wait for the same round of heartbeats. */
interface Round {
  readonly number: number;
  /** The commit index when the round began. */
  readonly index: number;
  readonly requestIds: readonly number[];
  readonly heardOf: Member[];
}

/** Reads that may be answered from a state that has applied `index`. */
export interface FinishedReads {
  readonly index: number;
  readonly requestIds: readonly number[];
}

/**
 * The reads of a leader (read index, thesis 6.4). When a majority answers a heartbeat that was sent
 * after a read arrived, no other leader had been elected before the read arrived. Reads that arrive
 * during a round share the next one.
 */
export class ReadRounds {
  /** The number of the newest round. Each leader counts its rounds from 1. */
  #number = 0;
  #current: Round | null = null;
  #waiting: number[] = [];

  get number(): number {
    return this.#number;
  }

  get isEmpty(): boolean {
    return this.#current === null && this.#waiting.length === 0;
  }

  add(requestId: number): void {
    this.#waiting.push(requestId);
  }

  /**
   * Begins a round if reads wait and no round is under way. True if the leader must send
   * heartbeats.
   */
  begin(commitIndex: number): boolean {
    if (this.#current !== null || this.#waiting.length === 0) return false;
    this.#current = {
      number: ++this.#number,
      index: commitIndex,
      requestIds: this.#waiting,
      heardOf: [],
    };
    this.#waiting = [];
    return true;
  }

  /**
   * A follower has answered a heartbeat of this round. A response to an older round proves nothing.
   */
  handleResponse(member: Member, round: number): void {
    if (this.#current?.number !== round) return;
    const { heardOf } = this.#current;
    if (!heardOf.some((one) => sameMember(one, member))) heardOf.push(member);
  }

  /** Ends the round if enough followers have answered. */
  finish(areEnough: (heardOf: readonly Member[]) => boolean): FinishedReads | null {
    const round = this.#current;
    if (round === null || !areEnough(round.heardOf)) return null;
    this.#current = null;
    return round;
  }

  /** Removes and returns all open reads when the leadership ends. */
  drain(): number[] {
    const left = [...(this.#current?.requestIds ?? []), ...this.#waiting];
    this.#current = null;
    this.#waiting = [];
    return left;
  }
}
