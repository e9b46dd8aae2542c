import { assert } from '../model/assert.ts';

/**
 * The sender's side of byte credit: what the receiver has granted and the sender has not spent. A
 * message may be sent while the credit is above zero, and may overdraw it.
 */
export class Credit {
  #bytes = 0;

  get availableBytes(): number {
    return this.#bytes;
  }

  get isSpent(): boolean {
    return this.#bytes <= 0;
  }

  grant(bytes: number): void {
    assert(bytes >= 0, 'credit is granted, never taken back');
    this.#bytes += bytes;
  }

  spend(bytes: number): void {
    this.#bytes -= bytes;
  }
}

/**
 * The receiver's side of byte credit. Keeps a sender supplied with up to `windowBytes`. Bytes that
 * were dealt with are granted again when they make up half the window, so that not every message is
 * followed by a grant.
 */
export class CreditWindow {
  readonly #windowBytes: number;
  #takenBytes: number;

  constructor(windowBytes: number) {
    assert(windowBytes > 0, 'a window holds at least one byte');
    this.#windowBytes = windowBytes;
    this.#takenBytes = windowBytes;
  }

  /** The receiver has dealt with `bytes` that arrived. */
  taken(bytes: number): void {
    this.#takenBytes += bytes;
  }

  /** Bytes to grant now, 0 for none; the first call grants the whole window. */
  takeGrant(): number {
    if (this.#takenBytes * 2 < this.#windowBytes) return 0;
    const grant = this.#takenBytes;
    this.#takenBytes = 0;
    return grant;
  }
}
