import type { ServerHttp2Stream } from 'node:http2';
import type { MemoryOwner } from '../../model/memory-pool.ts';
import type { Sender } from '../memory/arrival.ts';
import { Backlog } from '../memory/backlog.ts';
import type { RequestMemory } from '../memory/request-memory.ts';
import { MIN_WINDOW_BYTES, type ReceiveWindow, SERVER_WINDOW_BYTES } from './receive-window.ts';
import type { BusyStream, WindowShares } from './window-shares.ts';

/** A stream counts as busy whenever so much has arrived. */
const BUSY_BYTES = 32 * 1024;

/**
 * Watches what arrives on a call's stream. Node buffers a whole window for a call that is not read,
 * so what exceeds the narrowest window is its backlog.
 */
export class UnreadRequests implements BusyStream, Sender {
  readonly #stream: ServerHttp2Stream;
  readonly #push: (data: Buffer | null) => boolean;
  readonly #shares: WindowShares;
  readonly #backlog: Backlog;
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
    memory: RequestMemory,
    endCall: () => void,
  ) {
    this.#stream = stream;
    this.#shares = shares;
    this.#backlog = new Backlog(memory, 'unread', this.ownerOf, () => this.#destroy(endCall));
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

  readonly ownerOf = (): MemoryOwner => this.#owner;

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

  /** For a stream that is closed, so that it no longer refers to its call. */
  detach(): void {
    this.#stream.push = this.#push;
  }

  #destroy(endCall: () => void): void {
    this.#isDestroyed = true;
    // Otherwise a throttled client would send it all again at once, and lose its next call, too.
    this.window?.limitTo(SERVER_WINDOW_BYTES);
    endCall();
    this.resume();
    while (this.#stream.read() !== null);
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
    if (this.unreadBytes <= MIN_WINDOW_BYTES) return;
    // Unlike `on`, this does not make the stream flow.
    if (!this.#isCharged)
      this.#stream.prependListener('data', this.#update).once('close', this.#update);
    this.#isCharged = true;
    this.#update();
    this.#backlog.enforce();
  }

  readonly #update = (): void =>
    this.#backlog.set(Math.max(0, this.unreadBytes - MIN_WINDOW_BYTES));
}
