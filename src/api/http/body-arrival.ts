import type { IncomingMessage } from 'node:http';
import type { MemoryOwner } from '../../base/model/memory-pool.ts';
import { Arrival } from '../../base/rpc/memory/arrival.ts';
import { Backlog } from '../../base/rpc/memory/backlog.ts';
import type { MemoryCharge } from '../../base/rpc/memory/memory-charge.ts';
import type { RequestMemory } from '../../base/rpc/memory/request-memory.ts';
import { unaryHeapBytes } from '../../base/rpc/protobuf/proto-codec.ts';

/** A body up to this size never waits. */
const SMALL_BYTES = 64 * 1024;
/** A mere announcement gets no place in the line. */
const BEGUN_BYTES = 8 * 1024;

export interface BodyArrivalDeps {
  readonly request: IncomingMessage;
  readonly memory: RequestMemory;
  readonly charge: MemoryCharge;
  ownerOf(): MemoryOwner;
  /** Ends the call, as there is no memory for it. */
  refuse(): void;
}

/**
 * Makes a large body wait for a permit while memory is short, with its rest in the kernel. The
 * permit lasts until the response, as parsing and storing take several times the body. A waiting
 * call counts as unread, so that it does not keep memory short.
 */
export class BodyArrival {
  readonly #deps: BodyArrivalDeps;
  readonly #arrival: Arrival;
  readonly #backlog: Backlog;
  /** What the call had been charged when it began to wait. */
  #movedBytes = 0;
  #isStalled = false;
  hasWaited = false;

  constructor(deps: BodyArrivalDeps) {
    const { request, memory, ownerOf, refuse } = deps;
    this.#deps = deps;
    this.#backlog = new Backlog(memory, 'unread', ownerOf, refuse);
    this.#arrival = new Arrival(memory, {
      ownerOf,
      stall: () => {
        this.#isStalled = this.hasWaited = true;
        request.pause();
      },
      resume: () => {
        this.#isStalled = false;
        // At once: it is the oldest backlog, so the next newcomer would push it out.
        this.#backlog.set(0);
        request.resume();
      },
    });
  }

  /** If false, the piece comes again later. `maxBytes` is the most that the body may have. */
  admits(piece: Buffer, takenBytes: number, maxBytes: number): boolean {
    const { request, charge, refuse } = this.#deps;
    const bytes = takenBytes + piece.length;
    const knownBytes = request.headers['content-length'] === undefined ? bytes : maxBytes;
    if (knownBytes <= SMALL_BYTES || bytes < BEGUN_BYTES) return true;
    this.#arrival.ask(maxBytes - bytes + unaryHeapBytes(maxBytes));
    if (this.#isStalled) {
      request.unshift(piece);
      this.#movedBytes += charge.giveBack();
      this.#backlog.set(this.#movedBytes + request.readableLength);
      this.#backlog.enforce();
      return false;
    }
    if (this.#movedBytes === 0) return true;
    const fits = charge.tryHold(this.#movedBytes);
    this.#movedBytes = 0;
    if (!fits) refuse();
    return fits;
  }

  end(): void {
    this.#backlog.close();
    this.#arrival.end();
  }
}
