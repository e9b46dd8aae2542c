import { partitionName } from '../../base/model/ids.ts';
import type { OffsetAnswer } from '../../base/rpc/generated/varve/v1/admin.ts';
import type { Waited } from '../cluster/leader-calls.ts';

/** Markers take milliseconds. A transaction that takes longer than this counts as open. */
const MAX_WAIT_MS = 500;

/**
 * A commit is answered before its markers are written. So one look-up of the committed ends waits a
 * moment for the transactions that are open at its first responses, and an application reads what
 * it has just committed. Pure.
 */
export class MarkerWait {
  readonly #first = new Map<string, { readonly highWatermark: number; readonly atMs: number }>();

  /** False to ask again. */
  isOver(response: OffsetAnswer, { waitedMs, isLate }: Waited): boolean {
    const { offset, highWatermark } = response;
    if (highWatermark === undefined || isLate) return true;
    const name = partitionName(response);
    const first = this.#first.get(name) ?? { highWatermark, atMs: waitedMs };
    this.#first.set(name, first);
    return offset >= first.highWatermark || waitedMs - first.atMs >= MAX_WAIT_MS;
  }

  /** Records that came during the wait lie beyond the end. */
  offsetOf(response: OffsetAnswer): number {
    const first = this.#first.get(partitionName(response));
    return Math.min(response.offset, first?.highWatermark ?? response.offset);
  }
}
