import { Fifo } from '../fifo.ts';
import type { Lane, LaneOrder } from './lane.ts';

/** Visits each partition that has records, so none waits for the backlog of another. Pure. */
export class RoundRobin implements LaneOrder {
  readonly #lanes = new Fifo<Lane>();

  get hasNext(): boolean {
    return this.#lanes.size > 0;
  }

  update(lane: Lane): void {
    if (lane.isQueued || lane.isEmpty || lane.reader.isBlocked) return;
    lane.isQueued = true;
    this.#lanes.push(lane);
  }

  next(): Lane | undefined {
    const lane = this.#lanes.shift();
    if (lane !== undefined) lane.isQueued = false;
    return lane;
  }
}
