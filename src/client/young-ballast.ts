const PIECE_BYTES = 2 * 1024 * 1024;
/** Together they are half of the 64 MiB of young buffers at which V8 collects. */
const PIECES = 16;

let shared: WeakRef<YoungBallast> | undefined;

/**
 * Makes V8 drop the buffers of a reader in a young collection, and not in a full one of the application's
 * heap, which can take a hundred times as long.
 *
 * V8 collects its young generation when the buffers there reach 64 MiB. But it begins a full
 * collection when all buffers have grown by as much, or by less, so that mostly comes first. The
 * ballast counts as young, and does not grow. Nothing reads or writes it.
 */
export class YoungBallast {
  #pieces: ArrayBuffer[] = [];
  #garbageBytes = 0;

  /** That of this thread. It is collected with the last reader that has it. */
  static shared(): YoungBallast {
    const ballast = shared?.deref() ?? new YoungBallast();
    shared = new WeakRef(ballast);
    return ballast;
  }

  /** Hot path: runs for each batch. */
  noteGarbage(bytes: number): void {
    this.#garbageBytes += bytes;
    if (this.#garbageBytes < PIECE_BYTES) return;
    this.#garbageBytes = 0;
    // A transfer makes a piece young again, without a copy. V8 measures growth from the lowest
    // total, which falls by a piece meanwhile, so the pieces are small.
    this.#pieces = this.#pieces.map((piece) => piece.transfer());
    if (this.#pieces.length < PIECES) this.#pieces.push(Buffer.allocUnsafeSlow(PIECE_BYTES).buffer);
  }
}
