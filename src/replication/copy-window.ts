import type { Offset } from '../model/ids.ts';

interface Push {
  readonly endOffset: Offset;
  readonly bytes: number;
}

/** Counts the old records that a follower was sent and has not flushed, by session. */
export class CopyWindow {
  readonly #pushes = new Map<number, Push[]>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  sent(session: number, endOffset: Offset, bytes: number): void {
    const pushes = this.#pushes.get(session) ?? [];
    pushes.push({ endOffset, bytes });
    this.#pushes.set(session, pushes);
    this.#bytes += bytes;
  }

  /** Stops counting the records below an offset. */
  release(session: number, below: number): void {
    const pushes = this.#pushes.get(session);
    if (pushes === undefined) return;
    while (pushes.length > 0 && pushes[0]!.endOffset <= below) this.#bytes -= pushes.shift()!.bytes;
    if (pushes.length === 0) this.#pushes.delete(session);
  }
}
