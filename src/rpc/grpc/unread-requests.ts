import type { ServerHttp2Stream } from 'node:http2';
import {
  evictUntilWithinLimit,
  type MemoryOwner,
  type MemoryPool,
} from '../../model/memory-pool.ts';
import type { UnreadMessages } from '../transport.ts';
import type { Arrival } from './arrival-turns.ts';
import { MIN_WINDOW_BYTES, type ReceiveWindow, SERVER_WINDOW_BYTES } from './receive-window.ts';
import type { BusyStream, WindowShares } from './window-shares.ts';

/** A stream counts as busy whenever so much has arrived. */
const BUSY_BYTES = 32 * 1024;

/**
 * Watches what arrives on a call's stream. Node buffers a whole window for a call that is not read,
 * so what exceeds the narrowest window is charged to a pool. When that is full, its largest owner
 * loses a call.
 */
export class UnreadRequests implements UnreadMessages, BusyStream, Arrival {
  readonly #stream: ServerHttp2Stream;
  readonly #push: (data: Buffer | null) => boolean;
  readonly #shares: WindowShares;
  readonly #pool: MemoryPool<UnreadMessages> | undefined;
  readonly #endCall: () => void;
  /** What has arrived since `stall`. The stream's own pause belongs to grpc-js. */
  #held: (Buffer | null)[] | undefined;
  #heldBytes = 0;
  /** Since the stream last counted as busy. */
  #arrivedBytes = 0;
  #isCharged = false;
  #isDestroyed = false;
  #owner: MemoryOwner = [''];
  window: ReceiveWindow | undefined;

  constructor(
    stream: ServerHttp2Stream,
    shares: WindowShares,
    pool: MemoryPool<UnreadMessages> | undefined,
    endCall: () => void,
  ) {
    this.#stream = stream;
    this.#shares = shares;
    this.#pool = pool;
    this.#endCall = endCall;
    // A paused stream has no event for arriving data.
    this.#push = stream.push.bind(stream);
    stream.push = (data: Buffer | null): boolean => {
      if (data === null) return this.#pass(null);
      if (this.#isDestroyed) return false;
      const wantsMore = this.#pass(data);
      this.#arrived(data.length);
      return wantsMore;
    };
  }

  get unreadBytes(): number {
    return this.#stream.destroyed ? 0 : this.#stream.readableLength + this.#heldBytes;
  }

  get isStalled(): boolean {
    return this.#held !== undefined;
  }

  /** Until a connection has had such a call, it has HTTP/2's default window. */
  admit(owner: MemoryOwner = this.#owner): void {
    const { session } = this.#stream;
    this.#owner = owner;
    this.window = session && this.#shares.windowOf(session);
  }

  stall(): void {
    this.#held ??= [];
    this.#shares.noteStalled(this);
  }

  resume(): void {
    const held = this.#held ?? [];
    [this.#held, this.#heldBytes] = [undefined, 0];
    if (this.window !== undefined) this.#shares.noteBusy(this);
    // The next message among them may stall it again.
    for (const data of held) this.#pass(data);
    if (this.#isCharged) this.#update();
  }

  destroy(): void {
    this.#isDestroyed = true;
    // Otherwise a throttled client would send it all again at once, and lose its next call, too.
    this.window?.limitTo(SERVER_WINDOW_BYTES);
    this.#endCall();
    this.resume();
    while (this.#stream.read() !== null);
    this.#pool?.release(this);
  }

  #pass(data: Buffer | null): boolean {
    if (this.#held === undefined) return this.#push(data);
    this.#held.push(data);
    this.#heldBytes += data?.length ?? 0;
    return false;
  }

  #arrived(bytes: number): void {
    this.window?.arrived(bytes);
    this.#arrivedBytes += bytes;
    if (this.window !== undefined && !this.isStalled && this.#arrivedBytes >= BUSY_BYTES) {
      this.#arrivedBytes = 0;
      this.#shares.noteBusy(this);
    }
    const pool = this.#pool;
    if (pool === undefined || this.unreadBytes <= MIN_WINDOW_BYTES) return;
    // Unlike `on`, this does not make the stream flow.
    if (!this.#isCharged)
      this.#stream.prependListener('data', this.#update).once('close', this.#update);
    this.#isCharged = true;
    this.#update();
    evictUntilWithinLimit(pool);
  }

  readonly #update = (): void => {
    const bytes = this.unreadBytes - MIN_WINDOW_BYTES;
    if (bytes > 0) this.#pool!.reserve(this, this.#owner, bytes);
    else this.#pool!.release(this);
  };
}
