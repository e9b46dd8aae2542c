import type { IncomingMessage } from 'node:http';
import { evictUntilWithinLimit, type MemoryOwner } from '../model/memory-pool.ts';
import type { Arrival, ArrivalTurns } from '../rpc/grpc/arrival-turns.ts';
import type { MemoryCharge } from '../rpc/memory-charge.ts';
import { unaryHeapBytes } from '../rpc/protobuf/proto-codec.ts';
import type { MemoryAccount, UnreadMessages } from '../rpc/transport.ts';

/** A body up to this size never waits. */
const SMALL_BYTES = 64 * 1024;
/** A mere announcement gets no place in the line. */
const BEGUN_BYTES = 8 * 1024;

export interface BodyTurnDeps {
  readonly request: IncomingMessage;
  readonly turns: ArrivalTurns;
  readonly charge: MemoryCharge;
  readonly pool: MemoryAccount['unreadRequests'];
  ownerOf(): MemoryOwner;
  /** Ends the call, as there is no memory for it. */
  refuse(): void;
}

/**
 * Makes a large body wait for its turn while memory is short, with its rest in the kernel. The turn
 * lasts until the response, as parsing and storing take several times the body. A waiting call is
 * charged to the pool of unread requests, so that it takes nothing from those that can run.
 */
export class BodyTurn implements Arrival, UnreadMessages {
  readonly #deps: BodyTurnDeps;
  /** What the call had been charged when it began to wait. */
  #movedBytes = 0;
  #isStalled = false;
  hasWaited = false;

  constructor(deps: BodyTurnDeps) {
    this.#deps = deps;
  }

  /** If false, the piece comes again later. `maxBytes` is the most that the body may have. */
  admits(piece: Buffer, takenBytes: number, maxBytes: number): boolean {
    const { request, turns, charge, pool, ownerOf, refuse } = this.#deps;
    const bytes = takenBytes + piece.length;
    const knownBytes = request.headers['content-length'] === undefined ? bytes : maxBytes;
    if (knownBytes <= SMALL_BYTES || bytes < BEGUN_BYTES) return true;
    turns.ask(this, maxBytes - bytes + unaryHeapBytes(maxBytes));
    if (this.#isStalled) {
      request.unshift(piece);
      this.#movedBytes += charge.giveBack();
      pool?.reserve(this, ownerOf(), this.#movedBytes + request.readableLength);
      if (pool !== undefined) evictUntilWithinLimit(pool);
      return false;
    }
    if (this.#movedBytes === 0) return true;
    const fits = charge.tryHold(this.#movedBytes);
    this.#movedBytes = 0;
    if (!fits) refuse();
    return fits;
  }

  stall(): void {
    this.#isStalled = this.hasWaited = true;
    this.#deps.request.pause();
  }

  resume(): void {
    this.#isStalled = false;
    // At once: it is the oldest in the pool, so the next newcomer would push it out.
    this.#deps.pool?.release(this);
    this.#deps.request.resume();
  }

  destroy(): void {
    this.#deps.pool?.release(this);
    this.#deps.refuse();
  }

  end(): void {
    this.#deps.pool?.release(this);
    this.#deps.turns.leave(this);
  }
}
